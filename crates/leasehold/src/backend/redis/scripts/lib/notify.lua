-- Push messages. A script publishes a message after the change that it reports.

-- All arguments are strings. See "Push messages" in docs/internals/protocol.md for the kinds.
-- codec::message::decode reads the result:
--   <kind> <owner> <token> <time, us> <ttl, ms> <length of the name> <name>
local function format_message(ctx, kind, owner, token_str, ttl)
  return kind .. ' ' .. owner .. ' ' .. token_str .. ' ' .. ctx.stamp .. ' ' .. ttl
    .. ' ' .. #ctx.name .. ' ' .. ctx.name
end

-- A shard channel, which clients use in a cluster, ends with the lock's hash tag.
local function is_shard_channel(channel)
  return string.sub(channel, -1) == '}'
end

-- Publishes `message`, unless `channel` is nil. Returns the channel if it was denied, and nil otherwise. A denial is
-- not an error, because the change that the message reports has already happened.
local function publish(channel, message)
  if channel and type(redis.pcall(is_shard_channel(channel) and 'SPUBLISH' or 'PUBLISH', channel, message)) == 'table' then
    return channel
  end
  return nil
end

-- Returns the message that tells a waiter that the token counter is unusable. The waiter then sends its own acquire
-- request, which fails with the error.
local function counter_failure_message(ctx, owner)
  return format_message(ctx, 'c', owner, '0', '0')
end

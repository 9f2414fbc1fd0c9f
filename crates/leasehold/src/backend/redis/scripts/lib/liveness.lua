-- Decides which waiting clients can be served. Each client has this field in the waiters hash:
--   c:<client>  <liveness deadline, us> <mode> <channel>
-- The client will recheck by the deadline. The mode is c (subscribed to the channel) or p (polling).
-- A deadline with a leading zero says that a grant to the client has expired unclaimed since its last acquire request.

-- An owner is <client>:<number>.
local function client_of(owner)
  return string.match(owner, '^[^:]*')
end

local function clients_of(owners)
  local clients = {}
  for i = 1, #owners do
    clients[i] = client_of(owners[i])
  end
  return clients
end

local function belongs_to(owner, client)
  return string.sub(owner, 1, #client + 1) == client .. ':'
end

-- Returns the deadline, the mode, the channel and whether the client has let a grant expire, or nil if the entry is
-- missing or malformed.
local function parse_liveness(entry)
  local zero, deadline, mode, channel = string.match(entry or '', '^(0?)(%d+) (%a) (.*)$')
  return deadline and tonumber(deadline), mode, channel, zero == '0'
end

-- Returns the number of subscribers, or -1 if the ACL denies the command.
local function count_subscribers(channel)
  local reply = redis.pcall('PUBSUB', is_shard_channel(channel) and 'SHARDNUMSUB' or 'NUMSUB', channel)
  -- The reply is {channel, count}.
  return reply.err and -1 or reply[2]
end

-- Returns the status of a client. `subscribers` is -1 if it is unknown.
--   live         It can be served.
--   late         It is reachable but missed its deadline. It is served only if no live client is waiting.
--   unreachable  It has no subscriber, it polls and missed its deadline, or it has let a grant expire. Its waiters are
--                skipped but stay queued.
--   gone         It has no known subscriber and is a minute overdue. Its waiters are removed, and can queue again with
--                their tickets. See also is_gone_early.
local function client_status(deadline, mode, has_missed_grant, subscribers, now)
  local late = deadline <= now
  if subscribers < 1 and deadline + 60000000 <= now then
    return 'gone'
  elseif has_missed_grant or (mode == 'c' and subscribers == 0) or (mode == 'p' and late) then
    return 'unreachable'
  end
  return late and 'late' or 'live'
end

-- Returns whether a client that is not live counts as gone before its minute has passed. That is so in a long queue,
-- where every hand-over would otherwise read all its waiters. A late client gets 5 s, because it may only be busy. A
-- barrier keeps its waiters while a party is departing, because they may belong to it. At other times, dead waiters would
-- make its queue look complete, so that every arrival would read all of it.
local function is_gone_early(ctx, cache, status, deadline)
  local is_unresponsive = status == 'unreachable' or deadline + 5000000 <= ctx.now
  return is_unresponsive and (ctx.kind ~= 'b' or cache.no_party) and redis.call('ZCARD', ctx.queue) > 64
end

-- Returns an empty cache of client statuses, which classify_clients fills with up to `limit` clients.
--   status     by client. The calling client is live.
--   channels   by client. The calling client and polling clients have none, because they get no message.
--   uncounted  whether subscribers could not be counted. A client may then be subscribed on another server.
--   no_party   set by a caller that knows that no barrier party is departing
local function new_client_cache(ctx, limit)
  return {status = {[ctx.client] = 'live'}, channels = {}, uncounted = false, capacity = limit}
end

-- Adds `clients` to the cache, with two commands for all of them. The list may contain duplicates and false.
local function classify_clients(ctx, cache, clients)
  local status, added, fields = cache.status, {}, {}
  for i = 1, #clients do
    local client = clients[i]
    if client and not status[client] and #added < cache.capacity then
      -- A client without a valid entry keeps this status.
      status[client] = 'gone'
      added[#added + 1] = client
      fields[#added] = 'c:' .. client
    end
  end
  if #added == 0 then
    return
  end
  cache.capacity = cache.capacity - #added

  local entries = redis.call('HMGET', ctx.waiters, unpack(fields))
  local known, deadlines, modes, channels, missed_grants = {}, {}, {}, {}, {}
  for i = 1, #added do
    local deadline, mode, channel, has_missed_grant = parse_liveness(entries[i])
    if deadline then
      local n = #known + 1
      known[n], deadlines[n], modes[n], channels[n] = added[i], deadline, mode, channel
      missed_grants[n] = has_missed_grant
    end
  end
  if #known == 0 then
    return
  end
  -- The count that PUBLISH returns would come too late, and includes the pattern subscribers of monitoring tools.
  local sharded = is_shard_channel(channels[1])
  local counts = redis.pcall('PUBSUB', sharded and 'SHARDNUMSUB' or 'NUMSUB', unpack(channels))
  for n = 1, #known do
    -- The reply has each channel followed by its count.
    local subscribers = counts.err and -1 or counts[2 * n]
    if is_shard_channel(channels[n]) ~= sharded then
      subscribers = count_subscribers(channels[n])
    end
    cache.uncounted = cache.uncounted or subscribers == -1
    status[known[n]] = client_status(deadlines[n], modes[n], missed_grants[n], subscribers, ctx.now)
    if status[known[n]] ~= 'live' then
      --@include is_gone_early
      status[known[n]] = is_gone_early(ctx, cache, status[known[n]], deadlines[n]) and 'gone' or status[known[n]]
    end
    if modes[n] ~= 'p' then
      cache.channels[known[n]] = channels[n]
    end
  end
end

-- Classifies the clients of up to 512 owners. Returns the cache and each owner's client.
local function classify_owners(ctx, owners)
  local cache, clients = new_client_cache(ctx, #owners), clients_of(owners)
  classify_clients(ctx, cache, clients)
  return cache, clients
end

-- Returns the calling client's entry. The client will have rechecked after the `remaining` ms in its reply, or after
-- its longest recheck interval, plus an eighth and 300 ms.
local function format_liveness(ctx, request, remaining)
  local interval = math.min(tonumber(remaining), request.check_max)
  if interval < 0 then
    interval = request.check_max
  end
  local deadline = ctx.now + interval * 1125 + 300000
  return format_int(deadline) .. ' ' .. request.mode .. ' ' .. request.channel
end

local function write_liveness(ctx, request, remaining)
  redis.call('HSET', ctx.waiters, 'c:' .. ctx.client, format_liveness(ctx, request, remaining))
  extend_expiry(ctx.waiters, request.side_key_ttl)
  sweep_waiters(ctx)
end

-- Marks the client whose grant expired unclaimed, unless it is the caller, and forgets the grant. Hand-overs skip that
-- client until its next acquire request replaces the mark. `grant` begins with the owner, or is false if there is
-- none.
local function expire_grant(ctx, grant)
  if not grant then
    return
  end
  local client = string.match(grant, '^([^:]+):')
  if client and client ~= ctx.client then
    local deadline, mode, channel = parse_liveness(redis.call('HGET', ctx.waiters, 'c:' .. client))
    if deadline then
      local marked = '0' .. format_int(math.min(deadline, ctx.now))
      redis.call('HSET', ctx.waiters, 'c:' .. client, marked .. ' ' .. mode .. ' ' .. channel)
      if ctx.kind == 'x' and mode == 'c' then
        -- The client reads this when it resumes, and rechecks at once. It would otherwise only withdraw a call that has
        -- timed out, and its other waiters would still be skipped.
        --@include publish format_message
        publish(channel, format_message(ctx, 'r', string.match(grant, '^%S+'), '0', '0'))
      end
    end
  end
  redis.call('HDEL', ctx.waiters, 'g')
end

-- The steps that both release scripts have in common.

-- Parses the arguments that lock/release.lua describes. A plain release has only the first two.
-- codec::request::Encoder::release writes them.
local function parse_release(args)
  local owner, _, _, tombstone_ttl, target, expected, channel, min_hold, kind_or_redisson = unpack(args)
  return {
    owner = owner, tombstone_ttl = tombstone_ttl ~= '0' and tombstone_ttl, target = target or 'own',
    expected = expected, channel = channel ~= '' and channel, min_hold = tonumber(min_hold or 0),
    redisson = kind_or_redisson == 'redisson',
  }
end

-- Updates the waiters hash after a hold has ended. Returns whether there is a queue to serve, and the name of a side
-- key that has the wrong type or ''. Such a key does not fail the release.
local function record_release(ctx, request)
  local waiters_type = redis.call('TYPE', ctx.waiters).ok
  if waiters_type == 'hash' then
    -- A forced release does not set prev, so that the holder's own release later reports a loss.
    if request.target == 'own' then
      redis.call('HSET', ctx.waiters, 'prev', request.owner)
    end
    if ctx.kind == 'x' then
      redis.call('HDEL', ctx.waiters, 'g')
    end
  elseif waiters_type ~= 'none' then
    return false, ctx.waiters
  end
  if request.tombstone_ttl and request.target ~= 'foreign' then
    write_tombstone(ctx, request.owner, request.tombstone_ttl)
  end
  local queue_type = redis.call('TYPE', ctx.queue).ok
  if queue_type ~= 'zset' and queue_type ~= 'none' then
    return false, ctx.queue
  end
  return queue_type == 'zset', ''
end

-- Removes an owner that holds nothing from the queue. Returns {queued, released_before}, or nil and an error reply.
-- Its first write is ZREM, which a full server accepts.
local function cancel_wait(ctx, request)
  local has_prev = redis.pcall('HEXISTS', ctx.waiters, 'prev')
  if type(has_prev) == 'table' then
    return nil, key_error(ctx.waiters, 'hash', has_prev)
  end
  -- Only a repeated release needs to know who has released last.
  local previous = has_prev == 1 and request.target == 'own' and short_field(ctx.waiters, 'prev')
  local queued = redis.pcall('ZREM', ctx.queue, request.owner)
  if type(queued) == 'table' then
    return nil, key_error(ctx.queue, 'sorted set', queued)
  end
  redis.call('HDEL', ctx.waiters, 'w:' .. request.owner)
  if request.tombstone_ttl then
    write_tombstone(ctx, request.owner, request.tombstone_ttl)
  end
  return {queued = queued, released_before = previous == request.owner}, nil
end

-- If the release was forced, notifies the former holder's client.
local function notify_evicted(ctx, request)
  if request.target == 'seen' and request.channel then
    publish(request.channel, format_message(ctx, 'e', request.owner, request.expected, '0'))
  end
end

-- The general path of lock/acquire.lua, which describes the arguments and the replies.

-- Makes the caller the holder of a free lock, or lets it pass. Returns the reply, which may be an error.
local function acquire_free_lock(ctx, request)
  if request.until_free then
    --@include free_reply
    return free_reply(ctx, 0)
  end
  --@include issue_token format_int format_metadata write_holder
  local token, failure = issue_token(ctx.fence, ctx.fence_ttl, ctx.now)
  if not token then
    return failure
  end
  local metadata = format_metadata(format_int(token), ctx.stamp, request.lease)
  write_holder(ctx.name, request.owner, metadata, request.who ~= '' and request.who, request.lease)
  local unclaimed = 0
  return {'held', ctx.now, token, request.lease, unclaimed}
end

-- Reads the lock. Returns nil and the reply if `owner` holds it or another kind uses the name. Otherwise returns:
--   remaining                      -2 if the lock is free
--   state, holder, metadata, who   HOLDER
--   expired_grant                  the field g, if the lock has no record
local function read_lock(ctx, owner)
  local name = ctx.name
  local lock = {remaining = redis.call('PTTL', name), state = '', holder = '', metadata = '', who = ''}
  if lock.remaining == -2 then
    --@include short_field yield_left
    lock.expired_grant = short_field(ctx.waiters, 'g')
    lock.remaining = yield_left(lock.expired_grant, ctx.now) or -2
  end
  if lock.remaining == -2 then
    return lock, nil
  end
  local record = read_lock_record(name)
  lock.state, lock.holder, lock.metadata, lock.who = describe_holder(name, record)
  -- The usual case, another holder, needs neither of the checks below.
  if lock.state == 'ours' and lock.holder ~= owner then
    return lock, nil
  end
  --@include has_field require_writable parse_token short_field read_shared_kind
  if has_field(name, owner) then
    require_writable(name)
    local token_str = parse_token(record.metadata) or '0'
    local unclaimed = short_field(ctx.waiters, 'g') == owner .. ' ' .. token_str
    return nil, {'held', ctx.now, token_str, lock.remaining, unclaimed and 1 or 0}
  end
  local kind = not record.owner and read_shared_kind(name)
  if kind then
    --@include delete_abandoned
    if not delete_abandoned(name, ctx.now) then
      return nil, {'kind', ctx.now, kind}
    end
    lock.remaining, lock.state = -2, ''
  end
  return lock, nil
end

-- Returns a reply that describes `lock`, followed by any further fields.
local function blocked_reply(tag, ctx, lock, ...)
  return {tag, ctx.now, lock.remaining, lock.state, lock.holder, lock.metadata, lock.who, ...}
end

-- Queues the caller unless it only tries the lock, and hands a free lock over. `stored` and `min_ticket` are as for
-- enqueue. Returns the reply.
local function queue_for_lock(ctx, request, lock, stored, min_ticket)
  local free = lock.remaining == -2
  local full, gone
  if free then
    --@include conflicting_waiter_kind
    local kind = conflicting_waiter_kind(ctx, redis.call)
    if kind then
      return {'kind', ctx.now, kind}
    end
  else
    full, gone = queue_is_full(ctx, request, stored.ticket)
  end
  if full then
    return blocked_reply('full', ctx, lock)
  end
  local ticket = enqueue(ctx, request, stored, free, gone, min_ticket)

  local result = {}
  if free then
    --@include expire_grant hand_over
    expire_grant(ctx, lock.expired_grant)
    result = hand_over(ctx, request.waits and request.owner)
    if result.owner == request.owner then
      local unclaimed = 1
      return {'held', ctx.now, result.token, result.ttl, unclaimed}
    elseif request.until_free and ticket and tonumber(ticket) <= (ctx.passed or 0) then
      publish(result.channel, result.message)
      return {'free', ctx.now, ctx.passed}
    elseif ctx.caller_has_passed then
      publish(result.channel, result.message)
      -- The caller's ticket would let skipped waiters pass too. With 0, a quorum client waits for any holder, which
      -- could have been behind a caller that was already queued.
      local BELOW_ALL_TICKETS = 1
      return {'free', ctx.now, request.ticket and BELOW_ALL_TICKETS or 0}
    elseif result.owner then
      lock.remaining, lock.state, lock.holder, lock.metadata = result.ttl, 'ours', result.owner, result.metadata
    elseif not (request.waits or result.failure or result.truncated) then
      -- No waiter can be served, so the caller may go first.
      return acquire_free_lock(ctx, request)
    end
  elseif lock.state == 'hash' then
    -- Another library has used any yield, so the next release may yield again.
    redis.call('HDEL', ctx.waiters, 'y')
  end

  local reply = result.failure
  if request.waits then
    write_liveness(ctx, request, lock.remaining)
    reply = reply or blocked_reply('queued', ctx, lock, ticket, queue_status(ctx, request, stored))
  end
  publish(result.channel, result.message)
  return reply or blocked_reply('busy', ctx, lock)
end

-- Runs one request. `has_no_side_keys` is true if the queue and the waiters hash are known to be absent. Returns the
-- reply.
local function acquire_lock(keys, args, now, stamp, has_no_side_keys)
  local request = parse_acquire(args)
  local fence_ttl = args[3]
  local ctx = new_context(keys, 'x', request.client, fence_ttl, now, stamp)

  local fields = redis.pcall('HMGET', ctx.waiters, 'v:' .. request.owner, 'w:' .. request.owner)
  if fields.err then
    --@include key_error
    return key_error(ctx.waiters, 'hash', fields)
  end
  local tombstone, entry = fields[1], fields[2]
  if tombstone then
    return {'void', now}
  end

  local lock, final_reply = read_lock(ctx, request.owner)
  if final_reply then
    return final_reply
  end
  local free = lock.remaining == -2
  if not (free or request.waits) then
    --@include require_writable
    require_writable(ctx.name)
    return blocked_reply('busy', ctx, lock)
  end

  -- A new ticket must be above those that have passed, even if the server's clock has been stepped back.
  local min_ticket
  if request.until_free then
    --@include read_passed_ticket free_reply
    local passed = read_passed_ticket(ctx.waiters)
    if request.ticket and tonumber(request.ticket) <= passed then
      return free_reply(ctx, passed)
    end
    min_ticket = passed + 1
  end

  -- The second fast path: a new waiter queues behind one of this library's holders.
  if lock.state == 'ours' and not (request.ticket or entry or request.until_free) and request.max_waiters == 0 then
    --@include append_waiter own_subscribers
    local rank = append_waiter(ctx, request, lock.remaining, has_no_side_keys)
    if rank then
      local ticket, missing = stamp, 0
      return blocked_reply('queued', ctx, lock, ticket, rank, missing, own_subscribers(request))
    end
  end

  --@include read_ticket acquire_free_lock
  local ticket, failure = read_ticket(ctx, request.owner)
  if failure then
    return failure
  elseif free and redis.call('EXISTS', ctx.queue) == 0 then
    local reply = acquire_free_lock(ctx, request)
    if lock.expired_grant and not reply.err then
      redis.call('HDEL', ctx.waiters, 'g')
    end
    return reply
  end
  --@include queue_for_lock
  return queue_for_lock(ctx, request, lock, {ticket = ticket, entry = entry}, min_ticket)
end

-- The general path of lock/release.lua, which describes the arguments and the replies.

-- Returns NEXT (owner, metadata, remaining) for the result of a hand-over.
local function next_holder(ctx, result)
  if result.client == ctx.client then
    return result.owner, result.metadata, result.ttl
  end
  local HAND_OVER_INCOMPLETE = -1
  return '', '', result.more and HAND_OVER_INCOMPLETE or 0
end

-- Ends the hold or deletes the foreign value, and hands the lock over. Returns the reply.
local function end_lock_hold(ctx, request, record, redisson_waits, in_cluster)
  local name = ctx.name
  local delay = 0
  if request.target == 'own' and request.min_hold > 0 then
    delay = math.max(0, time_left(request.min_hold, parse_since(record.metadata) or 0, ctx.now))
  end
  if delay > 0 then
    --@include has_foreign_fields
    -- Foreign fields would expire at the end of the rest. They keep the lock from being acquired anyway.
    delay = has_foreign_fields(name, request.owner) and 0 or delay
  end
  local kept_fields = false
  if delay > 0 then
    -- The other fields keep the key alive, so the lock has no holder but cannot be acquired.
    redis.call('HDEL', name, request.owner)
    redis.call('HSET', name, 'resting', 'r' .. ctx.stamp)
    redis.call('PEXPIRE', name, delay)
  elseif request.target == 'foreign' then
    unlink(name)
  else
    delete_lock_fields(name, request.owner)
    kept_fields = keep_foreign_fields(name)
  end
  local has_queue, broken = record_release(ctx, request)
  local to_notify = 8
  if redisson_waits or request.redisson then
    --@include redisson_channel wake_redisson wake_fair_waiter start_yield
    -- They also need the message at the start of a rest, to read the new expiry.
    local woken = wake_redisson(redisson_channel(name), in_cluster) and redisson_waits
    woken = request.redisson and wake_fair_waiter(name, in_cluster, ctx.now) or woken
    if woken and delay == 0 and broken == '' and not kept_fields then
      -- Redisson's release sends no grant, so every waiting client has to learn that it may be the holder.
      delay, to_notify = start_yield(ctx), 512
    end
  end
  local result = {}
  if has_queue and kept_fields then
    -- The waiters recheck at once, and find a foreign value.
    broken = announce_rest(ctx, 0, 512) or broken
  elseif has_queue and delay > 0 then
    broken = announce_rest(ctx, delay, to_notify) or broken
  elseif has_queue then
    result = hand_over(ctx, nil)
    broken = publish(result.channel, result.message) or broken
  end
  notify_evicted(ctx, request)
  local next_owner, metadata, remaining = next_holder(ctx, result)
  return {'released', ctx.now, broken, next_owner, metadata, remaining, delay, kept_fields and 1 or nil}
end

-- Removes the caller from the queue, and hands the lock over if it is free. Returns the reply.
local function end_lock_wait(ctx, request, record)
  local name = ctx.name
  local is_withdrawal = request.target == 'waiter'
  local rank = is_withdrawal and redis.pcall('ZRANK', ctx.queue, request.owner)
  local cancelled, failure = cancel_wait(ctx, request)
  if failure then
    return failure
  end
  -- A record that names this owner but lacks its field is resting after this owner's release.
  local released_before = cancelled.released_before or (record.has_prefix and record.owner == request.owner)
  local found = found_instead(name, record)
  local grant_field = found == 'absent' and short_field(ctx.waiters, 'g')
  -- During a yield the lock is left free for Redisson. The waiting clients recheck when the yield ends.
  local yield_ms = yield_left(grant_field, ctx.now)
  local next_owner, metadata, remaining = '', '', 0
  if found == 'absent' and not yield_ms and redis.call('EXISTS', ctx.queue) == 1 then
    --@include expire_grant hand_over publish next_holder
    expire_grant(ctx, grant_field)
    local result = hand_over(ctx, nil)
    publish(result.channel, result.message)
    next_owner, metadata, remaining = next_holder(ctx, result)
    record = result.owner and read_lock_record(name) or record
  elseif found == 'other' and belongs_to(record.owner, ctx.client) then
    -- The grant may have crossed a withdrawal, or been in the lost reply to an earlier copy of this release.
    next_owner, metadata, remaining = record.owner, record.metadata, redis.call('PTTL', name)
  end

  local before = released_before and 1 or 0
  local blocked_for = is_withdrawal and (yield_ms or redis.call('PTTL', name))
  if blocked_for and blocked_for ~= -2 then
    --@include describe_holder
    local state, holder, holder_metadata, who = describe_holder(name, record)
    local place = type(rank) == 'number' and rank + 1 or 0
    return {
      'not', ctx.now, found, cancelled.queued, before, next_owner, metadata, remaining,
      blocked_for, state, holder, holder_metadata, who, place,
    }
  end
  return {'not', ctx.now, found, cancelled.queued, before, next_owner, metadata, remaining}
end

-- Runs one request, and returns the reply. `holds` says whether the record has the field of the request's owner.
local function release_lock(ctx, request, holds, redisson_waits, in_cluster)
  local name = ctx.name
  local record = read_lock_record(name)
  local matches = holds and request.target ~= 'waiter'
  if request.target == 'seen' then
    --@include parse_token
    matches = holds and parse_token(record.metadata) == request.expected
  elseif request.target == 'foreign' then
    --@include read_shared_kind fingerprint
    local key_type, kind = redis.call('TYPE', name).ok, read_shared_kind(name)
    if kind then
      return {'kind', ctx.now, kind}
    end
    local expected_type = request.owner
    matches = key_type == expected_type and found_instead(name, record) == 'foreign'
      and fingerprint(name, key_type) == request.expected
  end

  if matches then
    --@include end_lock_hold
    return end_lock_hold(ctx, request, record, redisson_waits, in_cluster)
  elseif request.target == 'own' or request.target == 'waiter' then
    --@include end_lock_wait
    return end_lock_wait(ctx, request, record)
  end
  --@include require_writable
  require_writable(name)
  local queued, before = 0, 0
  local next_owner, metadata, remaining = '', '', 0
  return {'not', ctx.now, found_instead(name, record), queued, before, next_owner, metadata, remaining}
end

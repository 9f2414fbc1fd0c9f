-- Releases an exclusive lock, cancels a wait or releases by force, and then hands the lock over. An unusable counter, a
-- side key of the wrong type or a denied channel never keeps a hold from ending.
--
-- KEYS  name, fence, queue, waiters and, in a cluster, a key that never exists
-- ARGV  owner, fence_ttl (ms), and unless this is a plain release:
--       client, tombstone_ttl (ms, 0: none), target, expected, channel, min_hold (ms, 0: none),
--       and optionally `redisson`, which also wakes the Redisson waiters that cannot be counted
--       The target is one of:
--         own      the caller's own hold or wait
--         waiter   only the caller's wait. If it has been granted the lock, it keeps it and is reported as NEXT.
--         seen     another owner's hold, if its token is `expected`. `channel` is that of its client, or ''.
--         foreign  a foreign value, if its fingerprint is `expected`. `owner` is the value's type.
-- Replies
--   'released', as a string               there is no queue and no waiters hash
--   now, as a string                      released; there is no waiter, or another client got the lock and a message
--   released now broken NEXT delay        broken is '', or the side key or channel that kept waiters from being served;
--                                         delay is the ms until min_hold or a yield ends, or 0
--   not now found queued before NEXT      found is absent, other or foreign; queued is 1 if a wait was cancelled;
--                                         before is 1 if this owner had already released.
--                                         For the target `waiter`, unless the lock is free, the reply continues with
--                                         `remaining` and HOLDER as in lock/acquire.lua, and the place in the queue
--                                         that the owner had, from 1, or 0.
--   kind now letter                       the foreign target is a shared record, and was left alone
--   NEXT is the owner, metadata and remaining time of the holder if that is an owner of the calling client.
--   Otherwise it is '', '', 0.
-- First write
--   DEL, UNLINK, HDEL, ZREM or PEXPIRE, all of which a full server accepts.
local name, queue, waiters = KEYS[1], KEYS[3], KEYS[4]
local owner = ARGV[1]
-- The owner's field proves the hold: no other record has that field, and every way of ending a hold deletes it.
local holds = redis.pcall('HEXISTS', name, owner) == 1

--@include redisson_is_waiting
local in_cluster = KEYS[5] ~= nil
local redisson_waits = (holds or ARGV[5] == 'foreign') and redisson_is_waiting(name, in_cluster)

-- The three fast paths are for a plain release by the holder. In the first, no client has waited recently.
local plain = holds and not ARGV[3] and not redisson_waits
local side_keys = plain and redis.call('EXISTS', queue, waiters)
if side_keys == 0 then
  redis.call('DEL', name)
  return 'released'
end

--@include server_time
local now, stamp = server_time()

-- Second fast path: the queue is empty, but the waiters hash still exists.
if side_keys == 1 and redis.pcall('TYPE', waiters).ok == 'hash' then
  redis.call('DEL', name)
  redis.call('HSET', waiters, 'prev', owner)
  redis.call('HDEL', waiters, 'g')
  return stamp
end

--@include new_context parse_waiter parse_liveness client_status grant_lock publish
-- An owner begins with its client's UUID, which has 36 characters.
local client = ARGV[3] or string.sub(owner, 1, 36)
local ctx = new_context(KEYS, 'x', client, ARGV[2], now, stamp)

-- Third fast path: the first waiter is live and known to be subscribed. The ranks are strings, because formatting a
-- number costs as much as a short command.
local head = plain and redis.pcall('ZRANGE', queue, '0', '0')[1]
if head then
  --@include count_subscribers
  local head_client = string.sub(head, 1, 36)
  local entries = redis.pcall('HMGET', waiters, 'w:' .. head, 'c:' .. head_client)
  local lease, claim, kind, share = parse_waiter(entries[1])
  local deadline, mode, channel = parse_liveness(entries[2])
  local only_waits_until_free = share == '0'
  local wants_grant = kind == 'x' and not only_waits_until_free and mode == 'c'
  local subscribers = wants_grant and (head_client == client and 1 or count_subscribers(channel)) or 0
  if subscribers > 0 and client_status(deadline, mode, subscribers, now) == 'live' then
    redis.call('DEL', name)
    -- If no token can be issued, the slow path finishes the release and notifies the waiter.
    local grant = grant_lock(ctx, head, lease, claim, owner)
    if grant and head_client == client then
      return {'released', stamp, '', head, grant.metadata, grant.ttl, 0}
    elseif grant then
      return publish(channel, grant.message) and {'released', stamp, channel, '', '', 0, 0} or stamp
    end
  end
end

--@include parse_release read_lock_record found_instead hand_over
local request = parse_release(ARGV)
local record = read_lock_record(name)

-- Returns NEXT for the result of a hand-over.
local function next_holder(result)
  if result.client == client then
    return result.owner, result.metadata, result.ttl
  end
  return '', '', 0
end

local matches = holds and request.target ~= 'waiter'
if request.target == 'seen' then
  --@include parse_token
  matches = holds and parse_token(record.metadata) == request.expected
elseif request.target == 'foreign' then
  --@include read_shared_kind fingerprint
  local key_type, kind = redis.call('TYPE', name).ok, read_shared_kind(name)
  if kind then
    return {'kind', now, kind}
  end
  local expected_type = owner
  matches = key_type == expected_type and found_instead(name, record) == 'foreign'
    and fingerprint(name, key_type) == request.expected
end

if matches then
  --@include time_left parse_since unlink record_release announce_rest notify_evicted
  local delay = 0
  if request.target == 'own' and request.min_hold > 0 then
    delay = math.max(0, time_left(request.min_hold, parse_since(record.metadata) or 0, now))
  end
  if delay > 0 then
    -- The other fields keep the key alive, so the lock has no holder but cannot be acquired.
    redis.call('HDEL', name, owner)
    redis.call('HSET', name, 'resting', 'r' .. stamp)
    redis.call('PEXPIRE', name, delay)
  elseif request.target == 'foreign' then
    unlink(name)
  else
    redis.call('DEL', name)
  end
  local has_queue, broken = record_release(ctx, request)
  local to_notify = 8
  if redisson_waits or ARGV[9] then
    --@include wake_redisson wake_fair_waiter start_yield
    -- They also need the message at the start of a rest, to read the new expiry.
    local woken = wake_redisson(redisson_channel(name), in_cluster) and redisson_waits
    woken = ARGV[9] and wake_fair_waiter(name, in_cluster) or woken
    if woken and delay == 0 and broken == '' then
      -- Redisson's release sends no grant, so every waiting client has to learn that it may be the holder.
      delay, to_notify = start_yield(ctx), 512
    end
  end
  local result = {}
  if has_queue and delay > 0 then
    broken = announce_rest(ctx, delay, to_notify) or broken
  elseif has_queue then
    result = hand_over(ctx, nil)
    broken = publish(result.channel, result.message) or broken
  end
  notify_evicted(ctx, request)
  local next_owner, metadata, remaining = next_holder(result)
  return {'released', now, broken, next_owner, metadata, remaining, delay}
end

if request.target ~= 'own' and request.target ~= 'waiter' then
  --@include require_writable
  require_writable(name)
  return {'not', now, found_instead(name, record), 0, 0, '', '', 0}
end

--@include cancel_wait expire_grant short_field belongs_to yield_left
local is_withdrawal = request.target == 'waiter'
local rank = is_withdrawal and redis.pcall('ZRANK', queue, owner)
local cancelled, failure = cancel_wait(ctx, request)
if failure then
  return failure
end
-- A record that names this owner but lacks its field is resting after this owner's release.
local released_before = cancelled.released_before or (record.has_prefix and record.owner == owner)
local found = found_instead(name, record)
local grant_field = found == 'absent' and short_field(waiters, 'g')
-- During a yield the lock is left free for Redisson. The waiting clients recheck when the yield ends.
local yield_ms = yield_left(grant_field, now)
local next_owner, metadata, remaining = '', '', 0
if found == 'absent' and not yield_ms and redis.call('EXISTS', queue) == 1 then
  expire_grant(ctx, grant_field)
  local result = hand_over(ctx, nil)
  publish(result.channel, result.message)
  next_owner, metadata, remaining = next_holder(result)
  record = result.owner and read_lock_record(name) or record
elseif found == 'other' and belongs_to(record.owner, client) then
  -- The grant may have crossed a withdrawal, or been in the lost reply to an earlier copy of this release.
  next_owner, metadata, remaining = record.owner, record.metadata, redis.call('PTTL', name)
end

local reply = {'not', now, found, cancelled.queued, released_before and 1 or 0, next_owner, metadata, remaining}
local blocked_for = is_withdrawal and (yield_ms or redis.call('PTTL', name))
if blocked_for and blocked_for ~= -2 then
  --@include describe_holder
  reply[9] = blocked_for
  reply[10], reply[11], reply[12], reply[13] = describe_holder(name, record)
  reply[14] = type(rank) == 'number' and rank + 1 or 0
end
return reply

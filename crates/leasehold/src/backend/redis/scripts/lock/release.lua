-- Releases an exclusive lock, cancels a wait or releases by force, and then hands the lock over. An unusable counter, a
-- side key of the wrong type or a denied channel never keeps a hold from ending.
--
-- Rust  codec::request::Encoder::release, codec::reply::release
-- KEYS  name, fence, queue, waiters and, in a cluster, a key that never exists
-- ARGV  owner, fence_ttl (ms), and unless this is a plain release:
--       client, tombstone_ttl (ms, 0: none), target, expected, channel, min_hold (ms, 0: none),
--       and '' or `redisson`, which also wakes the Redisson waiters that cannot be counted
--       The target is one of:
--         own      the caller's own hold or wait
--         waiter   only the caller's wait. If it has been granted the lock, it keeps it and is reported as NEXT.
--         seen     another owner's hold, if its token is `expected`. `channel` is that of its client, or ''.
--         foreign  a foreign value, if its fingerprint is `expected`. `owner` is the value's type.
-- Replies
--   'released', as a string               there is no queue and no waiters hash
--   now, as a string                      released; there is no waiter, or another client got the lock and a message
--   released now broken NEXT delay        broken is '', or the side key or channel that kept waiters from being served;
--                                         delay is the ms until min_hold or a yield ends, or 0.
--                                         A further 1 says that the key has foreign fields, which were kept.
--   not now found queued before NEXT      found is absent, other or foreign; queued is 1 if a wait was cancelled;
--                                         before is 1 if this owner had already released.
--                                         For the target `waiter`, unless the lock is free, the reply continues with
--                                         `remaining` and HOLDER as in lock/acquire.lua, and the place in the queue
--                                         that the owner had, from 1, or 0.
--   kind now letter                       the foreign target is a shared record, and was left alone
--   NEXT is the owner, metadata and remaining time of the holder if that is an owner of the calling client.
--   Otherwise it is '', '', 0, or '', '', -1 if the client must continue the hand-over with another release.
-- First write
--   HDEL, UNLINK, DEL, ZREM or PEXPIRE, all of which a full server accepts.
local name, queue, waiters = KEYS[1], KEYS[3], KEYS[4]
-- A plain release has no client and no target.
local owner, fence_ttl, client, target = ARGV[1], ARGV[2], ARGV[3], ARGV[5]
-- The owner's field proves the hold: no other record has that field, and every way of ending a hold deletes it.
local holds = redis.pcall('HEXISTS', name, owner) == 1

--@include redisson_is_waiting
local in_cluster = KEYS[5] ~= nil
local redisson_waits = (holds or target == 'foreign') and redisson_is_waiting(name, in_cluster)

-- The three fast paths are for a plain release by the holder. In the first, no client has waited recently.
local plain = holds and not client and not redisson_waits
local existing_keys
if plain then
  --@include delete_lock_fields
  delete_lock_fields(name, owner)
  -- The record still exists if it has foreign fields, which only the slow path handles.
  existing_keys = redis.call('EXISTS', name, queue, waiters)
end
if existing_keys == 0 then
  return 'released'
end

--@include server_time
local now, stamp = server_time()

-- Second fast path: the queue is empty, but the waiters hash still exists.
if existing_keys == 1 and redis.pcall('TYPE', waiters).ok == 'hash' then
  redis.call('HSET', waiters, 'prev', owner)
  redis.call('HDEL', waiters, 'g')
  return stamp
end

--@include new_context parse_waiter parse_liveness client_status grant_lock publish
-- An owner is <client UUID>:<number>.
local UUID_LENGTH = 36
client = client or string.sub(owner, 1, UUID_LENGTH)
local ctx = new_context(KEYS, 'x', client, fence_ttl, now, stamp)

-- Third fast path: the first waiter is live and known to be subscribed. The ranks are strings, because formatting a
-- number costs as much as a short command. A waiter has both side keys, so the record is not among the two keys.
local head = existing_keys == 2 and redis.pcall('ZRANGE', queue, '0', '0')[1]
if head then
  --@include count_subscribers
  local head_client = string.sub(head, 1, UUID_LENGTH)
  local entries = redis.pcall('HMGET', waiters, 'w:' .. head, 'c:' .. head_client)
  local waiter_entry, liveness_entry = entries[1], entries[2]
  local lease, claim, kind, share = parse_waiter(waiter_entry)
  local deadline, mode, channel, has_missed_grant = parse_liveness(liveness_entry)
  local only_waits_until_free = share == '0'
  local wants_grant = kind == 'x' and not only_waits_until_free and mode == 'c'
  local subscribers = wants_grant and (head_client == client and 1 or count_subscribers(channel)) or 0
  if subscribers > 0 and client_status(deadline, mode, has_missed_grant, subscribers, now) == 'live' then
    -- If no token can be issued, the slow path finishes the release and notifies the waiter.
    local grant = grant_lock(ctx, head, lease, claim, owner)
    local delay = 0
    if grant and head_client == client then
      local broken = ''
      return {'released', stamp, broken, head, grant.metadata, grant.ttl, delay}
    elseif grant then
      local broken = publish(channel, grant.message)
      local next_owner, metadata, remaining = '', '', 0
      return broken and {'released', stamp, broken, next_owner, metadata, remaining, delay} or stamp
    end
  end
end

--@include parse_release release_lock
return release_lock(ctx, parse_release(ARGV), holds, redisson_waits, in_cluster)

-- Reports the holder of an exclusive lock and the length of its queue.
--
-- Rust  codec::request::inspect, codec::reply::inspect
-- KEYS  name, queue
-- ARGV  none
-- Replies
--   now remaining waiters state owner metadata who      state is ours (held) or resting
--   now remaining waiters type preview fingerprint ''   a foreign value; the last four are '' if the key is absent
-- First write
--   None, so a full server or a replica also runs it.
local name, queue = KEYS[1], KEYS[2]

--@include server_time queue_length read_lock_record describe_holder
local now = server_time()
local remaining = redis.call('PTTL', name)
local queued, failure = queue_length(queue)
if failure then
  return failure
end

local state, owner, metadata, who = describe_holder(name, read_lock_record(name))
if state == 'ours' or state == 'resting' or state == '' then
  return {now, remaining, queued, state, owner, metadata, who}
end
-- For any other state, owner, metadata and who are ''.
--@include is_seen_abandoned fingerprint
if state == 'hash' and is_seen_abandoned(name, now) then
  -- Report the key as absent.
  remaining, state = -2, ''
  return {now, remaining, queued, state, owner, metadata, who}
end
local digest, preview = fingerprint(name, state)
return {now, remaining, queued, state, preview, digest, who}

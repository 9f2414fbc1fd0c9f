-- Releases a lock on one server of a quorum, if it has no waiters there. This is a cheaper form of lock/release.lua.
--
-- Rust  codec::request::unvote
-- KEYS  name, queue
-- ARGV  owner
-- Replies
--   1  released
--   0  the hold remains, and the client must use lock/release.lua
-- First write
--   HDEL, which a full server accepts.
local name, queue, owner = KEYS[1], KEYS[2], ARGV[1]
--@include redisson_is_waiting
if redis.pcall('HEXISTS', name, owner) ~= 1 or redis.call('EXISTS', queue) == 1
  or redisson_is_waiting(name, false) then
  return 0
end
--@include delete_lock_fields
delete_lock_fields(name, owner)
if redis.call('EXISTS', name) == 1 then
  --@include defer_release
  defer_release(name, owner)
  return 0
end
return 1

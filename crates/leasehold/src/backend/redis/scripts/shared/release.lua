-- Releases a share, cancels a wait or releases by force, and then serves the waiters that fit. An unusable counter, a
-- side key of the wrong type or a denied channel never keeps a hold from ending.
--
-- Rust  codec::request::Encoder::release, codec::reply::release
-- KEYS  name, fence, queue, waiters, size
-- ARGV  all eight of lock/release.lua, then kind. The target is own, waiter or seen, and min_hold is ignored.
-- Replies
--   'released', as a string         released on the fast path
--   released now more grants broken [1]
--   The 1 says that the last hold has ended and the key has foreign fields, which were kept.
--   not now more grants found queued before [remaining HOLDER place smaller]
--   Only the target `waiter` gets the fields in brackets. They are omitted if the owner's share is available, or if the
--   owner had already left the queue. place is the place in the queue that the owner had, from 1. remaining is -1 if
--   nothing will expire. smaller is 1 if the holds are, on average, smaller than the owner's share.
--   See shared/acquire.lua for more, grants, remaining and HOLDER, and lock/release.lua for the other fields.
-- First write
--   HDEL, ZREM or PEXPIRE, all of which a full server accepts. The script does not depend on the HSET that a purge
--   may try before them.
local owner, fence_ttl, client, tombstone_ttl, target, kind = ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[5], ARGV[9]

--@include server_time
local now, stamp = server_time()

-- The fast path, for a release of the caller's own hold that needs no tombstone.
local is_plain = target == 'own' and tombstone_ttl == '0'
if is_plain and (kind == 's' or kind == 'r') then
  --@include release_if_no_queue
  if release_if_no_queue(KEYS, 0, owner, now) then
    return 'released'
  end
end

--@include new_context parse_release release_share
return release_share(new_context(KEYS, kind, client, fence_ttl, now, stamp), parse_release(ARGV))

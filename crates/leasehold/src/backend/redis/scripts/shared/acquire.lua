-- Acquires a share of a read-write lock or semaphore or a numbered permit, waits at a latch or barrier, or rechecks a
-- wait.
--
-- Rust  codec::request::Encoder::acquire, codec::reply::acquire
-- KEYS  name, fence, queue, waiters, size
-- ARGV  the five arguments of lock/acquire.lua, then kind, share, capacity (as this client knows it)
--       The share is 0 for a latch or barrier. The capacity of a barrier is its number of parties.
--       A barrier waiter that may have been queued before adds one of:
--         queued <us>      when it was last known to be in the queue
--         unanswered <ms>  how long ago it sent a request whose reply was lost, if it has no ticket
--       A waiter that has queued at a latch with a time limit adds:
--         opens <us>       when the limit ends
-- Replies
--   The same as those of lock/acquire.lua. All lists but `kind` have two more fields after `now`:
--     more    1 if the client should run a release, because more waiters can be served
--     grants  the grants to other owners of this client (see lib/shared_grants.lua)
--   `held` ends with the number of a numbered permit, unless that is an unclaimed grant.
--   The state in HOLDER is `several` if the holders were not read.
--   `void` is also the reply to a barrier party that may have passed so long ago that its mark has expired, and to a
--   waiter whose latch has vanished without opening.
--   At a closed latch, `queued` ends with the ms until the time limit ends, or -1.
--   If the script has read several holds, `queued` ends with their count, the newest token, and the owner, metadata and
--   description of the oldest hold.
-- First write
--   As in lock/acquire.lua, unless the script first purges expired holds or reads a mailbox.
local owner, lease, fence_ttl, who, _, kind, share, capacity = unpack(ARGV)

--@include server_time
local now, stamp = server_time()

-- The fast path, which issues clock tokens only.
if (kind == 's' or kind == 'r') and fence_ttl ~= '0' then
  --@include acquire_if_room format_metadata
  local request = {
    owner = owner, kind = kind, share = share, capacity = capacity, lease = lease, who = who, fence_ttl = fence_ttl,
  }
  local token_str = acquire_if_room(KEYS, 0, request, {[kind] = {}}, now, stamp)
  if token_str then
    return format_metadata(token_str, stamp, lease)
  end
end

--@include acquire_share
return acquire_share(KEYS, ARGV, now, stamp)

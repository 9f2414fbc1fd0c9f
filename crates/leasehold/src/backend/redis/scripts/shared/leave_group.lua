-- Runs many requests of shared/release.lua that one client has for its waiters for one semaphore or read-write lock.
--
-- KEYS  as in shared/release.lua
-- ARGV  as in lib/group.lua. The terms are the eight of shared/release.lua. The target is own or waiter.
-- Reply
--   See lib/group_leave.lua.
-- First write
--   As in shared/release.lua.

--@include server_time new_context parse_group leave_group parse_release release_share
local now, stamp = server_time()
local owners, terms = parse_group(ARGV, 8)
local fence_ttl, kind = terms[1][2], terms[1][9]
local ctx = new_context(KEYS, kind, ARGV[1], fence_ttl, now, stamp)
return leave_group(ctx, owners, terms, function(args)
  return release_share(ctx, parse_release(args))
end)

-- Runs many requests of shared/acquire.lua that one client has for one semaphore or read-write lock.
--
-- KEYS  as in shared/acquire.lua
-- ARGV  as in lib/group.lua. The terms are the seven of shared/acquire.lua.
-- Reply
--   See lib/group_join.lua.
-- First write
--   That of the first request that writes.

--@include server_time new_context parse_group join_group acquire_share
local now, stamp = server_time()
local owners, terms = parse_group(ARGV, 7)
local fence_ttl, kind = terms[1][3], terms[1][6]
return join_group(new_context(KEYS, kind, ARGV[1], fence_ttl, now, stamp), owners, terms, function(args)
  return acquire_share(KEYS, args, now, stamp)
end)

-- Runs many requests of lock/acquire.lua that one client has for one lock.
--
-- KEYS  as in lock/acquire.lua
-- ARGV  as in lib/group.lua. The terms are those of lock/acquire.lua, padded to seven with empty strings.
-- Reply
--   See lib/group_join.lua.
-- First write
--   That of the first request that writes.

--@include server_time new_context parse_group join_group acquire_lock
local now, stamp = server_time()
local owners, terms = parse_group(ARGV, 7)
return join_group(new_context(KEYS, 'x', ARGV[1], terms[1][3], now, stamp), owners, terms, function(args)
  return acquire_lock(KEYS, args, now, stamp, false)
end)

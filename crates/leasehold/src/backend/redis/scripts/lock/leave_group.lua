-- Runs many requests of lock/release.lua that one client has for its waiters for one lock.
--
-- KEYS  as in lock/release.lua
-- ARGV  as in lib/group.lua. The terms are the eight of lock/release.lua. The target is own or waiter.
-- Reply
--   See lib/group_leave.lua.
-- First write
--   As in lock/release.lua.

--@include server_time new_context parse_group leave_group parse_release release_lock redisson_is_waiting
local now, stamp = server_time()
local owners, terms = parse_group(ARGV, 8)
local ctx = new_context(KEYS, 'x', ARGV[1], terms[1][2], now, stamp)
local in_cluster = KEYS[5] ~= nil
return leave_group(ctx, owners, terms, function(args)
  local request = parse_release(args)
  local holds = redis.pcall('HEXISTS', ctx.name, request.owner) == 1
  return release_lock(ctx, request, holds, holds and redisson_is_waiting(ctx.name, in_cluster), in_cluster)
end)

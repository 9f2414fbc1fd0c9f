-- raise, for shared holds: as the lock's.
--   KEYS  name fence
--   ARGV  owner, fence_ttl (ms), least: the number that the store has seen
local name, fence = KEYS[1], KEYS[2]
local owner, fence_ttl, least = ARGV[1], ARGV[2], ARGV[3]
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local value = redis.pcall('HGET', name, owner)
local how, ends, issued, behind =
  string.match(type(value) == 'string' and value or '', '^(%a%S+) e(%d+) t(%d+)( .*)$')
-- A write without effect: only a server that takes writes may say no, or that nothing is to be done.
redis.call('PEXPIRE', name, 1, 'GT')
if not how or tonumber(ends) <= now then
  return {'no', now, 'absent'}
end
local remaining = math.ceil((ends - now) / 1000)
if tonumber(issued) > tonumber(least) then
  return {'yes', now, 't' .. issued, remaining}
end
--@splice raise_counter
if not count then
  return fault
end
--@splice issue
if not token then
  return fault
end
redis.call('HSET', name, owner, string.format('%s e%s t%.0f%s', how, ends, token, behind))
return {'yes', now, string.format('t%.0f', token), remaining}

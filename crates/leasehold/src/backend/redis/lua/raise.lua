-- raise: a store has seen a higher number than the holder's token. Puts the fence counter past it and
-- gives the holder a new token in place: taking the lock anew would send it to the end of the queue.
--   KEYS  name fence
--   ARGV  owner, fence_ttl (ms), least: the number that the store has seen
--   ->    yes us facts remaining
--         no  us found (absent | other | foreign)      (nothing was changed)
-- Lengthens nothing. A token that is above the number is the answer as it is: a repeated request, and
-- another task of the same hold, are given the same one.
local name, fence = KEYS[1], KEYS[2]
local owner, fence_ttl, least = ARGV[1], ARGV[2], ARGV[3]
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
--@splice mine
local issued, rest = string.match(stored, '^t(%d+)(.*)$')
if issued and tonumber(issued) > tonumber(least) then
  redis.call('PEXPIRE', name, 1, 'GT')
  return {'yes', now, stored, redis.call('PTTL', name)}
end
-- First write: SET or INCR. Refused by a full, read-only or cut-off server, before any effect.
--@splice raise_counter
if not count then
  return fault
end
--@splice issue
if not token then
  return fault
end
local facts = string.format('t%.0f%s', token, rest or '')
redis.call('HSET', name, 'f', facts)
return {'yes', now, facts, redis.call('PTTL', name)}

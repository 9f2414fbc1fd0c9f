#!lua flags=no-writes
-- look: who holds and who waits. Changes nothing, and is served where nothing else is.
--   KEYS  name queue
--   ->    us remaining waiters kind owner facts who       (kind ours, or resting: who was the last)
--         us remaining waiters kind shown fingerprint ''  (kind '': nobody; else a foreign type)
local name, queue = KEYS[1], KEYS[2]
--@splice bounded
--@splice fingerprint
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local remaining = redis.call('PTTL', name)
local waiters = redis.pcall('ZCARD', queue)
if type(waiters) == 'table' then
  if not string.find(waiters.err, 'WRONGTYPE', 1, true) then
    return waiters
  end
  waiters = 0
end
local facts = read_holder(name)
if facts[1] then
  local owner = string.sub(facts[1], 2)
  local held = redis.call('HEXISTS', name, owner) == 1
  if held or has_field(name, 'resting') then
    return {now, remaining, waiters, held and 'ours' or 'resting', owner, facts[2] or '', facts[3] or ''}
  end
end
local kind = redis.call('TYPE', name).ok
if kind == 'none' then
  return {now, remaining, waiters, '', '', '', ''}
end
local digest, shown = fingerprint(kind)
return {now, remaining, waiters, kind, shown, digest, ''}

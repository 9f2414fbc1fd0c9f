-- adopt: takes over a hold that was handed off, for a new owner and with a new token.
--   KEYS  name fence queue waiters
--   ARGV  giver, its token, owner, lease (ms), void (ms that the giver's tombstone lives),
--         fence_ttl (ms), who
--   ->    yes us facts remaining
--         no  us found (absent | other | foreign)
-- Lengthens the hold to the lease and never shortens it, when it is repeated too: as renew does.
local name, fence, queue, waiters = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local giver, given, owner, lease, void, fence_ttl, who = unpack(ARGV)
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
--@splice common

-- First write, without effect on any kind of key. Only a server that takes writes may answer. And a
-- full one serves what stands behind it: work that changes hands must not lose its lock for want of
-- memory.
redis.call('PEXPIRE', name, 1, 'GT')
local buried = redis.pcall('HGET', waiters, 'v:' .. owner)
if type(buried) == 'table' then
  return refused(waiters, 'hash', buried)
end
local mine = read_holder(name)
local kind, whose, facts = holder(mine[1], mine[2])
-- Or a later token than the given one: a raise may have been under way when the giver handed off.
local latest = tonumber(string.match(facts, '^t(%d+)') or -1)
if kind == 'ours' and whose == giver and not buried and latest >= tonumber(given) then
  -- The hold may have outlasted its counter, so its token is a floor as well as the clock.
  local function issue(now)
    --@splice issue
    return token, fault
  end
  local token, fault = issue(math.max(now, latest + 1))
  if not token then
    return fault
  end
  -- Held since the giver got it: the lock was never free in between.
  local since = string.match(facts, ' s(%d+)') or number(now)
  facts = string.format('t%.0f s%s l%s', token, since, lease)
  redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', facts, 'who', who)
  redis.call('HDEL', name, giver)
  -- A late copy of the giver's take must not win the lock when this hold is over.
  redis.call('HSET', waiters, 'v:' .. giver, number(now + void * 1000))
  redis.call('HDEL', waiters, 'g')
  keep(waiters, void + 60000)
  sweep()
elseif kind ~= 'ours' or whose ~= owner then
  return {'no', now, kind == 'ours' and 'other' or kind == '' and 'absent' or 'foreign'}
end
local remaining = lease
if redis.call('PEXPIRE', name, lease, 'GT') == 0 then
  remaining = redis.call('PTTL', name)
  if remaining == -1 then
    redis.call('PEXPIRE', name, lease)
    remaining = lease
  end
end
return {'yes', now, facts, remaining}

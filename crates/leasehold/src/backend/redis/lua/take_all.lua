-- take_all: several locks at once, or none of them. Never enqueues.
--   KEYS  name fence queue waiters, for each lock
--   ARGV  lease (ms), fence_ttl (ms), who, owner for each lock
--   ->    held us token remaining ...                             for each lock
--         busy us remaining kind owner facts who which            (of the first that is taken; which: from 0)
--         void us | kind us letter which                          as in take
-- A repeated request whose first run took them all answers the same, and extends nothing.
local lease, fence_ttl, who = ARGV[1], ARGV[2], ARGV[3]
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
--@splice bounded
local answer = {'held', now}
local held = 0
for i = 1, #KEYS / 4 do
  local name, queue, waiters, owner = KEYS[4 * i - 3], KEYS[4 * i - 1], KEYS[4 * i], ARGV[i + 3]
  local buried = redis.pcall('HGET', waiters, 'v:' .. owner)
  if type(buried) == 'table' then
    if string.find(buried.err, 'WRONGTYPE', 1, true) then
      return redis.error_reply('WRONGTYPE ' .. waiters .. ' is not a hash')
    end
    return buried
  elseif buried then
    return {'void', now}
  end
  local taken = redis.call('EXISTS', name, queue) > 0
  local mine, letter = taken and read_holder(name), taken and read_kind(name)
  if letter then
    return {'kind', now, letter, i - 1}
  elseif taken and has_field(name, owner) then
    held = held + 1
    answer[2 * i + 1] = string.match(mine[2] or '', '^t(%d+)') or '0'
    answer[2 * i + 2] = redis.call('PTTL', name)
  elseif taken then
    -- Somebody has it, had it, or has come before. Who it is, where it is one of ours.
    local whose, kind = mine[1] and string.sub(mine[1], 2), nil
    if whose and redis.call('HEXISTS', name, whose) == 1 then
      kind = 'ours'
    elseif whose and redis.call('HEXISTS', name, 'resting') == 1 then
      kind = 'resting'
    end
    local remaining = redis.call('PTTL', name)
    if kind then
      return {'busy', now, remaining, kind, whose, mine[2] or '', mine[3] or '', i - 1}
    end
    kind = redis.call('TYPE', name).ok
    return {'busy', now, remaining, kind == 'none' and '' or kind, '', '', '', i - 1}
  end
end
if held == #KEYS / 4 then
  -- Without a write a replica that lags would answer this. GT: no effect.
  redis.call('PEXPIRE', KEYS[1], 1, 'GT')
  return answer
end

local function issue(fence)
  --@splice issue
  return token, fault
end

for i = 1, #KEYS / 4 do
  local name, owner = KEYS[4 * i - 3], ARGV[i + 3]
  -- First write: INCR. Refused by a full, read-only or cut-off server, before any effect.
  local issued, fault = issue(KEYS[4 * i - 2])
  if not issued then
    -- This one's counter is broken: those before it are given back.
    for j = 1, i - 1 do
      redis.call('DEL', KEYS[4 * j - 3])
    end
    return fault
  end
  redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner,
    'f', string.format('t%.0f s%.0f l%s', issued, now, lease), 'who', who)
  redis.call('PEXPIRE', name, lease)
  answer[2 * i + 1] = issued
  answer[2 * i + 2] = lease
end
return answer

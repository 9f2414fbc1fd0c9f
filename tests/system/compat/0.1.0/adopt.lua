local name, fence, queue, waiters = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local giver, given, owner, lease, void, fence_ttl, who = unpack(ARGV)
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local function number(n)
  return string.format('%.0f', n)
end
local function keep(key, ms)
  if redis.call('PEXPIRE', key, ms, 'GT') == 0 and redis.call('PTTL', key) == -1 then
    redis.call('PEXPIRE', key, ms)
  end
end
local function refused(key, want, reply)
  if string.find(reply.err, 'WRONGTYPE', 1, true) then
    return redis.error_reply('WRONGTYPE ' .. key .. ' is not a ' .. want)
  end
  return reply
end
local function holder(fact, facts, who)
  if fact then
    local owner = string.sub(fact, 2)
    if redis.call('HEXISTS', name, owner) == 1 then
      return 'ours', owner, facts or '', who or ''
    elseif redis.call('HEXISTS', name, 'resting') == 1 then
      return 'resting', owner, facts or '', who or ''
    end
  end
  local kind = redis.call('TYPE', name).ok
  return kind == 'none' and '' or kind, '', '', ''
end
local function blame(grant)
  if not grant then
    return
  end
  local blamed = string.match(grant, '^([^:]+):')
  if blamed and blamed ~= client then
    local sign = redis.call('HGET', waiters, 'c:' .. blamed)
    local promise, after = string.match(sign or '', '^(%d+)( .*)$')
    if promise and tonumber(promise) > now then
      redis.call('HSET', waiters, 'c:' .. blamed, number(now) .. after)
    end
  end
  redis.call('HDEL', waiters, 'g')
end
local function sweep()
  local queued = redis.pcall('ZCARD', queue)
  if type(queued) == 'table' or redis.call('HLEN', waiters) <= 2 * queued + 64 then
    return
  end
  local due = redis.call('HGET', waiters, 'z')
  if due and tonumber(due) > now then
    return
  end
  redis.call('HSET', waiters, 'z', number(now + 10000000))
  local all = redis.call('HGETALL', waiters)
  local waiting, old = {}, {}
  for i = 1, #all, 2 do
    if string.sub(all[i], 1, 2) == 'w:' then
      local whose = string.match(all[i + 1], '^%d+ %d+ %a %S+ (%S+)')
      if whose then
        waiting['c:' .. whose] = true
      end
    end
  end
  for i = 1, #all, 2 do
    local kind = string.sub(all[i], 1, 2)
    local ends = (kind == 'v:' or kind == 'm:' or kind == 'o:') and (tonumber(string.match(all[i + 1], '%d+$')) or 0)
    if (ends and ends <= now) or (kind == 'c:' and not waiting[all[i]]) then
      old[#old + 1] = all[i]
    end
  end
  for i = 1, #old, 1000 do
    redis.call('HDEL', waiters, unpack(old, i, math.min(i + 999, #old)))
  end
end
redis.call('PEXPIRE', name, 1, 'GT')
local buried = redis.pcall('HGET', waiters, 'v:' .. owner)
if type(buried) == 'table' then
  return refused(waiters, 'hash', buried)
end
local mine = redis.pcall('HMGET', name, 'owner', 'f')
if mine.err and not string.find(mine.err, 'WRONGTYPE', 1, true) then
  return mine
end
local kind, whose, facts = 'foreign', '', ''
if not mine.err then
  kind, whose, facts = holder(mine[1], mine[2])
end
local latest = tonumber(string.match(facts, '^t(%d+)') or -1)
if kind == 'ours' and whose == giver and not buried and latest >= tonumber(given) then
local fault
local token = redis.pcall('INCR', fence)
if type(token) == 'table' then
  token, fault = nil, token
  if string.find(fault.err, '^%-?WRONGTYPE ') or string.find(fault.err, '^%-?ERR value ')
    or string.find(fault.err, '^%-?ERR increment ') then
    fault = {err = 'COUNTER ' .. fence .. ' cannot be counted up: ' .. fault.err}
  end
elseif token > 9007199254740990 or token < 1 then
  token, fault = nil, {err = 'COUNTER ' .. fence .. ' is out of range'}
elseif fence_ttl ~= '0' then
  if token < now then
    token = now
    redis.call('SET', fence, string.format('%.0f', token), 'PX', fence_ttl)
  else
    redis.call('PEXPIRE', fence, fence_ttl)
  end
end
  if not token then
    return fault
  end
  local since = string.match(facts, ' s(%d+)') or number(now)
  facts = string.format('t%.0f s%s l%s', token, since, lease)
  redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', facts, 'who', who)
  redis.call('HDEL', name, giver)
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

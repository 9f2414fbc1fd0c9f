local name, fence = KEYS[1], KEYS[2]
local owner, fence_ttl, least = ARGV[1], ARGV[2], ARGV[3]
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local mine = redis.pcall('HMGET', name, owner, 'f')
if mine.err and not string.find(mine.err, 'WRONGTYPE', 1, true) then
  return mine
end
if not mine[1] then
  redis.call('PEXPIRE', name, 1, 'GT')
  local found = 'foreign'
  if mine.err then
    return {'no', now, found}
  end
  local whose = redis.call('HGET', name, 'owner')
  if whose and redis.call('HEXISTS', name, string.sub(whose, 2)) == 1 then
    found = 'other'
  elseif redis.call('EXISTS', name) == 0 then
    found = 'absent'
  end
  return {'no', now, found}
end
local issued, rest = string.match(mine[2] or '', '^t(%d+)(.*)$')
if issued and tonumber(issued) > tonumber(least) then
  redis.call('PEXPIRE', name, 1, 'GT')
  return {'yes', now, mine[2], redis.call('PTTL', name)}
end
local fault
local count = redis.pcall('GET', fence) or '0'
if type(count) == 'table' then
  count, fault = nil, count
  if string.find(fault.err, '^%-?WRONGTYPE ') then
    fault = {err = 'COUNTER ' .. fence .. ' is not a counter'}
  end
elseif #count > 16 or not string.match(count, '^%d+$') then
  count, fault = nil, {err = 'COUNTER ' .. fence .. ' is not a counter'}
else
  count = tonumber(count)
  local ahead = tonumber(least) - math.max(count, fence_ttl ~= '0' and now or 0)
  if ahead > 10 * 366 * 86400000000 or tonumber(least) > 9007199254740989 then
    count, fault = nil, {err = 'ABSURD mark ' .. least
      .. ': it is ten years ahead of the fence counter and of the server\'s clock'}
  elseif count < tonumber(least) then
    count = tonumber(least)
    if fence_ttl == '0' then
      redis.call('SET', fence, least)
    else
      redis.call('SET', fence, least, 'PX', fence_ttl)
    end
  end
end
if not count then
  return fault
end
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
local facts = string.format('t%.0f%s', token, rest or '')
redis.call('HSET', name, 'f', facts)
return {'yes', now, facts, redis.call('PTTL', name)}

local name, fence = KEYS[1], KEYS[2]
local owner, fence_ttl, least = ARGV[1], ARGV[2], ARGV[3]
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local value = redis.pcall('HGET', name, owner)
local how, ends, issued, behind =
  string.match(type(value) == 'string' and value or '', '^(%a%S+) e(%d+) t(%d+)( .*)$')
redis.call('PEXPIRE', name, 1, 'GT')
if not how or tonumber(ends) <= now then
  return {'no', now, 'absent'}
end
local remaining = math.ceil((ends - now) / 1000)
if tonumber(issued) > tonumber(least) then
  return {'yes', now, 't' .. issued, remaining}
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
redis.call('HSET', name, owner, string.format('%s e%s t%.0f%s', how, ends, token, behind))
return {'yes', now, string.format('t%.0f', token), remaining}

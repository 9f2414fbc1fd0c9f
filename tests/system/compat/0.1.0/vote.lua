local name, fence, waiters, born = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local owner, lease, fence_ttl, who, least = ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[5]
local time = redis.call('TIME')
local process = string.match(redis.call('INFO', 'server'), 'run_id:(%w+)')
local first = redis.pcall('GET', born)
if type(first) == 'string' then
  local whose, since = string.match(first, '^(%w+) (%d+)$')
  first = whose == process and since
end
if type(first) == 'string' and redis.call('EXISTS', name, waiters) == 0 then
  local us = time[1] .. string.sub('00000' .. time[2], -6)
  if #us == #least and us < least and fence_ttl ~= '0' then
    local last = redis.pcall('SET', fence, least, 'PX', fence_ttl, 'GET')
    if not last or type(last) == 'string' and #last == #least and last < least and string.find(last, '^[1-9]%d*$') then
      local facts = 't' .. least .. ' s' .. us .. ' l' .. lease
      redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', facts, 'who', who)
      redis.call('PEXPIRE', name, lease)
      return facts .. ' b' .. first
    elseif type(last) == 'string' then
      redis.call('SET', fence, last, 'PX', fence_ttl)
    end
  end
end
local at = time[1] * 1000000 + time[2]
if type(first) == 'table' then
  return first
elseif not first then
  first = string.format('%.0f', at)
  redis.call('SET', born, (process or '') .. ' ' .. first)
end
local buried = redis.pcall('HGET', waiters, 'v:' .. owner)
if type(buried) == 'table' then
  return buried
elseif buried then
  return {'void', at}
end
local mine = redis.pcall('HMGET', name, owner, 'owner', 'f', 'who', 'kind')
if mine.err and not string.find(mine.err, 'WRONGTYPE', 1, true) then
  return mine
end
local letter = string.match(not mine.err and mine[5] or '', '^leasehold:(%a)$')
if letter then
  return {'kind', at, letter}
elseif mine[1] then
  redis.call('PEXPIRE', name, 1, 'GT')
  return {'yes', at, string.match(mine[3] or '', '^t(%d+)') or '0', redis.call('PTTL', name), first}
elseif redis.call('EXISTS', name) == 1 then
  local whose = mine[2] and string.sub(mine[2], 2)
  local kind = whose and (redis.call('HEXISTS', name, whose) == 1 and 'ours'
    or redis.call('HEXISTS', name, 'resting') == 1 and 'resting') or redis.call('TYPE', name).ok
  local ours = kind == 'ours' or kind == 'resting'
  return {
    'busy', at, redis.call('PTTL', name), kind, ours and whose or '', ours and mine[3] or '', ours and mine[4] or '',
  }
end
local now = math.max(at, tonumber(least))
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
redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner,
  'f', string.format('t%.0f s%.0f l%s', token, at, lease), 'who', who)
redis.call('PEXPIRE', name, lease)
return {'yes', at, token, lease, first}

local lease, fence_ttl, who = ARGV[1], ARGV[2], ARGV[3]
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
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
  local mine = redis.pcall('HMGET', name, owner, 'owner', 'f', 'who', 'kind')
  if mine.err and not string.find(mine.err, 'WRONGTYPE', 1, true) then
    return mine
  end
  local letter = string.match(not mine.err and mine[5] or '', '^leasehold:(%a)$')
  if letter then
    return {'kind', now, letter, i - 1}
  elseif mine[1] then
    held = held + 1
    answer[2 * i + 1] = string.match(mine[3] or '', '^t(%d+)') or '0'
    answer[2 * i + 2] = redis.call('PTTL', name)
  elseif redis.call('EXISTS', name, queue) > 0 then
    local whose, kind = mine[2] and string.sub(mine[2], 2), nil
    if whose and redis.call('HEXISTS', name, whose) == 1 then
      kind = 'ours'
    elseif whose and redis.call('HEXISTS', name, 'resting') == 1 then
      kind = 'resting'
    end
    local remaining = redis.call('PTTL', name)
    if kind then
      return {'busy', now, remaining, kind, whose, mine[3] or '', mine[4] or '', i - 1}
    end
    kind = redis.call('TYPE', name).ok
    return {'busy', now, remaining, kind == 'none' and '' or kind, '', '', '', i - 1}
  end
end
if held == #KEYS / 4 then
  redis.call('PEXPIRE', KEYS[1], 1, 'GT')
  return answer
end
local function issue(fence)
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
  return token, fault
end
for i = 1, #KEYS / 4 do
  local name, owner = KEYS[4 * i - 3], ARGV[i + 3]
  local issued, fault = issue(KEYS[4 * i - 2])
  if not issued then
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

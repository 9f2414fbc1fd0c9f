local name, fence, queue, waiters = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local owner, fence_ttl = ARGV[1], ARGV[2]
local ours = redis.pcall('HEXISTS', name, owner) == 1
local daily = ours and not ARGV[3]
local standing = daily and redis.call('EXISTS', queue, waiters)
if standing == 0 then
  redis.call('DEL', name)
  return 'released'
end
local client = ARGV[3] or string.sub(owner, 1, 36)
local void, target = ARGV[4] or '0', ARGV[5] or 'own'
local time = redis.call('TIME')
local stamp = time[1] .. string.sub('00000' .. time[2], -6)
if standing == 1 and redis.pcall('TYPE', waiters).ok == 'hash' then
  redis.call('DEL', name)
  redis.call('HSET', waiters, 'prev', owner)
  redis.call('HDEL', waiters, 'g')
  return stamp
end
local winner = daily and redis.pcall('ZRANGE', queue, '0', '0')[1]
local whose = winner and string.sub(winner, 1, 36)
if whose then
  local told = redis.pcall('HMGET', waiters, 'w:' .. winner, 'c:' .. whose)
  local lease, claim = string.match(told[1] or '', '^(%d+) (%d+) x')
  local promise, channel = string.match(told[2] or '', '^(%d+) c (.*)$')
  local fit = lease and promise and #promise == #stamp and promise > stamp
  if fit and whose ~= client then
    local seen = redis.pcall('PUBSUB', 'NUMSUB', channel)
    fit = not seen.err and seen[2] > 0
  end
  if fit then
    redis.call('DEL', name)
    local noted = {'prev', owner}
local issued, trouble
if fence_ttl ~= '0' then
local last = redis.pcall('SET', fence, stamp, 'PX', fence_ttl, 'GET')
local clocked = not last
  or (type(last) == 'string' and #last == #stamp and last < stamp and string.find(last, '^[1-9]%d*$') == 1)
if not clocked and type(last) == 'string' then
  redis.call('SET', fence, last, 'PX', fence_ttl)
end
  issued = clocked and stamp
end
if not issued then
  local now = tonumber(stamp)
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
  issued, trouble = token and string.format('%.0f', token), fault
end
local facts, ttl, message
if issued then
  ttl = (#claim < #lease or #claim == #lease and claim < lease) and claim or lease
  facts = 't' .. issued .. ' s' .. stamp .. ' l' .. lease
  redis.call('HSET', name, winner, '1', 'owner', 'o' .. winner, 'f', facts)
  redis.call('PEXPIRE', name, ttl)
  redis.call('ZREM', queue, winner)
  redis.call('HSET', waiters, 'g', winner .. ' ' .. issued, unpack(noted))
  redis.call('HDEL', waiters, 'w:' .. winner)
  message = 'g ' .. winner .. ' ' .. issued .. ' ' .. stamp .. ' ' .. ttl .. ' ' .. #name .. ' ' .. name
end
    if issued and whose == client then
      return {'released', stamp, '', winner, facts, ttl, 0}
    elseif issued then
      local denied = type(redis.pcall('PUBLISH', channel, message)) == 'table'
      return denied and {'released', stamp, channel, '', '', 0, 0} or stamp
    end
  end
end
local now = tonumber(stamp)
local mine = redis.pcall('HMGET', name, 'owner', 'f')
if mine.err and not string.find(mine.err, 'WRONGTYPE', 1, true) then
  return mine
end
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
local uncounted = false
local function judge(clients, verdicts, channels)
  local fields = {}
  for i = 1, #clients do
    fields[i] = 'c:' .. clients[i]
  end
  local signs = redis.call('HMGET', waiters, unpack(fields))
  local known, promises, reaches, asked = {}, {}, {}, {}
  for i = 1, #clients do
    local promise, reach, channel = string.match(signs[i] or '', '^(%d+) (%a) (.*)$')
    if promise then
      local at = #known + 1
      known[at], promises[at], reaches[at], asked[at] = clients[i], tonumber(promise), reach, channel
    else
      verdicts[clients[i]] = 'gone'
    end
  end
  if #known == 0 then
    return
  end
  local seen = redis.pcall('PUBSUB', 'NUMSUB', unpack(asked))
  uncounted = uncounted or seen.err ~= nil
  for at = 1, #known do
    local count = seen.err and -1 or seen[2 * at]
    local late, polls = promises[at] <= now, reaches[at] == 'p'
    local verdict = late and 'late' or 'fit'
    if count < 1 and promises[at] + 60000000 <= now then
      verdict = 'gone'
    elseif (reaches[at] == 'c' and count == 0) or (polls and late) then
      verdict = 'dead'
    end
    verdicts[known[at]] = verdict
    if not polls then
      channels[known[at]] = asked[at]
    end
  end
end
local function next_waiter(self)
  local verdicts, channels, judged = {[client] = 'fit'}, {}, 0
  local winner, wish, late, late_wish
  local drop, cut = {}, false
  local from, width = 0, 1
  while not winner and not cut do
    local owners = redis.call('ZRANGE', queue, from, from + width - 1)
    if #owners == 0 then
      break
    end
    local fields = {}
    for i = 1, #owners do
      fields[i] = 'w:' .. owners[i]
    end
    local wishes = redis.call('HMGET', waiters, unpack(fields))
    local whose, fresh = {}, {}
    for i = 1, #owners do
      local colon = wishes[i] and string.find(owners[i], ':', 1, true)
      local one = colon and string.sub(owners[i], 1, colon - 1)
      whose[i] = one
      if one and verdicts[one] == nil and judged < 512 then
        judged = judged + 1
        fresh[#fresh + 1] = one
        verdicts[one] = false
      end
    end
    if #fresh > 0 then
      judge(fresh, verdicts, channels)
    end
    for i = 1, #owners do
      local verdict = whose[i] and verdicts[whose[i]]
      if whose[i] and not verdict then
        cut = true
        break
      elseif verdict == 'fit' then
        winner, wish = owners[i], wishes[i]
        break
      elseif verdict == 'late' and not late then
        late, late_wish = owners[i], wishes[i]
      elseif not verdict or verdict == 'gone' then
        drop[#drop + 1] = owners[i]
      end
    end
    from = from + #owners
    width = 64
    cut = cut or (from >= 4096 and redis.call('ZCARD', queue) > from)
  end
  if #drop > 0 then
    redis.call('ZREM', queue, unpack(drop))
    for i = 1, #drop do
      drop[i] = 'w:' .. drop[i]
    end
    redis.call('HDEL', waiters, unpack(drop))
  end
  if not winner then
    winner, wish = late, late_wish
  end
  if not winner and cut and self then
    winner, wish = self, redis.call('HGET', waiters, 'w:' .. self)
  end
  if not winner then
    return nil, cut
  end
  local whose = string.match(wish, '^%d+ %d+ %a %S+ (%S+)')
  return winner, wish, whose, channels[whose]
end
local function hand_over(self)
  local winner, wish, whose, channel = next_waiter(self)
  if not winner then
    return nil, wish
  end
  local lease, claim = string.match(wish, '^(%d+) (%d+) x')
  if not lease then
    return nil, false
  end
  local noted = {}
local issued, trouble
if fence_ttl ~= '0' then
local last = redis.pcall('SET', fence, stamp, 'PX', fence_ttl, 'GET')
local clocked = not last
  or (type(last) == 'string' and #last == #stamp and last < stamp and string.find(last, '^[1-9]%d*$') == 1)
if not clocked and type(last) == 'string' then
  redis.call('SET', fence, last, 'PX', fence_ttl)
end
  issued = clocked and stamp
end
if not issued then
  local now = tonumber(stamp)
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
  issued, trouble = token and string.format('%.0f', token), fault
end
local facts, ttl, message
if issued then
  ttl = (#claim < #lease or #claim == #lease and claim < lease) and claim or lease
  facts = 't' .. issued .. ' s' .. stamp .. ' l' .. lease
  redis.call('HSET', name, winner, '1', 'owner', 'o' .. winner, 'f', facts)
  redis.call('PEXPIRE', name, ttl)
  redis.call('ZREM', queue, winner)
  redis.call('HSET', waiters, 'g', winner .. ' ' .. issued, unpack(noted))
  redis.call('HDEL', waiters, 'w:' .. winner)
  message = 'g ' .. winner .. ' ' .. issued .. ' ' .. stamp .. ' ' .. ttl .. ' ' .. #name .. ' ' .. name
end
  if not issued then
    return {
      channel = channel,
      message = 'c ' .. winner .. ' 0 ' .. number(now) .. ' 0 ' .. number(#name) .. ' ' .. name,
      fault = trouble,
    }
  end
  return {
    owner = winner,
    client = whose,
    token = issued,
    facts = facts,
    ttl = ttl,
    channel = channel,
    message = uncounted and message .. ' ?' or message,
  }
end
local function tell(grant)
  if grant and grant.channel and type(redis.pcall('PUBLISH', grant.channel, grant.message)) == 'table' then
    return grant.channel
  end
end
local function fingerprint(kind)
  if kind == 'string' then
    return redis.sha1hex(redis.call('GET', name))
  elseif kind == 'hash' then
    local all = redis.call('HGETALL', name)
    local value, fields = {}, {}
    for i = 1, #all, 2 do
      fields[#fields + 1] = all[i]
      value[all[i]] = all[i + 1]
    end
    table.sort(fields)
    local parts = {}
    for i = 1, #fields do
      local field = fields[i]
      parts[i] = string.format('%.0f %.0f ', #field, #value[field]) .. field .. value[field]
    end
    return redis.sha1hex(table.concat(parts))
  end
  return ''
end
local function found()
  if mine.err then
    return 'foreign'
  elseif mine[1] and redis.call('HEXISTS', name, string.sub(mine[1], 2)) == 1 then
    return 'other'
  end
  return redis.call('EXISTS', name) == 0 and 'absent' or 'foreign'
end
local function for_caller(grant)
  if grant then
    if grant.owner and grant.client == client then
      return grant.owner, grant.facts, grant.ttl
    end
    return '', '', 0
  end
  local kind, whose, facts = holder(mine[1], mine[2])
  if kind == 'ours' and whose ~= owner and string.sub(whose, 1, #client + 1) == client .. ':' then
    return whose, facts, redis.call('PTTL', name)
  end
  return '', '', 0
end
local function bury()
  if void ~= '0' then
    redis.call('HSET', waiters, 'v:' .. owner, number(now + void * 1000))
    keep(waiters, void + 60000)
    sweep()
  end
end
local function rest_of()
  local shortest = tonumber(ARGV[8] or 0)
  if target ~= 'own' or shortest == 0 then
    return 0
  end
  local since = tonumber(string.match(mine[2] or '', ' s(%d+)')) or 0
  return math.min(shortest, math.ceil((since - now) / 1000) + shortest)
end
local function wake_in(rest)
  local winner = next_waiter()
  local from = winner and redis.call('ZRANK', queue, winner)
  local owners = from and redis.call('ZRANGE', queue, from, from + 7) or {}
  local clients, first = {}, {[client] = owner}
  for i = 1, #owners do
    local whose = string.match(owners[i], '^[^:]*')
    if not first[whose] then
      first[whose] = owners[i]
      clients[#clients + 1] = whose
    end
  end
  local calls, channels = {}, {}
  if #clients > 0 then
    judge(clients, {}, channels)
  end
  for i = 1, #clients do
    calls[#calls + 1] = channels[clients[i]] and {
      channel = channels[clients[i]],
      message = 'r ' .. first[clients[i]] .. ' 0 ' .. number(now) .. ' ' .. number(rest) .. ' '
        .. number(#name) .. ' ' .. name,
    }
  end
  return calls
end
local hit = false
if target == 'own' then
  hit = ours
elseif target == 'seen' then
  hit = ours and string.match(mine[2] or '', '^t(%d+)') == ARGV[6]
else
  local kind = redis.call('TYPE', name).ok
  local letter = kind == 'hash' and string.match(redis.call('HGET', name, 'kind') or '', '^leasehold:(%a)$')
  if letter then
    return {'kind', now, letter}
  end
  hit = kind ~= 'none' and found() == 'foreign' and kind == owner and fingerprint(kind) == ARGV[6]
end
if hit then
  local rest = rest_of()
  if rest > 0 then
    redis.call('HDEL', name, owner)
    redis.call('HSET', name, 'resting', 'r' .. number(now))
    redis.call('PEXPIRE', name, rest)
  else
    rest = 0
    redis.call('DEL', name)
  end
  local broken, grant, calls = '', nil, {}
  local kind = redis.call('TYPE', waiters).ok
  if kind ~= 'none' and kind ~= 'hash' then
    broken = waiters
  else
    if kind == 'hash' then
      if target == 'own' then
        redis.call('HSET', waiters, 'prev', owner)
      end
      redis.call('HDEL', waiters, 'g')
    end
    if target ~= 'foreign' then
      bury()
    end
    kind = redis.call('TYPE', queue).ok
    if kind == 'zset' and rest > 0 then
      calls = wake_in(rest)
    elseif kind == 'zset' then
      grant = hand_over()
    elseif kind ~= 'none' then
      broken = queue
    end
  end
  broken = tell(grant) or broken
  for i = 1, #calls do
    broken = tell(calls[i]) or broken
  end
  local a, b, c = '', '', 0
  if grant then
    a, b, c = for_caller(grant)
  end
  if target == 'seen' and ARGV[7] ~= '' then
    redis.pcall('PUBLISH', ARGV[7], 'e ' .. owner .. ' ' .. ARGV[6] .. ' ' .. number(now) .. ' 0 '
      .. number(#name) .. ' ' .. name)
  end
  return {'released', now, broken, a, b, c, rest}
end
if target ~= 'own' then
  redis.call('PEXPIRE', name, 1, 'GT')
  return {'not', now, found(), 0, 0, '', '', 0}
end
local told = redis.pcall('HMGET', waiters, 'prev', 'g')
if told.err then
  return refused(waiters, 'hash', told)
end
local queued = redis.pcall('ZREM', queue, owner)
if type(queued) == 'table' then
  return refused(queue, 'sorted set', queued)
end
local before = (told[1] == owner or mine[1] == 'o' .. owner) and 1 or 0
redis.call('HDEL', waiters, 'w:' .. owner)
bury()
local state = found()
local grant
if state == 'absent' and redis.call('EXISTS', queue) == 1 then
  blame(told[2])
  grant = hand_over()
  tell(grant)
end
local a, b, c = for_caller(grant)
return {'not', now, state, queued, before, a, b, c}

local name, fence, queue, waiters = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local owner, lease, fence_ttl, who = ARGV[1], ARGV[2], ARGV[3], ARGV[4]
local time = redis.call('TIME')
local stamp = time[1] .. string.sub('00000' .. time[2], -6)
local standing = fence_ttl ~= '0' and redis.call('EXISTS', name, queue, waiters)
local free = standing == 0
if standing == 1 and redis.pcall('TYPE', waiters).ok == 'hash' then
  local left = redis.call('HMGET', waiters, 'v:' .. owner, 'g')
  free = not left[1] and not left[2]
end
if free then
local last = redis.pcall('SET', fence, stamp, 'PX', fence_ttl, 'GET')
local clocked = not last
  or (type(last) == 'string' and #last == #stamp and last < stamp and string.find(last, '^[1-9]%d*$') == 1)
if not clocked and type(last) == 'string' then
  redis.call('SET', fence, last, 'PX', fence_ttl)
end
  if clocked then
    local facts = 't' .. stamp .. ' s' .. stamp .. ' l' .. lease
if who == '' then
  redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', facts)
else
  redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', facts, 'who', who)
end
redis.call('PEXPIRE', name, lease)
    return facts
  end
end
local now = tonumber(stamp)
local claim, mode, ticket, check_max, most, client, reach, channel =
  string.match(ARGV[5], '^(%S+) (%S+) (%S+) (%S+) (%S+) (%S+) (%S+) (.*)$')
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
local gone = {}
local function crowded(most)
  local waiting = redis.call('ZCARD', queue)
  if waiting < most then
    return false
  end
  local owners = redis.call('ZRANGE', queue, 0, 511)
  local verdicts, whose, clients = {[client] = 'fit'}, {}, {}
  for i = 1, #owners do
    whose[i] = string.match(owners[i], '^[^:]*')
    if verdicts[whose[i]] == nil then
      verdicts[whose[i]] = false
      clients[#clients + 1] = whose[i]
    end
  end
  if #clients > 0 then
    judge(clients, verdicts, {})
  end
  for i = 1, #owners do
    local verdict = verdicts[whose[i]]
    if verdict == 'gone' then
      gone[#gone + 1] = owners[i]
    end
    if verdict == 'gone' or verdict == 'dead' then
      waiting = waiting - 1
    end
  end
  return waiting >= most
end
local told = redis.pcall('HMGET', waiters, 'v:' .. owner, 'g', 'w:' .. owner)
if told.err then
  return refused(waiters, 'hash', told)
end
local granted, old_wish = told[2], told[3]
if told[1] then
  return {'void', now}
end
local remaining = redis.call('PTTL', name)
local absent = remaining == -2
local mine
if not absent then
  mine = redis.pcall('HMGET', name, owner, 'owner', 'f', 'who')
  if mine[1] then
    redis.call('PEXPIRE', name, 1, 'GT')
    local issued = string.match(mine[3] or '', '^t(%d+)') or '0'
    local unclaimed = granted == owner .. ' ' .. issued and 1 or 0
    return {'held', now, issued, remaining, unclaimed}
  end
  local kind = not mine.err and not mine[2] and redis.call('HGET', name, 'kind')
  local letter = kind and string.match(kind, '^leasehold:(%a)$')
  if letter then
    return {'kind', now, letter}
  end
  if mode == 'try' then
    return {'busy', now, remaining, holder(mine[2], mine[3], mine[4])}
  end
end
local score = redis.pcall('ZSCORE', queue, owner)
if type(score) == 'table' and score.err then
  return refused(queue, 'sorted set', score)
end
if absent and redis.call('EXISTS', queue) == 0 then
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
  local facts = string.format('t%.0f s%.0f l%s', token, now, lease)
if who == '' then
  redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', facts)
else
  redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', facts, 'who', who)
end
redis.call('PEXPIRE', name, lease)
  if granted then
    redis.call('HDEL', waiters, 'g')
  end
  return {'held', now, token, lease, 0}
end
if absent then
  local head = redis.call('ZRANGE', queue, '0', '0')[1]
  local letter = string.match(head and redis.call('HGET', waiters, 'w:' .. head) or '', '^%d+ %d+ (%a) ')
  if letter and letter ~= 'x' then
    return {'kind', now, letter}
  end
end
if mode == 'wait' and not absent and not score and ticket == '0' and most ~= '0'
  and crowded(tonumber(most)) then
  return {'full', now, remaining, holder(mine[2], mine[3], mine[4])}
end
local life = math.ceil(check_max * 1.125) + 60300
if absent or score then
  keep(queue, life)
end
local wants = 'x 1'
local missing = 0
if mode == 'wait' then
  if ticket == '0' then
    ticket = score
  elseif not score then
    missing = 1
  end
  if not ticket then
    local last = redis.call('ZRANGE', queue, -1, -1, 'WITHSCORES')[2]
    ticket = number(math.max((tonumber(last) or 0) + 1, now))
  end
  if score ~= ticket then
    redis.call('ZADD', queue, string.sub(wants, 1, 1) == 'b' and 'GT' or 'CH', ticket, owner)
    if not (absent or score) then
      keep(queue, life)
    end
  end
  local wish = lease .. ' ' .. claim .. ' ' .. wants .. ' ' .. client
  if wish ~= old_wish then
    redis.call('HSET', waiters, 'w:' .. owner, wish)
  end
  if absent then
    keep(waiters, life)
  end
  if #gone > 0 then
    redis.call('ZREM', queue, unpack(gone))
    for i = 1, #gone do
      gone[i] = 'w:' .. gone[i]
    end
    redis.call('HDEL', waiters, unpack(gone))
  end
end
local kind, whose, facts, by
local grant, undecided
if absent then
  blame(granted)
  grant, undecided = hand_over(mode == 'wait' and owner or nil)
  if grant and grant.owner == owner then
    return {'held', now, grant.token, grant.ttl, 1}
  elseif grant and grant.owner then
    remaining, kind, whose, facts, by = grant.ttl, 'ours', grant.owner, grant.facts, ''
  elseif mode == 'try' and not grant and not undecided then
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
    if token then
      local facts = string.format('t%.0f s%.0f l%s', token, now, lease)
if who == '' then
  redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', facts)
else
  redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', facts, 'who', who)
end
redis.call('PEXPIRE', name, lease)
      return {'held', now, token, lease, 0}
    end
    grant = {fault = fault}
  else
    remaining, kind, whose, facts, by = -2, '', '', '', ''
  end
else
  kind, whose, facts, by = holder(mine[2], mine[3], mine[4])
end
if mode == 'wait' then
local rest = math.min(tonumber(remaining), check_max)
if rest < 0 then
  rest = check_max
end
redis.call('HSET', waiters, 'c:' .. client, number(now + rest * 1125 + 300000) .. ' ' .. reach .. ' ' .. channel)
keep(waiters, life)
sweep()
end
if grant and grant.fault then
  tell(grant)
  return grant.fault
end
if mode == 'try' then
  tell(grant)
  return {'busy', now, remaining, kind, whose, facts, by}
end
local place = redis.call('ZRANK', queue, owner) or 0
local seen = reach == 'p' and {err = reach} or redis.pcall('PUBSUB', 'NUMSUB', channel)
local subscribers = seen.err and -1 or seen[2]
tell(grant)
return {'queued', now, remaining, kind, whose, facts, by, ticket, place, missing, subscribers}

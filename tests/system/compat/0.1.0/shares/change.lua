local name, fence, queue, waiters, sized = KEYS[1], KEYS[2], KEYS[3], KEYS[4], KEYS[5]
local client, fence_ttl, owner, what, of, life, kind = ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[6], ARGV[7], ARGV[8]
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
local used, first, born = 0, nil, 0
local function parse(value)
  return string.match(value or '', '^(%a)(%d+)%S* e(%d+) t(%d+) s(%d+) l(%d+) ?(.*)$')
end
local function census()
  local all = redis.call('HGETALL', name)
  local over, holds, blamed, before = {}, {}, {}, first
  used, first = 0, nil
  for i = 1, #all, 2 do
    local how, share, ends, issued, since, lease, who = parse(all[i + 1])
    if ends and tonumber(ends) <= now then
      over[#over + 1] = all[i]
      if how == 'g' then
        blamed[string.match(all[i], '^[^:]*')] = all[i]
      end
    elseif ends then
      used = used + share
      first = math.min(first or ends, ends)
      holds[#holds + 1] = {
        owner = all[i], how = how, share = tonumber(share), ends = tonumber(ends), token = issued,
        facts = 't' .. issued .. ' s' .. since .. ' l' .. lease, who = who,
      }
    end
  end
  for i = 1, #over, 1000 do
    redis.call('HDEL', name, unpack(over, i, math.min(i + 999, #over)))
  end
  if #holds == 0 then
    redis.call('DEL', name)
  elseif #over > 0 then
    redis.call('HSET', name, 'used', 'u' .. number(used), 'first', 'e' .. number(first))
  elseif first ~= before then
    redis.pcall('HSET', name, 'first', 'e' .. number(first))
  end
  if next(blamed) and redis.call('TYPE', waiters).ok == 'hash' then
    for _, grant in pairs(blamed) do
      blame(grant)
    end
  end
  return holds
end
local function few(most)
  return first and redis.call('HLEN', name) <= most + 3 and census() or {}
end
local function read()
  local fact = redis.pcall('HMGET', name, 'kind', 'used', 'first', 'born')
  if fact.err and not string.find(fact.err, 'WRONGTYPE', 1, true) then
    return fact
  end
  if not fact.err and fact[1] == 'leasehold:' .. kind then
    used = tonumber(string.sub(fact[2] or '', 2)) or 0
    first = tonumber(string.sub(fact[3] or '', 2))
    born = tonumber(string.sub(fact[4] or '', 2)) or 0
    if first and first <= now then
      census()
    end
  elseif fact.err or redis.call('EXISTS', name) == 1 then
    local letter = string.match(not fact.err and fact[1] or '', '^leasehold:(%a)$')
    if not letter and not fact.err then
      letter = string.sub(redis.call('HGET', name, 'owner') or '', 1, 1) == 'o' and 'x'
    end
    return {'kind', now, letter or redis.call('TYPE', name).ok}
  else
    local head = redis.pcall('ZRANGE', queue, '0', '0')
    head = not head.err and head[1]
    local wish = head and redis.pcall('HGET', waiters, 'w:' .. head)
    local letter = type(wish) == 'string' and string.match(wish, '^%d+ %d+ (%a) ')
    if letter and letter ~= kind then
      return {'kind', now, letter}
    end
  end
end
local set
local function size_for(of)
  if set == nil then
    set = kind == 's' and redis.pcall('GET', sized)
    set = type(set) == 'string' and tonumber(set)
  end
  return set or tonumber(of)
end
local function give(owner, how, share, lease, ttl, who)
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
    return nil, fault
  end
  local ends = now + ttl * 1000
  used, first = used + share, math.min(first or ends, ends)
  redis.call('HSET', name, 'kind', 'leasehold:' .. kind, 'used', 'u' .. number(used), 'first',
    'e' .. number(first), owner,
    string.format('%s%.0f e%.0f t%.0f s%.0f l%s %s', how, share, ends, token, now, lease, who))
  keep(name, ttl)
  return token
end
local function write_letters(done)
  local letters, gone = {}, {}
  for i = 1, #done do
    local one = done[i]
    if one.client ~= client and not done.channels[one.client] then
      local ends = now + (one.token and one.ttl or 60000) * 1000
      letters[one.client] = letters[one.client] or {}
      table.insert(letters[one.client], ' ' .. one.owner .. ' ' .. number(one.token or 0) .. ' ' .. number(ends))
    elseif kind == 'b' then
      gone[#gone + 1] = 'o:' .. one.owner
      gone[#gone + 1] = number(now + 60000000)
    end
  end
  if #gone > 0 then
    redis.call('HSET', waiters, unpack(gone))
    keep(waiters, 120000)
  end
  for whose, letter in pairs(letters) do
    local before = redis.call('HGET', waiters, 'm:' .. whose) or ''
    redis.call('HSET', waiters, 'm:' .. whose, before .. table.concat(letter))
    keep(waiters, 120000)
  end
end
local function serve(self)
  local verdicts, channels, judged = {[client] = 'fit'}, {}, 0
  local done = {blocked = false, more = false, cut = false, channels = channels}
  local late, drop, gone, met = {}, {}, {}, {}
  local left = kind == 'b' and redis.call('HGET', waiters, 'party')
  local party = tonumber(left or 0)
  local function offer(one)
    local limit = size_for(one.of)
    if one.share > limit then
      return true
    elseif used + one.share > limit
      and not (kind == 'l' and tonumber(redis.call('ZSCORE', queue, one.owner)) < born) then
      done.blocked = true
      return false
    elseif #done == 64 then
      done.more = true
      return false
    end
    local ttl = math.min(one.claim, one.lease)
    if one.share > 0 then
      one.token, done.fault = give(one.owner, 'g', one.share, number(one.lease), ttl, '')
      if not one.token then
        done.unlucky = one
        return false
      end
    end
    one.ttl = ttl
    done[#done + 1] = one
    gone[#gone + 1] = one.owner
    return true
  end
  local clients, far = 512, 4096
  if kind == 'b' then
    clients, far = math.huge, math.huge
  end
  local from, width, walking = 0, 1, true
  while walking do
    local owners = redis.call('ZRANGE', queue, from, from + width - 1)
    if #owners == 0 then
      break
    end
    local fields, fresh, all = {}, {}, {}
    for i = 1, #owners do
      fields[i] = 'w:' .. owners[i]
    end
    local wishes = redis.call('HMGET', waiters, unpack(fields))
    for i = 1, #owners do
      local lease, claim, letter, share, of, whose =
        string.match(wishes[i] or '', '^(%d+) (%d+) (%a) (%d+)/(%d+) (%S+)')
      if letter == kind then
        all[i] = {
          owner = owners[i], client = whose, lease = tonumber(lease), claim = tonumber(claim),
          share = tonumber(share), of = of,
        }
        if verdicts[whose] == nil and judged < clients then
          judged = judged + 1
          fresh[#fresh + 1] = whose
          verdicts[whose] = false
        end
      end
    end
    if kind == 'b' and from == 0 and all[1] and redis.call('ZCARD', queue) < tonumber(all[1].of)
      and not left then
      break
    end
    if #fresh > 0 then
      judge(fresh, verdicts, channels)
    end
    for i = 1, #owners do
      local one = all[i]
      local verdict = one and verdicts[one.client]
      if one and not verdict then
        done.cut, walking = true, false
      elseif kind == 'b' and verdict and verdict ~= 'gone' then
        if verdict == 'fit' or tonumber(redis.call('ZSCORE', queue, one.owner)) <= party then
          met[#met + 1] = one
        else
          late[#late + 1] = one
        end
      elseif verdict == 'fit' then
        walking = offer(one)
      elseif verdict == 'late' then
        late[#late + 1] = one
      elseif not verdict or verdict == 'gone' then
        drop[#drop + 1] = owners[i]
      end
      if not walking then
        break
      end
    end
    from = from + #owners
    width = 64
    if walking and from >= far then
      done.cut, walking = redis.call('ZCARD', queue) > from, false
    end
  end
  if #met > 0 then
    local at = 1
    while met[at] do
      if tonumber(redis.call('ZSCORE', queue, met[at].owner)) > party then
        local last = met[at + met[at].of - 1]
        if not last then
          break
        end
        party = tonumber(redis.call('ZSCORE', queue, last.owner))
      end
      if not offer(met[at]) then
        break
      end
      at = at + 1
    end
    if done.more then
      redis.call('HSET', waiters, 'party', number(party))
      for i = 1, #late do
        redis.call('ZADD', queue, 'XX', 'GT', number(party + i), late[i].owner)
      end
    elseif left then
      redis.call('HDEL', waiters, 'party')
    end
  end
  if not (done.blocked or done.more or done.fault or kind == 'b') then
    for i = 1, #late do
      if not offer(late[i]) then
        break
      end
    end
  end
  if done.cut and #done == 0 and self then
    local lease, claim, share, of =
      string.match(redis.call('HGET', waiters, 'w:' .. self) or '', '^(%d+) (%d+) %a (%d+)/(%d+)')
    if of then
      offer({
        owner = self, client = client, lease = tonumber(lease), claim = tonumber(claim),
        share = tonumber(share), of = of,
      })
    end
  end
  done.more = done.more or (done.cut and #done + #drop > 0)
  write_letters(done)
  for i = 1, #drop do
    gone[#gone + 1] = drop[i]
  end
  for i = 1, #gone, 1000 do
    local some = {unpack(gone, i, math.min(i + 999, #gone))}
    redis.call('ZREM', queue, unpack(some))
    for j = 1, #some do
      some[j] = 'w:' .. some[j]
    end
    redis.call('HDEL', waiters, unpack(some))
  end
  return done
end
local function grants_to(done, whose, but)
  local words = {}
  for i = 1, #done do
    if done[i].client == whose and done[i].owner ~= but then
      words[#words + 1] = done[i].owner .. ' ' .. number(done[i].token or 0) .. ' ' .. number(done[i].ttl)
    end
  end
  return table.concat(words, ' ')
end
local function mention(done, holds, but)
  if #holds == 0 then
    return grants_to(done, client, but)
  end
  local words = {}
  for i = 1, #holds do
    local one = holds[i]
    if one.how == 'g' and one.owner ~= but and string.sub(one.owner, 1, #client + 1) == client .. ':' then
      words[#words + 1] = one.owner .. ' ' .. one.token .. ' ' .. number(math.ceil((one.ends - now) / 1000))
    end
  end
  return table.concat(words, ' ')
end
local function tell_all(done)
  local told, denied = {[client] = true}, ''
  local one = done.unlucky
  if one and done.channels[one.client] then
    redis.pcall('PUBLISH', done.channels[one.client],
      'c ' .. one.owner .. ' 0 ' .. number(now) .. ' 0 ' .. number(#name) .. ' ' .. name)
  end
  for i = 1, #done do
    local whose = done[i].client
    if not told[whose] and done.channels[whose] then
      told[whose] = true
      local _, _, first_one, others = string.find(grants_to(done, whose), '^(%S+ %S+ %S+) ?(.*)$')
      local owner, issued, ttl = string.match(first_one, '^(%S+) (%S+) (%S+)$')
      local message = 'g' .. kind .. ' ' .. owner .. ' ' .. issued .. ' ' .. number(now) .. ' ' .. ttl .. ' '
        .. number(#name) .. ' ' .. name .. ' ' .. others
      if type(redis.pcall('PUBLISH', done.channels[whose], message)) == 'table' then
        denied = done.channels[whose]
      end
    end
  end
  return denied
end
local refusal = read()
if refusal then
  return refusal
end
local told = redis.pcall('HGET', waiters, 'v:' .. owner)
if type(told) == 'table' then
  return refused(waiters, 'hash', told)
end
local function bury(word)
  redis.call('HSET', waiters, 'v:' .. owner, word .. ' ' .. number(now + 60000000))
  keep(waiters, 120000)
  sweep()
end
local function answer(word, left)
  local done = redis.call('EXISTS', queue) == 1 and serve() or {channels = {}}
  local reply = {word, now, done.more and 1 or 0, mention(done, few(256)), left}
  tell_all(done)
  return reply
end
if what == 'share' then
  local value, nth = redis.call('HGET', name, owner), tonumber(ARGV[9])
  local how, share, ends, issued, since, asked, who = parse(value)
  redis.call('PEXPIRE', name, 1, 'GT')
  if not how then
    return {'no', now, 0, '', 'absent'}
  end
  local left = math.ceil((ends - now) / 1000)
  local last = tonumber(string.match(value, '^%a%d+/(%d+)') or 0)
  if nth == last and share == ARGV[5] then
    return answer('yes', left)
  elseif nth <= last then
    return {'busy', now, 0, '', left}
  end
  local fits = tonumber(ARGV[5]) <= tonumber(share) or used - share + ARGV[5] <= size_for(of)
  if fits then
    used, how, share = used - share + ARGV[5], 'h', ARGV[5]
  end
  redis.call('HSET', name, 'used', 'u' .. number(used), owner,
    string.format('%s%s/%s e%s t%s s%s l%s %s', how, share, ARGV[9], ends, issued, since, asked, who))
  return fits and answer('yes', left) or {'busy', now, 0, '', left}
elseif what == 'size' and told then
  return answer('yes', 0)
elseif what == 'size' then
  if ARGV[5] == '' then
    redis.call('DEL', sized)
    set = false
  else
    redis.call('SET', sized, ARGV[5])
    set = tonumber(ARGV[5])
  end
  bury('yes')
  return answer('yes', 0)
end
local closed = used > 0
if told and string.find(told, '^busy') then
  return {'busy', now, 0, '', used}
elseif told then
  return answer('yes', used)
elseif what == 'set' and closed then
  redis.call('PEXPIRE', name, 1, 'GT')
  bury('busy')
  return {'busy', now, 0, '', used}
end
bury('yes')
if what == 'set' then
  used = tonumber(ARGV[5])
else
  used = math.max(0, used - ARGV[5])
end
if used == 0 then
  redis.call('DEL', name)
else
  redis.call('HSET', name, 'kind', 'leasehold:' .. kind, 'used', 'u' .. number(used))
  if not closed then
    born = now
    redis.call('HSET', name, 'born', 'b' .. number(now))
  end
  if life ~= '0' then
    redis.call('PEXPIRE', name, life)
  end
end
return answer('yes', used)

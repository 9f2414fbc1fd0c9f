local name, fence, queue, waiters, sized = KEYS[1], KEYS[2], KEYS[3], KEYS[4], KEYS[5]
local owner, lease, fence_ttl, who = ARGV[1], ARGV[2], ARGV[3], ARGV[4]
local claim, mode, ticket, check_max, most, client, reach, channel =
  string.match(ARGV[5], '^(%S+) (%S+) (%S+) (%S+) (%S+) (%S+) (%S+) (.*)$')
local kind, share, of = ARGV[6], tonumber(ARGV[7]), ARGV[8]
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
local told = redis.pcall('HMGET', waiters, 'v:' .. owner, 'w:' .. owner, 'm:' .. client, 'o:' .. owner)
if told.err then
  return refused(waiters, 'hash', told)
end
local old_wish = told[2]
if told[1] then
  return {'void', now, 0, ''}
end
local score = redis.pcall('ZSCORE', queue, owner)
if type(score) == 'table' and score.err then
  return refused(queue, 'sorted set', score)
end
local refusal = read()
if refusal and refusal.err then
  return refusal
end
local mail, let_go = '', false
if told[3] then
  local words, left = {}, {}
  for one, issued, ends in string.gmatch(told[3], '(%S+) (%d+) (%d+)') do
    ends = tonumber(ends)
    local counts = ends > now
    if issued == '0' then
      ends = math.min(ends, now + check_max * 3000)
    elseif counts then
      local state, _, _, latest = parse(not refusal and redis.call('HGET', name, one) or '')
      counts = state == 'g' and latest == issued
    end
    if counts then
      left[#left + 1] = ' ' .. one .. ' ' .. issued .. ' ' .. number(ends)
      if one ~= owner then
        words[#words + 1] = one .. ' ' .. issued .. ' ' .. number(math.ceil((ends - now) / 1000))
      elseif issued == '0' then
        let_go = true
      end
    end
  end
  redis.call('PEXPIRE', name, 1, 'GT')
  if #left > 0 then
    redis.call('HSET', waiters, 'm:' .. client, table.concat(left))
  else
    redis.call('HDEL', waiters, 'm:' .. client)
  end
  mail = table.concat(words, ' ')
end
if told[4] then
  local all, words = redis.call('HGETALL', waiters), {mail}
  for i = 1, #all, 2 do
    local one = string.match(all[i], '^o:(.*)$')
    if one and one ~= owner and string.sub(one, 1, #client + 1) == client .. ':' then
      words[#words + 1] = one .. ' 0 1000'
    end
  end
  redis.call('PEXPIRE', name, 1, 'GT')
  mail, let_go = table.concat(words, ' '), true
end
if let_go then
  return {'held', now, 0, mail, 0, 0, 0}
elseif refusal then
  return refusal
end
local how, _, ends, issued = parse(redis.call('HGET', name, owner))
if how then
  redis.call('PEXPIRE', name, 1, 'GT')
  local grants = mail .. ' ' .. mention({}, few(256), owner)
  return {'held', now, 0, grants, issued, math.ceil((ends - now) / 1000), how == 'g' and 1 or 0}
end
local limit = size_for(of)
local queued = redis.call('ZCARD', queue)
local opened = kind == 'l' and ticket ~= '0' and tonumber(ticket) < born
if opened or (queued == 0 and used + share <= limit and kind ~= 'b') then
  if share == 0 then
    redis.call('PEXPIRE', name, 1, 'GT')
    if opened then
      redis.call('ZREM', queue, owner)
      redis.call('HDEL', waiters, 'w:' .. owner)
    end
    return {'held', now, 0, mail, 0, 0, 0}
  end
  local token, fault = give(owner, 'h', share, lease, lease, who)
  if not token then
    return fault
  end
  return {'held', now, 0, mail, token, lease, 0}
end
local function standing(holds)
  local one = holds[1]
  for i = 2, #holds do
    if holds[i].ends < one.ends then
      one = holds[i]
    end
  end
  if one then
    return math.ceil((one.ends - now) / 1000), 'ours', one.owner, one.facts, one.who
  end
  local remaining = first and math.ceil((first - now) / 1000) or check_max
  if kind == 'l' and used > 0 then
    local life = redis.call('PTTL', name)
    remaining = life > 0 and life or remaining
  end
  return remaining, used > 0 and 'several' or '', '', '', ''
end
local absent = used == 0 and queued > 0
if mode == 'wait' and not score and ticket == '0' and most ~= '0' and not (absent and share <= limit)
  and crowded(tonumber(most)) then
  return {'full', now, 0, mail, standing(few(16))}
end
local life = math.ceil(check_max * 1.125) + 60300
if absent or score then
  keep(queue, life)
end
local wants = kind .. ' ' .. number(share) .. '/' .. of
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
local done = serve(mode == 'wait' and owner or nil)
local holds = few(16)
local more, grants = done.more and 1 or 0, mail .. ' ' .. mention(done, holds, owner)
for i = 1, #done do
  if done[i].owner == owner then
    tell_all(done)
    return {'held', now, more, grants, done[i].token or 0, done[i].ttl, 1}
  end
end
local room = used + share <= limit
if mode == 'try' and share > 0 and room and not (done.blocked or done.cut or done.more or done.fault) then
  local token, fault = give(owner, 'h', share, lease, lease, who)
  if token then
    tell_all(done)
    return {'held', now, 0, grants, token, lease, 0}
  end
  done.fault = fault
end
local remaining, whose_kind, whose, facts, by = standing(holds)
if done.cut and room then
  remaining = -2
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
if done.fault then
  tell_all(done)
  return done.fault
end
if mode == 'try' then
  tell_all(done)
  return {'busy', now, more, grants, remaining, whose_kind, whose, facts, by}
end
local place = redis.call('ZRANK', queue, owner) or 0
local seen = reach == 'p' and {err = reach} or redis.pcall('PUBSUB', 'NUMSUB', channel)
local subscribers = seen.err and -1 or seen[2]
tell_all(done)
return {
  'queued', now, more, grants, remaining, whose_kind, whose, facts, by, ticket, place, missing, subscribers,
}

-- Shared by the scripts of shared holds: giving out what is left, in the queue's order. Expects what state.lua
-- and judge.lua expect and leave, and fence, client, fence_ttl.

-- Writes one hold. Its token; or nil and the error, with nothing written.
local function give(owner, how, share, lease, ttl, who)
  --@splice issue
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

-- Whoever polls finds its grants in W when it looks: `m:<client>` has ` <owner> <token> <end, µs>` for each. Who
-- wanted nothing has no hold to be found by, so that its word is kept for a minute. At a barrier so is everybody's, as
-- `o:<owner>`: whoever asks once more, because the word was lost or is under way still, would be one of the next party.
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

-- Serves the queue until the next one does not fit, 64 at the most: behind a big request nobody small slips in.
--   self     the calling owner if it waits: it is served if the walk is cut off before it
--   ->       {granted: owner, client, token, ttl (ms); blocked: somebody's turn has come and there is not
--            enough left; cut: the walk over unreachable waiters was cut off; more: run it again, somebody may
--            still be served; fault}
local function serve(self)
  local verdicts, channels, judged = {[client] = 'fit'}, {}, 0
  local done = {blocked = false, more = false, cut = false, channels = channels}
  local late, drop, gone, met = {}, {}, {}, {}
  local left = kind == 'b' and short_field(waiters, 'party')
  local party = tonumber(left or 0)

  -- False when the walk is over.
  local function offer(one)
    local limit = size_for(one.of)
    if one.share > limit then
      -- It cannot be served before the size is raised: it keeps its place, and is in nobody's way.
      return true
    elseif used + one.share > limit
      -- A latch that was closed behind its back is the next one: its own has opened.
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

  -- At a barrier everybody counts, however many they are.
  local clients, far = 512, 4096
  if kind == 'b' then
    clients, far = math.huge, math.huge
  end
  -- The first alone, then many at once: nearly always it does not fit.
  local from, width, walking, strays = 0, 1, true, 0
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
      elseif not wishes[i] then
        strays = strays + 1
      end
    end
    if kind == 'b' and from == 0 and all[1] and redis.call('ZCARD', queue) < tonumber(all[1].of)
      and not left then
      -- Too few, whoever of them is still there.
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
        -- Who is late may be gone, and its place is another's; but not in a party that is leaving.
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
    elseif walking and strays >= 4096 then
      -- A barrier has no limit on its own waiters, but these members are foreign. The next script continues.
      done.more, walking = true, false
    end
  end
  if #met > 0 then
    -- A barrier: as many go as it is for. They leave in several scripts if they are many, and whoever comes in
    -- between is not one of them.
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
      -- Who was not counted is of the next one.
      for i = 1, #late do
        redis.call('ZADD', queue, 'XX', 'GT', number(party + i), late[i].owner)
      end
    elseif left then
      redis.call('HDEL', waiters, 'party')
    end
  end
  -- What nobody fit wants is better given to those who are merely late than to nobody.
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
  -- With nobody served and nobody dropped it would be the same walk again.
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

-- The grants to one client as a text, for a message or a reply: `<owner> <token> <ttl, ms>` for each.
local function grants_to(done, whose, but)
  local words = {}
  for i = 1, #done do
    if done[i].client == whose and done[i].owner ~= but then
      words[#words + 1] = done[i].owner .. ' ' .. number(done[i].token or 0) .. ' ' .. number(done[i].ttl)
    end
  end
  return table.concat(words, ' ')
end

-- The same for the reply, from all holds (of few): whatever of this client's nobody has claimed yet, because the
-- message or the answer that first told of it may have been lost.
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

-- Tells everyone who was served, with one message a client, last of all and by pcall: a denied channel must not
-- turn what happened into an error. Answers a channel that was denied, or ''.
local function tell_all(done)
  local told, denied = {[client] = true}, ''
  local one = done.unlucky
  if one and done.channels[one.client] then
    -- The counter is broken: the waiter's own take meets the error.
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

-- take, for kinds whose holds stand beside each other: a share of what there is, or a place in the queue.
--   KEYS  name fence queue waiters size
--   ARGV  as the lock's take, then kind (letter), share, of (how much there is, as this client knows it;
--         share 0: wants nothing, and waits for a latch, or of a barrier for so many to wait)
--   ->    as the lock's take, with two fields behind us: more (run it again, somebody can still be served) and
--         grants to other owners of this client
local name, fence, queue, waiters, sized = KEYS[1], KEYS[2], KEYS[3], KEYS[4], KEYS[5]
local owner, lease, fence_ttl, who = ARGV[1], ARGV[2], ARGV[3], ARGV[4]
local claim, mode, ticket, check_max, most, client, reach, channel =
  string.match(ARGV[5], '^(%S+) (%S+) (%S+) (%S+) (%S+) (%S+) (%S+) (.*)$')
local kind, share, of = ARGV[6], tonumber(ARGV[7]), ARGV[8]
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
--@splice common
--@splice judge
--@splice state
--@splice serve
--@splice crowd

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
-- What this client was granted while it did not look. It is said again a few times: an answer may be lost.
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
  -- Without effect, and first: a full server serves what stands behind it.
  redis.call('PEXPIRE', name, 1, 'GT')
  if #left > 0 then
    redis.call('HSET', waiters, 'm:' .. client, table.concat(left))
  else
    redis.call('HDEL', waiters, 'm:' .. client)
  end
  mail = table.concat(words, ' ')
end
if told[4] then
  -- What told it so told others of its client, and they have not heard it either.
  local readable = may_read_waiters(redis.call('HLEN', waiters), redis.call('ZCARD', queue))
  local all, words = readable and redis.call('HGETALL', waiters) or {}, {mail}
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
  -- Without a write a replica that lags would answer this. GT: no effect.
  redis.call('PEXPIRE', name, 1, 'GT')
  local grants = mail .. ' ' .. mention({}, few(256), owner)
  return {'held', now, 0, grants, issued, math.ceil((ends - now) / 1000), how == 'g' and 1 or 0}
end

local limit = size_for(of)
local queued = redis.call('ZCARD', queue)
-- A latch that was made after this waiter came is the next one: its own has opened.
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
  -- First write: INCR, unless something that was over has just been taken out. Refused by a full server.
  local token, fault = give(owner, 'h', share, lease, lease, who)
  if not token then
    return fault
  end
  return {'held', now, 0, mail, token, lease, 0}
end

-- Who stands in the way: the holder whose lease is over first. One that lives has renewed it by then; one that died
-- may be the last that is waited for. `holds` are read only while there are few: they are for people, and for when to
-- look again.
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
    -- It may have a life, at the end of which it opens and tells nobody.
    local life = redis.call('PTTL', name)
    remaining = life > 0 and life or remaining
  end
  return remaining, used > 0 and 'several' or '', '', '', ''
end

-- Nobody holds anything, but somebody waits: this script will serve the queue.
local absent = used == 0 and queued > 0

-- Whoever has a place, or had one, keeps it.
if mode == 'wait' and not score and ticket == '0' and most ~= '0' and not (absent and share <= limit)
  and crowded(tonumber(most)) then
  return {'full', now, 0, mail, standing(few(16))}
end

-- Longer than this client's promise by a minute, whatever remains of the holds.
local life = math.ceil(check_max * 1.125) + 60300
-- First write, as in the lock's take.
if absent or score then
  keep(queue, life)
end
local wants = kind .. ' ' .. number(share) .. '/' .. of
--@splice enter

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
  -- Only waiters that cannot be told are there.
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
  --@splice promise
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
-- Whoever polls has none, and does not want to know.
local seen = reach == 'p' and {err = reach} or redis.pcall('PUBSUB', 'NUMSUB', channel)
local subscribers = seen.err and -1 or seen[2]
tell_all(done)
return {
  'queued', now, more, grants, remaining, whose_kind, whose, facts, by, ticket, place, missing, subscribers,
}

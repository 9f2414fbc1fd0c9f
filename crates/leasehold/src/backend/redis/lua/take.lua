-- take: acquire, enqueue, enqueue again at the old place, or check: all in one.
--   KEYS  name fence queue waiters
--   ARGV  owner, lease (ms), fence_ttl (ms), who; and in one word, because each costs the server as much as a line, what
--         the daily path needs not: claim (ms), mode (try | wait), ticket ('0': none), check_max (ms), max_waiters
--         ('0': no limit), client, reach (c: counted | p: polls), channel
--   ->    a text: the facts of the hold, that was free and is yours for as long as you asked; or
--         held    us token remaining unclaimed
--         queued  us remaining kind owner facts who ticket place missing subscribers
--         busy    us remaining kind owner facts who          (remaining -2: walk cut off, look again)
--         full    us remaining kind owner facts who          (as many wait as allowed: not queued)
--         void    us                                         (this owner was ended before)
--         kind    us letter                                  (the name is in use by another kind: nothing written)
-- Extends nothing that stands. Replies may grow at their end.
local name, fence, queue, waiters = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local owner, lease, fence_ttl, who = ARGV[1], ARGV[2], ARGV[3], ARGV[4]
local time = redis.call('TIME')
local stamp = time[1] .. string.sub('00000' .. time[2], -6)
local now = tonumber(stamp)

-- The daily path, before anything else is even defined: nobody holds, nobody waits.
local standing = fence_ttl ~= '0' and redis.call('EXISTS', name, queue, waiters)
local free = standing == 0
if standing == 1 and redis.pcall('TYPE', waiters).ok == 'hash' then
  -- It outlives the last waiter by a minute. Only a tombstone in it, or a grant that was never claimed, means anything here.
  free = redis.call('HEXISTS', waiters, 'v:' .. owner) == 0 and redis.call('HEXISTS', waiters, 'g') == 0
end
if free then
  --@splice clocked
  if clocked then
    local facts = 't' .. stamp .. ' s' .. stamp .. ' l' .. lease
    --@splice occupy
    return facts
  end
end

local claim, mode, ticket, check_max, most, client, reach, channel =
  string.match(ARGV[5], '^(%S+) (%S+) (%S+) (%S+) (%S+) (%S+) (%S+) (.*)$')
--@splice common
--@splice hand_over
--@splice crowd

local told = redis.pcall('HMGET', waiters, 'v:' .. owner, 'w:' .. owner)
if told.err then
  return refused(waiters, 'hash', told)
end
local old_wish = told[2]
if told[1] then
  return {'void', now}
end

local remaining = redis.call('PTTL', name)
local absent = remaining == -2

local granted = absent and short_field(waiters, 'g')

local mine
if not absent then
  mine = read_holder(name)
  if has_field(name, owner) then
    -- Without a write a replica that lags would answer this. GT: no effect on any kind of key.
    redis.call('PEXPIRE', name, 1, 'GT')
    local issued = string.match(mine[2] or '', '^t(%d+)') or '0'
    local unclaimed = short_field(waiters, 'g') == owner .. ' ' .. issued and 1 or 0
    return {'held', now, issued, remaining, unclaimed}
  end
  local letter = not mine[1] and read_kind(name)
  if letter then
    return {'kind', now, letter}
  end
  if mode == 'try' then
    return {'busy', now, remaining, holder(mine[1], mine[2], mine[3])}
  end
end

local score = redis.pcall('ZSCORE', queue, owner)
if type(score) == 'table' and score.err then
  return refused(queue, 'sorted set', score)
end

if absent and redis.call('EXISTS', queue) == 0 then
  -- First write: INCR.
  --@splice issue
  if not token then
    return fault
  end
  local facts = string.format('t%.0f s%.0f l%s', token, now, lease)
  --@splice occupy
  if granted then
    redis.call('HDEL', waiters, 'g')
  end
  return {'held', now, token, lease, 0}
end

if absent then
  -- Nobody holds it, but somebody waits: for the same thing?
  local head = redis.call('ZRANGE', queue, '0', '0')[1]
  local letter = string.match(head and redis.call('HGET', waiters, 'w:' .. head) or '', '^%d+ %d+ (%a) ')
  if letter and letter ~= 'x' then
    return {'kind', now, letter}
  end
end

-- Whoever has a place, or had one, keeps it.
if mode == 'wait' and not absent and not score and ticket == '0' and most ~= '0'
  and crowded(tonumber(most)) then
  return {'full', now, remaining, holder(mine[1], mine[2], mine[3])}
end

-- Longer than this client's promise by a minute, whatever remains of the hold.
local life = math.ceil(check_max * 1.125) + 60300
-- First write: PEXPIRE where the script must be served by a full server, because it may hand over or
-- keeps an entry that is there; ZADD, which a full server refuses, where it would only grow.
if absent or score then
  keep(queue, life)
end
local wants = 'x 1'
--@splice enter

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
    --@splice issue
    if token then
      local facts = string.format('t%.0f s%.0f l%s', token, now, lease)
      --@splice occupy
      return {'held', now, token, lease, 0}
    end
    grant = {fault = fault}
  else
    remaining, kind, whose, facts, by = -2, '', '', '', ''
  end
else
  kind, whose, facts, by = holder(mine[1], mine[2], mine[3])
end

if mode == 'wait' then
  --@splice promise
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
-- Whoever polls has none, and does not want to know.
local seen = reach == 'p' and {err = reach} or redis.pcall('PUBSUB', 'NUMSUB', channel)
local subscribers = seen.err and -1 or seen[2]
tell(grant)
return {'queued', now, remaining, kind, whose, facts, by, ticket, place, missing, subscribers}

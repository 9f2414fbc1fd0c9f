-- pass: release, give back, leave the queue, or evict by force; then hand over.
--   KEYS  name fence queue waiters
--   ARGV  a, fence_ttl (ms); and, but for a plain release: client, void (ms that a tombstone lives; '0': none),
--         target, b, notice, min_hold (ms since the lock was taken that nobody may follow; '0': at once)
--         target own: a = owner; seen: a = owner, b = token, notice = its client's channel ('': not
--         one of ours); foreign: a = type, b = fingerprint
--   ->    a text, 'released': nobody waits or waited; or
--         a text, us: released, and nobody waits any more, or another client has it and was told; or
--         released us broken owner facts remaining rest
--         not      us found queued before owner facts remaining
--         kind     us letter                                  (to a foreign target: of another kind, and left alone)
-- owner, facts, remaining: the holder now, if it is another owner of the calling client; else empty.
-- rest: ms until anybody may have the lock; 0: it is free, or handed over.
-- broken: a side key of the wrong type or a denied channel, for which waiters were not served.
-- A release goes through on a full server: DEL and ZREM are allowed there, and behind them
-- everything is. It never fails because of the counter, the queue or a channel.
local name, fence, queue, waiters = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local owner, fence_ttl = ARGV[1], ARGV[2]
-- The owner's field is the hold: no other record has one of that name, and whoever ends a hold deletes it.
local ours = redis.pcall('HEXISTS', name, owner) == 1

-- The daily paths, before anything else is even defined: our own hold, that leaves neither tombstone nor rest.
local daily = ours and not ARGV[3]
local standing = daily and redis.call('EXISTS', queue, waiters)
if standing == 0 then
  -- Nobody waits or waited. First write, and the only one.
  redis.call('DEL', name)
  return 'released'
end

-- An owner begins with its client's uuid, of 36 characters.
local client = ARGV[3] or string.sub(owner, 1, 36)
local void, target = ARGV[4] or '0', ARGV[5] or 'own'
local time = redis.call('TIME')
local stamp = time[1] .. string.sub('00000' .. time[2], -6)

if standing == 1 and redis.pcall('TYPE', waiters).ok == 'hash' then
  -- Nobody waits any more. First write.
  redis.call('DEL', name)
  redis.call('HSET', waiters, 'prev', owner)
  redis.call('HDEL', waiters, 'g')
  return stamp
end

local now = tonumber(stamp)
-- '0' and not 0: to format a number for a command costs as much as a short command.
local winner = daily and redis.pcall('ZRANGE', queue, '0', '0')[1]
local whose = winner and string.sub(winner, 1, 36)
if whose then
  -- The first in the queue is nearly always fit, by the rules of judge.lua. Whatever is not as usual is left
  -- to the long way below.
  local told = redis.pcall('HMGET', waiters, 'w:' .. winner, 'c:' .. whose)
  local lease, claim = string.match(told[1] or '', '^(%d+) (%d+) x')
  local promise, channel = string.match(told[2] or '', '^(%d+) c (.*)$')
  -- As texts of 16 digits, which compare as their numbers do.
  local fit = lease and promise and #promise == #stamp and promise > stamp
  if fit and whose ~= client then
    local seen = redis.pcall('PUBSUB', 'NUMSUB', channel)
    fit = not seen.err and seen[2] > 0
  end
  if fit then
    -- First write.
    redis.call('DEL', name)
    local noted = {'prev', owner}
    --@splice give
    if issued and whose == client then
      return {'released', stamp, '', winner, facts, ttl, 0}
    elseif issued then
      local denied = type(redis.pcall('PUBLISH', channel, message)) == 'table'
      return denied and {'released', stamp, channel, '', '', 0, 0} or stamp
    end
  end
end

--@splice common
--@splice hand_over
--@splice fingerprint
local mine = read_holder(name)

local function found()
  if mine[1] and redis.call('HEXISTS', name, string.sub(mine[1], 2)) == 1 then
    return 'other'
  end
  return redis.call('EXISTS', name) == 0 and 'absent' or 'foreign'
end

-- The reply's last three fields.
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

-- How long the lock must still rest, in ms. By the server's clock alone; a step back of it does not
-- make the rest longer than the shortest hold.
local function rest_of()
  local shortest = tonumber(ARGV[8] or 0)
  if target ~= 'own' or shortest == 0 then
    return 0
  end
  local since = tonumber(string.match(mine[2] or '', ' s(%d+)')) or 0
  return math.min(shortest, math.ceil((since - now) / 1000) + shortest)
end

-- The next waiters' clients are told when to look, the caller's own by its reply. Several of them: one may leave or
-- die meanwhile, or miss its message, and then nobody would look before his own time.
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
  local letter = read_kind(name)
  if letter then
    -- All holds of another kind of this library's. A look at the lock cannot have shown them.
    return {'kind', now, letter}
  end
  hit = kind ~= 'none' and found() == 'foreign' and kind == owner and fingerprint(kind) == ARGV[6]
end

if hit then
  local rest = rest_of()
  -- First write. Whatever is wrong with the side keys, the hold ends.
  if rest > 0 then
    -- The facts keep the hash: nobody holds it, and nobody can take it.
    redis.call('HDEL', name, owner)
    redis.call('HSET', name, 'resting', 'r' .. number(now))
    redis.call('PEXPIRE', name, rest)
  elseif target == 'foreign' then
    unlink(name)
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
        -- Who was evicted released nothing, whatever its own release asks later.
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
    -- The very last command, and by pcall: the eviction has happened.
    redis.pcall('PUBLISH', ARGV[7], 'e ' .. owner .. ' ' .. ARGV[6] .. ' ' .. number(now) .. ' 0 '
      .. number(#name) .. ' ' .. name)
  end
  return {'released', now, broken, a, b, c, rest}
end

if target ~= 'own' then
  -- A write without effect: only a server that takes writes may say that it was not there.
  redis.call('PEXPIRE', name, 1, 'GT')
  return {'not', now, found(), 0, 0, '', '', 0}
end

local has_prev = redis.pcall('HEXISTS', waiters, 'prev')
if type(has_prev) == 'table' then
  return refused(waiters, 'hash', has_prev)
end
local prev = has_prev == 1 and short_field(waiters, 'prev')
-- First write: ZREM, allowed on a full server.
local queued = redis.pcall('ZREM', queue, owner)
if type(queued) == 'table' then
  return refused(queue, 'sorted set', queued)
end
-- A record whose owner has no field rests, and that owner released it.
local before = (prev == owner or mine[1] == 'o' .. owner) and 1 or 0
redis.call('HDEL', waiters, 'w:' .. owner)
bury()
local state = found()
local grant
if state == 'absent' and redis.call('EXISTS', queue) == 1 then
  blame(short_field(waiters, 'g'))
  grant = hand_over()
  tell(grant)
end
local a, b, c = for_caller(grant)
return {'not', now, state, queued, before, a, b, c}

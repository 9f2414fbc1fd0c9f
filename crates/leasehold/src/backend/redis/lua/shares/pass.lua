-- pass, for shared holds: release, give back, leave the queue, or evict by force; then serve whoever fits now.
--   KEYS  name fence queue waiters size
--   ARGV  owner, fence_ttl, client, void, target (own | seen), token (of seen), notice, -, kind
--   ->    released us more grants broken
--         not      us more grants found queued before
-- more, grants: as in take. The rest, and what a full server does: as in the lock's pass.
local name, fence, queue, waiters, sized = KEYS[1], KEYS[2], KEYS[3], KEYS[4], KEYS[5]
local owner, fence_ttl, client, void, target = ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[5]
local kind = ARGV[9]
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
--@splice common
--@splice judge
--@splice state
--@splice serve

local function bury()
  if void ~= '0' then
    redis.call('HSET', waiters, 'v:' .. owner, number(now + void * 1000))
    keep(waiters, void + 60000)
    sweep()
  end
end

local refusal = read(has_field(name, owner))
local _, share, _, issued = parse(not refusal and redis.call('HGET', name, owner) or '')
local found = refusal and 'foreign' or 'absent'

if share and (target == 'own' or issued == ARGV[6]) then
  -- First write. Whatever is wrong with the side keys, the hold ends.
  redis.call('HDEL', name, owner)
  used = used - share
  if used <= 0 then
    redis.call('DEL', name)
    used, first = 0, nil
  else
    redis.call('HSET', name, 'used', 'u' .. number(used))
  end
  local broken, done = '', {channels = {}}
  local there = redis.call('TYPE', waiters).ok
  if there ~= 'none' and there ~= 'hash' then
    broken = waiters
  else
    if there == 'hash' and target == 'own' then
      redis.call('HSET', waiters, 'prev', owner)
    end
    bury()
    there = redis.call('TYPE', queue).ok
    if there == 'zset' then
      done = serve()
    elseif there ~= 'none' then
      broken = queue
    end
  end
  local denied = tell_all(done)
  if denied ~= '' then
    broken = denied
  end
  if target == 'seen' and ARGV[7] ~= '' then
    -- The very last command, and by pcall: the eviction has happened.
    redis.pcall('PUBLISH', ARGV[7], 'e ' .. owner .. ' ' .. ARGV[6] .. ' ' .. number(now) .. ' 0 '
      .. number(#name) .. ' ' .. name)
  end
  return {'released', now, done.more and 1 or 0, grants_to(done, client), broken}
end

if target ~= 'own' then
  -- A write without effect: only a server that takes writes may say that it was not there.
  redis.call('PEXPIRE', name, 1, 'GT')
  return {'not', now, 0, '', found, 0, 0}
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
redis.call('HDEL', waiters, 'w:' .. owner)
bury()
-- It may have been the one that the others waited behind.
local done = not refusal and redis.call('EXISTS', queue) == 1 and serve() or {channels = {}}
-- The reply to the first of two requests may have been lost, and with it what it granted to this client.
local grants = mention(done, few(256))
tell_all(done)
return {'not', now, done.more and 1 or 0, grants, found, queued, prev == owner and 1 or 0}

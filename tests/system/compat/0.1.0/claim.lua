local name, waiters = KEYS[1], KEYS[2]
local owner, lease = ARGV[1], ARGV[2]
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local mine = redis.pcall('HMGET', name, owner, 'f')
if mine.err and not string.find(mine.err, 'WRONGTYPE', 1, true) then
  return mine
end
if not mine[1] then
  redis.call('PEXPIRE', name, 1, 'GT')
  local found = 'foreign'
  if mine.err then
    return {'no', now, found}
  end
  local whose = redis.call('HGET', name, 'owner')
  if whose and redis.call('HEXISTS', name, string.sub(whose, 2)) == 1 then
    found = 'other'
  elseif redis.call('EXISTS', name) == 0 then
    found = 'absent'
  end
  return {'no', now, found}
end
local ttl = lease
if ARGV[3] == 'fixed' then
  local since = tonumber(string.match(mine[2] or '', ' s(%d+)')) or now
  ttl = math.max(1, math.min(tonumber(lease), math.ceil((since - now) / 1000) + lease))
end
local remaining = ttl
if redis.call('PEXPIRE', name, ttl, 'GT') == 0 then
  remaining = redis.call('PTTL', name)
  if remaining == -1 then
    redis.call('PEXPIRE', name, ttl)
    remaining = ttl
  end
end
if ARGV[4] ~= '' then
  redis.call('HSET', name, 'who', ARGV[4])
end
redis.pcall('HDEL', waiters, 'g')
return {'yes', now, mine[2] or '', remaining}

local name, queue, owner = KEYS[1], KEYS[2], ARGV[1]
local function redisson_name(prefix, name)
  if string.find(name, '{', 1, true) then
    return prefix .. name
  end
  return prefix .. '{' .. name .. '}'
end
local function redisson_channel(name)
  return redisson_name('redisson_lock__channel:', name)
end
local function redisson_is_waiting(name, in_cluster)
  local channel = redisson_channel(name)
  return (redis.pcall('PUBSUB', 'NUMSUB', channel)[2] or 0) > 0
    or in_cluster and redis.REDIS_VERSION_NUM and (redis.pcall('PUBSUB', 'SHARDNUMSUB', channel)[2] or 0) > 0
end
if redis.pcall('HEXISTS', name, owner) ~= 1 or redis.call('EXISTS', queue) == 1
  or redisson_is_waiting(name, false) then
  return 0
end
return redis.call('DEL', name)

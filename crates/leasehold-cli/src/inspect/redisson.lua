-- Reports what Redisson keeps for a lock. Whatever the ACL denies counts as absent.
--
-- KEYS  name
-- ARGV  max_fields, max_bytes: the limits for reading a read-write lock. With 0 fields, none is read.
-- Reply waiters, followed by the mode and the other fields if the key may be a read-write lock
local name, max_fields, max_bytes = KEYS[1], tonumber(ARGV[1]), tonumber(ARGV[2])

-- Returns nil if the command fails. Checking first keeps denials out of the server's ACL log.
local function try(...)
  local known, allowed = pcall(redis.acl_check_cmd, ...)
  local reply = (known and allowed or not redis.acl_check_cmd) and redis.pcall(...)
  return (type(reply) ~= 'table' or not reply.err) and reply or nil
end

-- A client subscribes once for all its threads, but each thread that waits for a fair lock is in the queue.
local stem = string.find(name, '{', 1, true) and name or '{' .. name .. '}'
local waiters = try('LLEN', 'redisson_lock_queue:' .. stem) or 0
for _, verb in ipairs({'NUMSUB', redis.REDIS_VERSION_NUM and 'SHARDNUMSUB'}) do
  local counts = try('PUBSUB', verb, 'redisson_lock__channel:' .. stem, 'redisson_rwlock:' .. stem)
  waiters = waiters + (counts and counts[2] + counts[4] or 0)
end

local reply = {waiters}
if max_fields == 0 or try('HEXISTS', name, 'mode') ~= 1 or (try('HLEN', name) or math.huge) > max_fields
  or (try('MEMORY', 'USAGE', name, 'SAMPLES', '0') or 0) > max_bytes then
  return reply
end
local mode = try('HGET', name, 'mode')
if mode == 'read' or mode == 'write' then
  reply[2] = mode
  local all = try('HGETALL', name) or {}
  for i = 1, #all, 2 do
    if all[i] ~= 'mode' then
      reply[#reply + 1] = string.sub(all[i], 1, 80)
    end
  end
end
return reply

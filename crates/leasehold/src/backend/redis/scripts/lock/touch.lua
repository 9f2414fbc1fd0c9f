-- Gives the replicas a write to acknowledge, and leaves the key as it was.
--
-- Rust  codec::request::touch, codec::request::touch_key
-- KEYS  last, a string, a mark in a hash, or a key that does not exist. A lock's name comes before it, because a proxy
--       routes by that.
-- Replies
--   1
-- First write
--   PEXPIRE or PERSIST, which a full server accepts. It then accepts the rest of the script too.
local key = KEYS[#KEYS]
local kind = redis.call('TYPE', key).ok
if kind == 'hash' then
  local MARK_FIELD = 'leasehold:mark'
  local field_remaining = redis.pcall('HPTTL', key, 'FIELDS', '1', MARK_FIELD)[1] or -2
  if field_remaining == -2 then
    -- The key holds no mark, so this raises WRONGTYPE.
    return redis.call('GET', key)
  end
  if redis.call('PTTL', key) == -1 and redis.acl_check_cmd('PERSIST', key) then
    redis.call('PERSIST', key)
  end
  if field_remaining >= 0 then
    redis.call('HPEXPIRE', key, math.max(field_remaining, 1), 'FIELDS', '1', MARK_FIELD)
  else
    redis.call('HSET', key, MARK_FIELD, redis.call('HGET', key, MARK_FIELD))
  end
  return 1
end
-- With `lua-replicate-commands no`, Redis 6 would refuse a write after PTTL.
pcall(redis.replicate_commands)
local value = kind ~= 'none' and redis.call('GET', key)
local remaining = value and redis.call('PTTL', key) or -2
local DAY = 86400000
redis.call('PEXPIRE', key, remaining >= 0 and math.max(remaining, 1) or DAY)
if not value then
  redis.call('SET', key, '', 'PX', 1)
  redis.call('DEL', key)
elseif remaining < 0 then
  -- Removes the expiry again. The ACL need not allow PERSIST.
  redis.call('SET', key, value)
end
return 1

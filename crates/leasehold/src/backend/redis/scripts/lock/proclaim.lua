-- Stores the value of an election's leader in the record of its hold. The hold is not extended.
--
-- Rust  codec::request::proclaim, codec::reply::ownership
-- KEYS  name
-- ARGV  owner, value
-- Replies
--   yes now metadata remaining
--   no now found                    found is absent, other or foreign
-- First write
--   PEXPIRE, which a full server accepts. It has granted the hold, so it must not refuse the value.
local name, owner, value = KEYS[1], ARGV[1], ARGV[2]

--@include server_time try_has_field
local now = server_time()
local holds, failure = try_has_field(name, owner)
if not holds then
  --@include not_holder_reply
  return failure or not_holder_reply(name, now)
end

--@include require_writable
require_writable(name)
redis.call('HSET', name, 'leader', 'o' .. owner .. ' ' .. value)
return {'yes', now, redis.call('HGET', name, 'f') or '', redis.call('PTTL', name)}

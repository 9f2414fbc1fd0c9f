-- Gives the holder of an exclusive lock a token greater than one that a store has seen. Acquiring again would instead
-- send the holder to the end of the queue. A token that is already greater is returned unchanged, so repeated and
-- concurrent requests get the same one. The hold is not extended.
--
-- Rust  codec::request::Encoder::raise_token, codec::reply::ownership
-- KEYS  name, fence
-- ARGV  owner, fence_ttl (ms), least (the token that the store has seen)
-- Replies
--   yes now metadata remaining
--   no now found                    found is absent, other or foreign
-- First write
--   SET or INCR for a new token, which a full server rejects. Otherwise PEXPIRE, which it accepts.
local name, fence = KEYS[1], KEYS[2]
local owner, fence_ttl, least = ARGV[1], ARGV[2], ARGV[3]

--@include server_time try_has_field not_holder_reply require_writable issue_token_above
local now = server_time()
local holds, failure = try_has_field(name, owner)
if not holds then
  return failure or not_holder_reply(name, now)
end

local metadata = redis.call('HGET', name, 'f') or ''
local current, suffix = string.match(metadata, '^t(%d+)(.*)$')
if current and tonumber(current) > tonumber(least) then
  require_writable(name)
else
  local token, counter_failure = issue_token_above(fence, fence_ttl, now, least)
  if not token then
    return counter_failure
  end
  metadata = string.format('t%.0f%s', token, suffix or '')
  redis.call('HSET', name, 'f', metadata)
end
return {'yes', now, metadata, redis.call('PTTL', name)}

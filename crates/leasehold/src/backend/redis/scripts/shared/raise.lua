-- Gives a shared hold a token greater than one that a store has seen, like lock/raise.lua.
--
-- Rust  codec::request::Encoder::raise_token, codec::reply::ownership
-- KEYS  name, fence
-- ARGV  owner, fence_ttl (ms), least (the token that the store has seen)
-- Replies
--   yes now metadata remaining
--   no now absent
-- First write
--   PEXPIRE, which a full server accepts.
local name, fence = KEYS[1], KEYS[2]
local owner, fence_ttl, least = ARGV[1], ARGV[2], ARGV[3]

--@include server_time require_writable ms_until format_int parse_hold format_hold hold_metadata issue_token_above
local now = server_time()
local value = redis.pcall('HGET', name, owner)
local hold = type(value) == 'string' and parse_hold(value)
require_writable(name)
if not hold or hold.expires <= now then
  return {'no', now, 'absent'}
end
if tonumber(hold.token) <= tonumber(least) then
  local token, failure = issue_token_above(fence, fence_ttl, now, least)
  if not token then
    return failure
  end
  hold.token = format_int(token)
  redis.call('HSET', name, owner, format_hold(hold))
end
return {'yes', now, hold_metadata(hold), ms_until(hold.expires, now)}

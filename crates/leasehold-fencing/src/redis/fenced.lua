-- Checks a token against the mark and runs one command atomically. `RedisClaim::run` in fence.rs calls it.
--
-- KEYS[1]   the mark
-- KEYS[2..] the command's keys, declared for cluster routing and ACL checks
-- ARGV[1]   the token's sequence
-- ARGV[2]   the token's holder, in hexadecimal
-- ARGV[3]   the token's resource, percent-encoded
-- ARGV[4]   'claim' to raise the mark, or 'hold' to require that it belongs to this claim
-- ARGV[5]   the mark's TTL in milliseconds, or '0' for no expiry
-- ARGV[6]   the claim ID
-- ARGV[7..] the command and its arguments, if any
--
-- Replies:
--   {'ok', reply, claim ID}
--   {'refused', sequence, holder}  the token is stale or a duplicate
--   {'forgotten'}                  the claim was lost
--   {'other'}                      the mark belongs to another resource
--   {'broken'}                     the key does not hold a valid mark

--@include mark

local COMMAND_START = 7
local mark_key, may_claim, ttl = KEYS[1], ARGV[4] ~= 'hold', ARGV[5]
local token = {sequence = ARGV[1], holder = ARGV[2], resource = ARGV[3], claim_id = ARGV[6]}
local claim_id, rejection = check_token(mark_key, token, may_claim, ttl)
if rejection then
  return rejection
end
if not ARGV[COMMAND_START] then
  return {'ok', false, claim_id}
end
return {'ok', redis.call(unpack(ARGV, COMMAND_START)), claim_id}

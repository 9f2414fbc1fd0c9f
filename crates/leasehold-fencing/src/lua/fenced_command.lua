
-- Checks a token and runs one command, for clients other than fred. `may_claim` says whether the mark may be raised.
--
-- KEYS[1]   the mark
-- KEYS[2..] the command's keys
-- ARGV[1]   the token's string form
-- ARGV[2..] the command and its arguments, if any
--
-- Returns the command's reply. A rejection is an error reply, so that a caller cannot overlook it.
local REJECTIONS = {
  refused = 'STALE another holder has claimed the resource',
  forgotten = 'NOCLAIM the token has not claimed the resource, or the server has lost the mark',
  other = 'WRONGRESOURCE the mark belongs to another resource',
  broken = 'BADMARK the key of the mark holds a value that is not a fencing mark',
}

-- Lua rounds integers above 2^53, and the first of them rounds to 2^53.
local function has_inexact_integer(reply)
  if type(reply) ~= 'table' then
    return type(reply) == 'number' and math.abs(reply) >= 2 ^ 53
  end
  for _, value in ipairs(reply) do
    if has_inexact_integer(value) then
      return true
    end
  end
  return false
end

local too_long = refuse_if_too_long(#ARGV - 1)
if too_long then
  return too_long
end
local resource, sequence, holder = string.match(ARGV[1] or '', '^([^@%s]+)@(%d+):([0-9a-f]+)$')
if not KEYS[1] or not resource or tonumber(sequence) >= 2 ^ 53 or #sequence > 16 or #holder ~= 32 then
  return redis.error_reply('BADARGS the first key must be the mark, and the first argument a fencing token')
end
local token = {resource = resource, sequence = sequence, holder = holder, claim_id = may_claim and '' or nil}
local claim, rejection = check_token(KEYS[1], token, may_claim)
if rejection and rejection[2] == sequence then
  return redis.error_reply('DUPLICATE another holder has claimed the resource with the same sequence')
elseif rejection then
  return redis.error_reply(REJECTIONS[rejection[1]])
end
if claim.is_new then
  write_mark(KEYS[1], token, '0', claim.in_hash)
else
  keep_mark(KEYS[1], '0', claim.in_hash)
end
local reply = ARGV[2] and redis.call(unpack(ARGV, 2))
if has_inexact_integer(reply) then
  return redis.error_reply('INEXACT the command has run, but its reply has an integer of 2^53 or more in magnitude, '
    .. 'which a script cannot return exactly; do not repeat the command, and read the value as a string, as with GET')
end
return reply

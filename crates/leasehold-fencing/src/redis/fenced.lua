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
--   the error BADARGS              the command is too long

--@include mark
--@include command_size

local COMMAND_START = 7
local mark_key, may_claim, ttl = KEYS[1], ARGV[4] ~= 'hold', ARGV[5]
local token = {sequence = ARGV[1], holder = ARGV[2], resource = ARGV[3], claim_id = ARGV[6]}

local function run_command()
  return ARGV[COMMAND_START] ~= nil and redis.call(unpack(ARGV, COMMAND_START))
end

-- A later renewal would undo a command that sets the mark's expiry.
local function command_names_mark()
  for index = COMMAND_START + 1, #ARGV do
    if ARGV[index] == mark_key then
      return true
    end
  end
  return false
end

-- A later renewal would fail a call whose command has run. Redis 6 cannot check the ACL.
local function is_renewal_denied()
  return ttl ~= '0' and redis.acl_check_cmd and not redis.acl_check_cmd('PEXPIRE', mark_key, ttl)
end

-- The server checks its memory only before a script's first write, so that must be the command.
local function run_command_and_keep_mark()
  -- With `lua-replicate-commands no`, Redis 6 would refuse the renewal after a command such as HSCAN.
  pcall(redis.replicate_commands)
  -- Since Redis 7, `pcall` turns an error reply into a string. `xpcall` leaves it unchanged.
  local succeeded, result = xpcall(run_command, function(failure) return failure end)
  if not succeeded then
    pcall(keep_mark, mark_key, ttl)
    error(result, 0)
  end
  keep_mark(mark_key, ttl)
  return result
end

local too_long = refuse_if_too_long(#ARGV - COMMAND_START + 1)
if too_long then
  return too_long
end
local claim, rejection = check_token(mark_key, token, may_claim, ttl)
if rejection then
  return rejection
end
local reply
if claim.is_new then
  reply = run_command()
elseif command_names_mark() or is_renewal_denied() then
  keep_mark(mark_key, ttl)
  reply = run_command()
else
  reply = run_command_and_keep_mark()
end
return {'ok', reply, claim.id}

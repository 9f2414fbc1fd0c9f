-- Checks a token against the mark and runs one command atomically. `RedisClaim::run` in fence.rs calls it.
--
-- KEYS[1]   the mark
-- KEYS[2..] the command's keys, declared for cluster routing and ACL checks
-- ARGV[1]   the call ID
-- ARGV[2]   the token's sequence
-- ARGV[3]   the token's holder, in hexadecimal
-- ARGV[4]   the token's resource, percent-encoded
-- ARGV[5]   'claim' to raise the mark, or 'hold' to require that it belongs to this claim
-- ARGV[6]   the mark's TTL in milliseconds, '0' for no expiry, or 'default' for the default retention
-- ARGV[7]   the server's eviction policy: 'noeviction', or 'unknown' for any other
-- ARGV[8]   the claim ID
-- ARGV[9..] the command and its arguments, if any
--
-- Replies, of which each list begins with the call ID:
--   {'ok', reply, claim ID}
--   {'refused', sequence, holder}  the token is stale or a duplicate
--   {'old', sequence}              the token has no mark and is too old; a new one must exceed the sequence
--   {'forgotten'}                  the claim was lost
--   {'other'}                      the mark belongs to another resource
--   {'broken'}                     the key does not hold a valid mark
--   the error BADARGS              the command is too long
--   the error NOPERM               the ACL denies a command that a mark in a hash needs
--   the command's error            with ? for each byte that is not ASCII

--@include mark
--@include command_size

local COMMAND_START = 9
local mark_key, may_claim, ttl = KEYS[1], ARGV[5] ~= 'hold', ARGV[6]
local token = {sequence = ARGV[2], holder = ARGV[3], resource = ARGV[4], claim_id = ARGV[8]}
local has_floor, may_evict = ttl == 'default', ARGV[7] ~= 'noeviction'

-- The default retention, in milliseconds. A token without a mark is too old after MAX_AGE. A mark lasts a day longer, so
-- the clock can be set back by that much after the mark has expired.
local HOUR, DAY = 3600000, 86400000
local MAX_AGE, DEFAULT_TTL = 3456000000, '3542400000'

-- Returns the mark's default TTL, and the token's age, which is negative if the issuer's clock is ahead.
local function default_ttl()
  local time = redis.call('TIME')
  local age = time[1] * 1000 + (time[2] - token.sequence) / 1000
  -- The mark must last until its own token is too old.
  return age >= 0 and DEFAULT_TTL or string.format('%.0f', DEFAULT_TTL - age), age
end

local function call_command()
  return ARGV[COMMAND_START] ~= nil and redis.call(unpack(ARGV, COMMAND_START))
end

-- An error can quote a key or an argument. fred drops an error that is not UTF-8, and then gives each later call the
-- reply of the next one. The error is a string on Redis 6, and a table since Redis 7.
local function error_to_ascii(failure)
  if type(failure) == 'table' then
    failure.err = error_to_ascii(failure.err)
    return failure
  end
  return (string.gsub(failure, '[\128-\255]', '?'))
end

-- Returns true and the command's reply, or false and its error.
local function run_command()
  -- Since Redis 7, `pcall` turns an error reply into a string. `xpcall` keeps it an error reply with its code.
  return xpcall(call_command, error_to_ascii)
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
local function run_command_and_keep_mark(in_hash)
  -- With `lua-replicate-commands no`, Redis 6 would refuse the renewal after a command such as HSCAN.
  pcall(redis.replicate_commands)
  local succeeded, result = run_command()
  if succeeded then
    keep_mark(mark_key, ttl, in_hash)
  else
    pcall(keep_mark, mark_key, ttl, in_hash)
  end
  return succeeded, result
end

local too_long = refuse_if_too_long(#ARGV - COMMAND_START + 1)
if too_long then
  return too_long
end
local remaining
if has_floor then
  -- With `lua-replicate-commands no`, Redis 6 would refuse a write after PTTL or TIME.
  if not redis.REDIS_VERSION_NUM then
    pcall(redis.replicate_commands)
  end
  remaining = redis.call('PTTL', mark_key)
end
local claim, rejection = check_token(mark_key, token, may_claim, remaining == -2)
if rejection then
  return {ARGV[1], unpack(rejection)}
end
local in_hash = claim.in_hash
if claim.is_first and may_evict and ttl ~= '0' then
  in_hash = missing_hash_rules(mark_key) == ''
end
-- The default retention gives a string no expiry if that would expose it to eviction.
local is_permanent = may_evict and not in_hash
if has_floor and claim.is_new then
  local age
  ttl, age = default_ttl()
  if claim.is_first and age >= MAX_AGE then
    -- The floor rises with the clock, so a token just above it would be too old when it arrives.
    return {ARGV[1], 'old', string.format('%.0f', token.sequence + (age - MAX_AGE + DAY) * 1000)}
  end
  ttl = is_permanent and '0' or ttl
elseif has_floor and is_permanent then
  ttl = '0'
elseif has_floor then
  if in_hash then
    -- An expiry of the key exposes the mark to eviction, so it makes a renewal due, which removes it.
    remaining = remaining >= 0 and 0 or redis.call('HPTTL', mark_key, 'FIELDS', '1', MARK_FIELD)[1]
  end
  -- A renewal is a write that the replicas receive, so it happens at most hourly.
  ttl = remaining < MAX_AGE + DAY - HOUR and default_ttl()
end
local succeeded, result
if claim.is_new then
  write_mark(mark_key, token, ttl, in_hash)
  succeeded, result = run_command()
elseif not ttl then
  succeeded, result = run_command()
elseif command_names_mark() or (not in_hash and is_renewal_denied()) then
  keep_mark(mark_key, ttl, in_hash)
  succeeded, result = run_command()
else
  succeeded, result = run_command_and_keep_mark(in_hash)
end
if not succeeded then
  error(result, 0)
end
return {ARGV[1], 'ok', result, claim.id}

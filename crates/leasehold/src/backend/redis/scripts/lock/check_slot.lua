-- Reads the success that closed a slot, or the lock's last success.
--
-- KEYS  name, last success and, to check a slot, its key. The name always comes first, because a proxy routes by it.
-- ARGV  owner, for the check under the lock
-- Replies
--   closed now slot time owner metadata who
--   open now
--   no now found                    the slot is open, but the owner does not hold the lock
--   foreign now key                 the key holds another value
-- First write
--   With an owner, PEXPIRE, which a full server accepts and a replica rejects. Otherwise none.
local name, last_key, slot_key = KEYS[1], KEYS[2], KEYS[3]
local owner = ARGV[1]

--@include server_time require_writable has_field not_holder_reply read_success closed_reply
local now = server_time()
if owner then
  require_writable(name)
end
-- A foreign value at the key of the last success is reported before the work runs, not when it is recorded.
local value, foreign = read_success(last_key, now)
if slot_key and not foreign then
  value, foreign = read_success(slot_key, now)
end
if foreign then
  return foreign
elseif value then
  return closed_reply(value, now)
elseif owner and not has_field(name, owner) then
  return not_holder_reply(name, now)
end
return {'open', now}

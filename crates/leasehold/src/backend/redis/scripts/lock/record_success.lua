-- Closes a slot for the holder of an exclusive lock, and replaces the last success. The first record of a slot stays.
--
-- KEYS  name, last success, slot
-- ARGV  owner, who ('' if anonymous), slot ID, end of the period (us, 0 for a named slot), retention (ms),
--       least lifetime of the last success (ms)
-- Replies
--   closed now slot time owner metadata who
--   no now found                    the slot is open, but the owner does not hold the lock
--   foreign now key                 the key holds another value
-- First write
--   PEXPIRE, which a full server accepts. Work that has succeeded must not run again for lack of memory.
local name, last_key, slot_key = KEYS[1], KEYS[2], KEYS[3]
local owner, who, slot, period_end, retention, keep_last = unpack(ARGV)

--@include server_time require_writable has_field not_holder_reply short_field ms_until format_int
--@include read_success format_success closed_reply
local now, stamp = server_time()
require_writable(name)
local value, foreign = read_success(slot_key, now)
if value then
  -- A repeated request also writes, because WAIT covers only the writes of its own connection.
  redis.call('SET', slot_key, value, 'KEEPTTL')
  return closed_reply(value, now)
end
foreign = foreign or select(2, read_success(last_key, now))
if foreign then
  return foreign
elseif not has_field(name, owner) then
  return not_holder_reply(name, now)
end

value = format_success(slot, stamp, owner, short_field(name, 'f') or '', who)
local ttl = math.max(0, ms_until(tonumber(period_end), now)) + retention
redis.call('SET', slot_key, value, 'PX', format_int(ttl))
redis.call('SET', last_key, value, 'PX', format_int(math.max(ttl, tonumber(keep_last))))
return closed_reply(value, now)

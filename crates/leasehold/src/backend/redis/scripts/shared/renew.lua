-- Extends shared holds of one client, and never shortens one. An error on one key does not affect the others.
--
-- KEYS  the name of each hold and, for numbered permits unless their slot is being migrated, the size key of each
-- ARGV  as in lock/renew.lua. If the size keys are given, there is a lease for each hold, and then `numbered`.
-- Reply
--   A list with the result of extend_hold for each hold.
-- First write
--   PEXPIRE, which a full server accepts.
--@include server_time extend_hold
local now = server_time()
local owner_prefix = ARGV[1] .. ':'
local hold_count = ARGV[#ARGV] == 'numbered' and #KEYS / 2 or #KEYS
local replies, i = {}, 0
for owner_number in string.gmatch(ARGV[2], '%d+') do
  i = i + 1
  local owner, lease = owner_prefix .. owner_number, ARGV[2 + i] or ARGV[3]
  replies[i] = extend_hold(KEYS[i], KEYS[hold_count + i], owner, lease, now, false, nil)
end
return replies

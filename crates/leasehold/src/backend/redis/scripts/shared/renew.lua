-- Extends shared holds of one client, and never shortens one. An error on one key does not affect the others.
--
-- KEYS  the name of each hold
-- ARGV  as in lock/renew.lua
-- Reply
--   A list with the result of extend_hold for each hold.
-- First write
--   PEXPIRE, which a full server accepts.
--@include server_time extend_hold
local now = server_time()
local owner_prefix = ARGV[1] .. ':'
local replies, i = {}, 0
for owner_number in string.gmatch(ARGV[2], '%d+') do
  i = i + 1
  replies[i] = extend_hold(KEYS[i], owner_prefix .. owner_number, ARGV[2 + i] or ARGV[3], now, false, nil)
end
return replies

-- Extends shared holds of one client, and never shortens one. An error on one key does not affect the others.
--
-- Rust  codec::request::renew or codec::request::renew_numbered, codec::reply::renew
-- KEYS  the name of each hold and, for numbered permits unless their slot is being migrated, the size key of each
-- ARGV  as in lock/renew.lua. If the size keys are given, there is a lease for each hold, and then `numbered`.
-- Reply
--   A list with the result of extend_hold for each hold.
-- First write
--   PEXPIRE, which a full server accepts.
--@include server_time extend_hold
local now = server_time()
local client, owner_numbers, first_lease = ARGV[1], ARGV[2], ARGV[3]
local ARGS_BEFORE_LEASES = 2
local owner_prefix = client .. ':'
local hold_count = ARGV[#ARGV] == 'numbered' and #KEYS / 2 or #KEYS
local replies, i = {}, 0
for owner_number in string.gmatch(owner_numbers, '%d+') do
  i = i + 1
  local owner, lease = owner_prefix .. owner_number, ARGV[ARGS_BEFORE_LEASES + i] or first_lease
  local name, size_key = KEYS[i], KEYS[hold_count + i]
  local grown = string.match(lease, '^%+(%d+)')
  replies[i] = extend_hold(name, size_key, owner, grown or lease, now, false, nil, grown)
end
return replies

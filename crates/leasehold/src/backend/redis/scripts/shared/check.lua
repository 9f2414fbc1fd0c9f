-- Reports whether shared holds of one client still exist. Unlike a renewal it writes nothing, so it does not notify the
-- other holders that have the key tracked.
--
-- Rust  codec::request::renew, codec::reply::check_shares
-- KEYS  the name of each hold
-- ARGV  as in lock/renew.lua. The leases are ignored.
-- Reply
--   A string with a letter for each hold: y, n, or s if it exists and was asked to stop.
-- First write
--   None.
local client, owner_numbers = ARGV[1], ARGV[2]
local letters = {}
for owner_number in string.gmatch(owner_numbers, '%d+') do
  local i = #letters + 1
  local hold = redis.pcall('HGET', KEYS[i], client .. ':' .. owner_number)
  -- A request to stop is +q<reason> in the first word of a hold. See lib/shared_record.lua.
  letters[i] = type(hold) ~= 'string' and 'n' or string.find(hold, '^%S*%+q') and 's' or 'y'
end
return table.concat(letters)

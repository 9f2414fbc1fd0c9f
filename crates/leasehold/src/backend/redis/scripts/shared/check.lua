-- Reports whether shared holds of one client still exist. Unlike a renewal it writes nothing, so it does not notify the
-- other holders that have the key tracked.
--
-- KEYS  the name of each hold
-- ARGV  as in lock/renew.lua. The leases are ignored.
-- Reply
--   A string with y or n for each hold.
-- First write
--   None.
local letters = {}
for owner_number in string.gmatch(ARGV[2], '%d+') do
  local i = #letters + 1
  letters[i] = redis.pcall('HEXISTS', KEYS[i], ARGV[1] .. ':' .. owner_number) == 1 and 'y' or 'n'
end
return table.concat(letters)

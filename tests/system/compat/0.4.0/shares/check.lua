local letters = {}
for owner_number in string.gmatch(ARGV[2], '%d+') do
  local i = #letters + 1
  local hold = redis.pcall('HGET', KEYS[i], ARGV[1] .. ':' .. owner_number)
  letters[i] = type(hold) ~= 'string' and 'n' or string.find(hold, '^%S*%+q') and 's' or 'y'
end
return table.concat(letters)

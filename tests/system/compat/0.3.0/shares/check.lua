local letters = {}
for owner_number in string.gmatch(ARGV[2], '%d+') do
  local i = #letters + 1
  letters[i] = redis.pcall('HEXISTS', KEYS[i], ARGV[1] .. ':' .. owner_number) == 1 and 'y' or 'n'
end
return table.concat(letters)

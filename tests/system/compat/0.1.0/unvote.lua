if redis.pcall('HEXISTS', KEYS[1], ARGV[1]) ~= 1 or redis.call('EXISTS', KEYS[2]) == 1 then
  return 0
end
return redis.call('DEL', KEYS[1])

if redis.call('SET', KEYS[2], '', ARGV[1] == '1' and 'NX' or 'XX', 'PX', 1) then
  redis.call('DEL', KEYS[2])
end
return 1

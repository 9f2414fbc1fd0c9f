if redis.call('SET', KEYS[1], '', 'NX', 'PX', 1) then
  redis.call('DEL', KEYS[1])
  return 1
end
return 0

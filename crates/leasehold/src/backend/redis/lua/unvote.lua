-- unvote: takes back one server's part of a lock on many, where nobody waits: the short way of a pass.
--   KEYS  name queue
--   ARGV  owner
--   ->    1: it was the owner's, and is free
--         0: nothing was done, and a pass has more to say
if redis.pcall('HEXISTS', KEYS[1], ARGV[1]) ~= 1 or redis.call('EXISTS', KEYS[2]) == 1 then
  return 0
end
return redis.call('DEL', KEYS[1])

-- Shared by take and gather: writes the holder of a lock that was free. Expects name, owner, lease, facts and who
-- ('': anonymous).
if who == '' then
  redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', facts)
else
  redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', facts, 'who', who)
end
redis.call('PEXPIRE', name, lease)

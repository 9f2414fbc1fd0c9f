-- claim, for shared holds: turns a grant into a hold with its full lease. Never enqueues, never acquires.
--   KEYS  name
--   ARGV  owner, lease (ms), how (renewed | fixed: ends at grant + lease, however late it is claimed), who
--   ->    as the lock's claim
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
--@splice lengthen
local answer = lengthen(KEYS[1], ARGV[1], ARGV[2], ARGV[3] == 'fixed', ARGV[4])
if answer[1] == 'err' then
  return redis.error_reply(answer[2])
end
table.insert(answer, 2, now)
return answer

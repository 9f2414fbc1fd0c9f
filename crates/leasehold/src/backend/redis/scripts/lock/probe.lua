-- Shows whether the server would accept an acquisition, and stores nothing.
--
-- Rust  codec::request::probe
-- KEYS  name, and a side key that never exists. The name comes first, because a proxy routes by it.
-- ARGV  1 to give the replicas a write to acknowledge, otherwise 0
-- Replies
--   1
-- First write
--   SET, which a full server refuses. Its expiry applies only if the user may not delete the key.
local absent_key, writes = KEYS[2], ARGV[1] == '1'
if redis.call('SET', absent_key, '', writes and 'NX' or 'XX', 'PX', 1) then
  redis.call('DEL', absent_key)
end
return 1

-- Removes a free lock from the server's tracking table, which forgets a key only when the key is written.
--
-- Rust  codec::request::untrack
-- KEYS  name
-- ARGV  none
-- Replies
--   1  the key did not exist, and was written and deleted
--   0  the key exists, so its next change or its expiry ends the tracking
-- First write
--   SET, which a full server refuses. Its expiry applies only if the user may not delete the key.
local name = KEYS[1]
if redis.call('SET', name, '', 'NX', 'PX', 1) then
  redis.call('DEL', name)
  return 1
end
return 0

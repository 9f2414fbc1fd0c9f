-- Extends a shared grant to its full lease. It never acquires, queues or shortens a hold.
--
-- KEYS  name and, for numbered permits unless the slot is being migrated, size
-- ARGV  owner, lease (ms), renewed | fixed (the lease counts from the grant), who
-- Replies
--   yes now metadata remaining
--   no now found                    found is absent or foreign
-- First write
--   PEXPIRE, which a full server accepts.
local name = KEYS[1]
local owner, lease, fixed, who = ARGV[1], ARGV[2], ARGV[3] == 'fixed', ARGV[4]

--@include server_time extend_hold
local now = server_time()
local reply = extend_hold(name, KEYS[2], owner, lease, now, fixed, who)
if reply[1] == 'err' then
  return redis.error_reply(reply[2])
end
table.insert(reply, 2, now)
return reply

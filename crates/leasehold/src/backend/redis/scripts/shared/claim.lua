-- Extends a shared grant to its full lease. It never acquires, queues or shortens a hold.
--
-- Rust  codec::request::claim, codec::reply::ownership
-- KEYS  name and, for numbered permits unless the slot is being migrated, size
-- ARGV  owner, lease (ms), renewed | fixed (the lease counts from the grant), who
-- Replies
--   yes now metadata remaining
--   no now found                    found is absent or foreign
-- First write
--   PEXPIRE, which a full server accepts.
local name, size_key = KEYS[1], KEYS[2]
local owner, lease, fixed, who = ARGV[1], ARGV[2], ARGV[3] == 'fixed', ARGV[4]

--@include server_time extend_hold
local now = server_time()
local reply = extend_hold(name, size_key, owner, lease, now, fixed, who)
local tag, message = reply[1], reply[2]
if tag == 'err' then
  return redis.error_reply(message)
end
-- Unlike a renewal, a claim has the time after the tag.
table.insert(reply, 2, now)
return reply

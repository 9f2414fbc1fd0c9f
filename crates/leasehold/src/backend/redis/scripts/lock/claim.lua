-- Extends a grant of an exclusive lock to its full lease. It never acquires, queues or shortens a hold.
--
-- Rust  codec::request::claim, codec::reply::ownership
-- KEYS  name and, unless the slot is being migrated, waiters
-- ARGV  owner, lease (ms), renewed | fixed (the lease counts from the grant), who ('' if anonymous)
-- Replies
--   yes now metadata remaining
--   no now found                    found is absent, other or foreign
-- First write
--   PEXPIRE, which a full server accepts.
local name, waiters = KEYS[1], KEYS[2]
local owner, lease, fixed, who = ARGV[1], ARGV[2], ARGV[3] == 'fixed', ARGV[4]

--@include server_time try_has_field extend_expiry
local now = server_time()
local holds, failure = try_has_field(name, owner)
if not holds then
  --@include not_holder_reply
  return failure or not_holder_reply(name, now)
end

local metadata = redis.call('HGET', name, 'f') or ''
local ttl = lease
if fixed then
  --@include fixed_lease_left parse_since
  ttl = fixed_lease_left(lease, parse_since(metadata) or now, now)
end
local remaining = extend_expiry(name, ttl)
-- A claim always writes, because WAIT covers only the writes of its own connection.
if who ~= '' then
  redis.call('HSET', name, 'who', who)
else
  redis.call('HSET', name, owner, '1')
end
-- No grant is unclaimed now. A waiters key of the wrong type must not fail the claim.
if waiters then
  redis.pcall('HDEL', waiters, 'g')
end
return {'yes', now, metadata, remaining}

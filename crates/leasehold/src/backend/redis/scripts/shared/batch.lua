-- Runs many uncontended acquisitions and plain releases of semaphores and read-write locks in one call.
--
-- KEYS  name, fence, queue, waiters and size of each acquisition and then of each release; in a cluster, a key that
--       never exists
-- ARGV  the first four of lock/batch.lua, then kind, share, capacity, lease (ms) and who of each acquisition
-- Reply and first write
--   As in lock/batch.lua.
local fence_ttl, acquisitions, owner_prefix = ARGV[1], tonumber(ARGV[2]), ARGV[3] .. ':'

--@include server_time acquire_if_unused release_if_alone
local now, stamp = server_time()
local reply, count = {stamp}, 0
for owner_number in string.gmatch(ARGV[4], '%d+') do
  local owner, offset = owner_prefix .. owner_number, 5 * count
  local done
  if count < acquisitions then
    local kind, share, capacity, lease, who = unpack(ARGV, offset + 5, offset + 9)
    done = acquire_if_unused(KEYS, offset, kind, owner, share, capacity, lease, who, fence_ttl, now, stamp)
  else
    done = release_if_alone(KEYS, offset, owner, now)
  end
  count = count + 1
  reply[count + 1] = done and 'y' or 'n'
end
return table.concat(reply)

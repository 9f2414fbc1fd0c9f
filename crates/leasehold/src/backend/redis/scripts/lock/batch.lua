-- Runs many uncontended acquisitions and plain releases of exclusive locks in one call.
--
-- KEYS  name, queue and waiters of each acquisition; queue and waiters of each release;
--       fence of each acquisition; name of each release
-- ARGV  fence_ttl (ms, not 0), the number of acquisitions, the owner of each acquisition and of each release,
--       then lease (ms) and who, either once for all acquisitions or once for each
-- Reply
--   A string: now, followed by a letter for each acquisition and each release.
--     y  done. The token of an acquisition is now.
--     n  not done, because of contention or an error. The client sends this operation again on its own.
-- First write
--   INCR, which a full server rejects. Acquisitions run first, because the server accepts any write after a DEL.
local fence_ttl, acquisitions = ARGV[1], tonumber(ARGV[2])
local releases = (#KEYS - 4 * acquisitions) / 3
-- The index of the key before the first fence, and of the argument before the first lease.
local fences_offset, leases_offset = 3 * acquisitions + 2 * releases, 2 + acquisitions + releases

--@include server_time try_clock_token format_metadata write_holder
local now, stamp = server_time()
-- Usually none of these keys exists, and one command shows that for all operations.
local all_absent = redis.call('EXISTS', unpack(KEYS, 1, fences_offset)) == 0
local reply, acquired = {stamp}, {}

local same_options = #ARGV == leases_offset + 2
local lease, who, metadata
for i = 1, acquisitions do
  local name, owner = KEYS[3 * i - 2], ARGV[2 + i]
  local done = not acquired[name] and (all_absent or redis.call('EXISTS', name, KEYS[3 * i - 1], KEYS[3 * i]) == 0)
    and try_clock_token(KEYS[fences_offset + i], fence_ttl, now, stamp)
  if done then
    if not (same_options and metadata) then
      local index = leases_offset + (same_options and 1 or 2 * i - 1)
      lease, who = ARGV[index], ARGV[index + 1] ~= '' and ARGV[index + 1]
      metadata = format_metadata(stamp, stamp, lease)
    end
    write_holder(name, owner, metadata, who, lease)
    acquired[name] = true
  end
  reply[i + 1] = done and 'y' or 'n'
end

--@include redisson_channel
local channels, released = {}, {}
for i = 1, releases do
  channels[i] = redisson_channel(KEYS[fences_offset + acquisitions + i])
end
-- The release script wakes Redisson's waiters. A denied command leaves the counts nil.
local subscribers = releases > 0 and redis.pcall('PUBSUB', 'NUMSUB', unpack(channels))
for i = 1, releases do
  local name, owner = KEYS[fences_offset + acquisitions + i], ARGV[2 + acquisitions + i]
  local waiters_index = 3 * acquisitions + 2 * i
  local done = (subscribers[2 * i] or 0) == 0 and redis.pcall('HEXISTS', name, owner) == 1
    and (all_absent or redis.call('EXISTS', KEYS[waiters_index - 1], KEYS[waiters_index]) == 0)
  if done then
    released[#released + 1] = name
  end
  reply[acquisitions + i + 1] = done and 'y' or 'n'
end
if #released > 0 then
  redis.call('DEL', unpack(released))
end
return table.concat(reply)

-- Runs many uncontended acquisitions and plain releases of exclusive locks in one call.
--
-- KEYS  name, queue and waiters of each acquisition; waiters of each release;
--       fence of each acquisition; name of each release; in a cluster, a key that never exists
--       A release needs no queue key, because no waiter can be served without its entry in the waiters hash.
-- ARGV  fence_ttl (ms, not 0), the number of acquisitions, client,
--       the number of each acquisition's and each release's owner, separated by spaces,
--       then lease (ms) and who, either once for all acquisitions or once for each
-- Reply
--   A string: now, followed by a letter for each acquisition and each release.
--     y  done. The token of an acquisition is now.
--     n  not done, because of contention or an error. The client sends this operation again on its own.
-- First write
--   INCR, which a full server rejects. Acquisitions run first, because the server accepts any write after a DEL.
local keys, fence_ttl, acquisitions = KEYS, ARGV[1], tonumber(ARGV[2])
local releases, in_cluster = math.floor(#keys / 2) - 2 * acquisitions, #keys % 2 == 1
local owner_prefix, next_number = ARGV[3] .. ':', string.gmatch(ARGV[4], '%d+')
-- The index of the key before the first fence, and before the first release's name.
local fences_offset, names_offset = 3 * acquisitions + releases, 4 * acquisitions + releases

--@include server_time try_clock_token format_metadata write_holder
local now, stamp = server_time()
-- Usually none of these keys exists, and one command shows that for all operations.
local all_absent = redis.call('EXISTS', unpack(keys, 1, fences_offset)) == 0
local reply, acquired = {stamp}, {}

local same_options = #ARGV == 6
local lease, who, metadata
for i = 1, acquisitions do
  local name, owner = keys[3 * i - 2], owner_prefix .. next_number()
  local done = not acquired[name] and (all_absent or redis.call('EXISTS', name, keys[3 * i - 1], keys[3 * i]) == 0)
    and try_clock_token(keys[fences_offset + i], fence_ttl, now, stamp)
  if done then
    if not (same_options and metadata) then
      local index = same_options and 5 or 3 + 2 * i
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
  channels[i] = redisson_channel(keys[names_offset + i])
end
-- The release script wakes Redisson's waiters. A denied command leaves the counts nil.
local subscribers = releases > 0 and redis.pcall('PUBSUB', 'NUMSUB', unpack(channels))
local shard_subscribers = subscribers and in_cluster and redis.REDIS_VERSION_NUM
  and redis.pcall('PUBSUB', 'SHARDNUMSUB', unpack(channels)) or {}
for i = 1, releases do
  local name, owner = keys[names_offset + i], owner_prefix .. next_number()
  local done = (subscribers[2 * i] or 0) + (shard_subscribers[2 * i] or 0) == 0
    and redis.pcall('HEXISTS', name, owner) == 1
    and (all_absent or redis.call('EXISTS', keys[3 * acquisitions + i]) == 0)
  if done then
    released[#released + 1] = name
  end
  reply[acquisitions + i + 1] = done and 'y' or 'n'
end
if #released > 0 then
  redis.call('DEL', unpack(released))
end
return table.concat(reply)

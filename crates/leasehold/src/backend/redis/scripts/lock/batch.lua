-- Runs many uncontended acquisitions and plain releases of exclusive locks in one call.
--
-- Rust  codec::request::Encoder::lock_batch, codec::reply::batch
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
--   INCR, which a full server rejects. Acquisitions run first, because the server accepts any write after an HDEL.
local keys = KEYS
local fence_ttl, acquisitions, client, owner_numbers = ARGV[1], tonumber(ARGV[2]), ARGV[3], ARGV[4]
local owner_prefix, next_number = client .. ':', string.gmatch(owner_numbers, '%d+')

local KEYS_PER_ACQUISITION, KEYS_PER_RELEASE = 4, 2
-- The first section of KEYS has a group of name, queue and waiters for each acquisition.
local KEYS_PER_GROUP = 3
-- The options are lease and who.
local ARGS_BEFORE_OPTIONS, OPTION_COUNT = 4, 2

local other_keys = #keys - KEYS_PER_ACQUISITION * acquisitions
local releases = math.floor(other_keys / KEYS_PER_RELEASE)
local in_cluster = other_keys > KEYS_PER_RELEASE * releases
-- The number of keys before each later section: the releases' waiters, the fences, and the releases' names.
local waiters_offset = KEYS_PER_GROUP * acquisitions
local fences_offset = waiters_offset + releases
local names_offset = fences_offset + acquisitions

--@include server_time try_clock_token format_metadata write_holder
local now, stamp = server_time()
-- Usually none of these keys exists, and one command shows that for all operations.
local all_absent = redis.call('EXISTS', unpack(keys, 1, fences_offset)) == 0
local reply, acquired = {stamp}, {}

local same_options = #ARGV == ARGS_BEFORE_OPTIONS + OPTION_COUNT
local lease, who, metadata
for i = 1, acquisitions do
  local group = KEYS_PER_GROUP * (i - 1)
  local name, queue, waiters = keys[group + 1], keys[group + 2], keys[group + 3]
  local owner = owner_prefix .. next_number()
  local done = not acquired[name] and (all_absent or redis.call('EXISTS', name, queue, waiters) == 0)
    and try_clock_token(keys[fences_offset + i], fence_ttl, now, stamp)
  if done then
    if not (same_options and metadata) then
      local options = ARGS_BEFORE_OPTIONS + (same_options and 0 or OPTION_COUNT * (i - 1))
      lease, who = ARGV[options + 1], ARGV[options + 2]
      who = who ~= '' and who
      metadata = format_metadata(stamp, stamp, lease)
    end
    write_holder(name, owner, metadata, who, lease)
    acquired[name] = true
  end
  reply[i + 1] = done and 'y' or 'n'
end

--@include redisson_channel delete_lock_fields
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
  -- Both replies have each channel followed by its count.
  local redisson_waiters = (subscribers[2 * i] or 0) + (shard_subscribers[2 * i] or 0)
  local done = redisson_waiters == 0
    and redis.pcall('HEXISTS', name, owner) == 1
    and (all_absent or redis.call('EXISTS', keys[waiters_offset + i]) == 0)
  if done then
    delete_lock_fields(name, owner)
    released[#released + 1] = name
  end
  reply[acquisitions + i + 1] = done and 'y' or 'n'
end
if #released > 0 and redis.call('EXISTS', unpack(released)) > 0 then
  --@include defer_release
  -- Some records have foreign fields.
  local operation = 0
  for number in string.gmatch(owner_numbers, '%d+') do
    operation = operation + 1
    local name = operation > acquisitions and keys[names_offset + operation - acquisitions]
    if name and reply[operation + 1] == 'y' and redis.call('EXISTS', name) == 1 then
      defer_release(name, owner_prefix .. number)
      reply[operation + 1] = 'n'
    end
  end
end
return table.concat(reply)

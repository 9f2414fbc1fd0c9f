local keys, fence_ttl, acquisitions = KEYS, ARGV[1], tonumber(ARGV[2])
local releases = (#keys - 4 * acquisitions) / 2
local owner_prefix, next_number = ARGV[3] .. ':', string.gmatch(ARGV[4], '%d+')
local fences_offset, names_offset = 3 * acquisitions + releases, 4 * acquisitions + releases
local function server_time()
  local time = redis.call('TIME')
  local stamp = time[1] .. string.sub('00000' .. time[2], -6)
  return tonumber(stamp), stamp
end
local function try_clock_token(fence, fence_ttl, now, stamp)
  local count = redis.pcall('INCR', fence)
  if type(count) ~= 'number' then
    return false
  elseif count > 0 and count <= now then
    if fence_ttl == '-1' then
      redis.call('SET', fence, stamp)
    else
      redis.call('SET', fence, stamp, 'PX', fence_ttl)
    end
    return true
  end
  local function format_int(value)
    return string.format('%.0f', value)
  end
  local previous = format_int(count - 1)
  if math.abs(count) >= 2 ^ 53 then
    local text = redis.call('GET', fence)
    local high, low = tonumber(string.sub(text, 1, -10)), string.sub(text, -9) + (count < 0 and 1 or -1)
    local carry = (low < 0 or low == 1e9) and 1 or 0
    previous = format_int(high - carry) .. string.sub(format_int(low + 2e9), -9)
  end
  redis.call('SET', fence, previous, 'KEEPTTL')
  return false
end
local function format_metadata(token_str, since, lease)
  return 't' .. token_str .. ' s' .. since .. ' l' .. lease
end
local function write_holder(name, owner, metadata, who, ttl)
  if who then
    redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', metadata, 'mode', 'leasehold', 'who', who)
  else
    redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', metadata, 'mode', 'leasehold')
  end
  if ttl then
    redis.call('PEXPIRE', name, ttl)
  end
end
local now, stamp = server_time()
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
local function redisson_name(prefix, name)
  if string.find(name, '{', 1, true) then
    return prefix .. name
  end
  return prefix .. '{' .. name .. '}'
end
local function redisson_channel(name)
  return redisson_name('redisson_lock__channel:', name)
end
local channels, released = {}, {}
for i = 1, releases do
  channels[i] = redisson_channel(keys[names_offset + i])
end
local subscribers = releases > 0 and redis.pcall('PUBSUB', 'NUMSUB', unpack(channels))
for i = 1, releases do
  local name, owner = keys[names_offset + i], owner_prefix .. next_number()
  local done = (subscribers[2 * i] or 0) == 0 and redis.pcall('HEXISTS', name, owner) == 1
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

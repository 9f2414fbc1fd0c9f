-- The fast paths of a semaphore or read-write lock that has one holder at a time, no waiters hash and no stored size.
-- Each changes nothing unless it applies. `keys` has name, fence, queue, waiters and size, after the index `offset`.

-- Makes `owner` the first holder, as add_hold would, with the time `stamp` as its token. `share` and `capacity` are
-- strings. Returns the hold's metadata, or nil. Its first write is INCR.
local function acquire_if_unused(keys, offset, kind, owner, share, capacity, lease, who, fence_ttl, now, stamp)
  local name, fence, queue, waiters, size = unpack(keys, offset + 1, offset + 5)
  if tonumber(share) > tonumber(capacity) or redis.call('EXISTS', name, queue, waiters, size) > 0
    or not try_clock_token(fence, fence_ttl, now, stamp)
  then
    return nil
  end
  local expiry = 'e' .. format_int(now + lease * 1000)
  local metadata = format_metadata(stamp, stamp, lease)
  redis.call('HSET', name, 'kind', 'leasehold:' .. kind, 'mode', 'leasehold', 'used', 'u' .. share, 'first', expiry,
    owner, 'h' .. share .. ' ' .. expiry .. ' ' .. metadata .. ' ' .. who)
  if kind == 's' then
    redis.call('HSET', name, 'size', 'n' .. capacity)
  end
  redis.call('PEXPIRE', name, lease)
  return metadata
end

-- Deletes the record if `owner` has its only hold, and that has not expired. Returns whether it did.
local function release_if_alone(keys, offset, owner, now)
  local name, _, queue, waiters, size = unpack(keys, offset + 1, offset + 5)
  local field = redis.call('EXISTS', queue, waiters, size) == 0 and redis.pcall('HGET', name, owner)
  if type(field) ~= 'string' then
    return false
  end
  local share, expires = string.match(field, '^%a(%d+)%S* e(%d+) ')
  local is_alone = share and tonumber(expires) > now and redis.call('HGET', name, 'used') == 'u' .. share
  return is_alone and redis.call('DEL', name) == 1
end

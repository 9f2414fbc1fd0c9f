-- The fast paths of a semaphore or read-write lock that has no queue. `keys` has name, fence, queue, waiters and size,
-- after the index `offset`. A `request` is {owner, kind, share, capacity, lease, who, fence_ttl}, all strings.

-- Makes the caller the holder of a name that has no keys, as add_hold would. Returns false if `stamp` cannot be its
-- token. Its first write is INCR.
local function add_first_hold(name, fence, request, now, stamp)
  if not try_clock_token(fence, request.fence_ttl, now, stamp) then
    return false
  end
  local expiry = 'e' .. format_int(now + request.lease * 1000)
  local hold = 'h' .. request.share .. ' ' .. expiry .. ' ' .. format_metadata(stamp, stamp, request.lease)
  redis.call('HSET', name, 'kind', 'leasehold:' .. request.kind, 'mode', 'leasehold', 'used', 'u' .. request.share,
    'first', expiry, request.owner, hold .. ' ' .. request.who)
  if request.kind == 's' then
    redis.call('HSET', name, 'size', 'n' .. request.capacity)
  end
  redis.call('PEXPIRE', name, request.lease)
  return true
end

-- Adds the caller's hold to a name without a queue, if its share is free. `record` is the second result of an earlier
-- call for this name and kind, or nil. Returns the token as a string and the record, or nil.
local function add_further_hold(keys, offset, request, record, now, stamp)
  local name, fence, queue, waiters, size = unpack(keys, offset + 1, offset + 5)
  local ctx = new_context({name, fence, queue, waiters, size}, request.kind, client_of(request.owner),
    request.fence_ttl, now, stamp)
  -- The general path answers a request that is late or repeated, and reports a key of the wrong type.
  local is_new = redis.pcall('HEXISTS', ctx.waiters, 'v:' .. request.owner) == 0
    and redis.pcall('HEXISTS', ctx.name, request.owner) == 0
  if not is_new then
    return nil
  end
  local wrong_kind
  if not record then
    record, wrong_kind = load_record(ctx, false)
  end
  local share = tonumber(request.share)
  if wrong_kind or record.used + share > effective_capacity(ctx, record, request.capacity) then
    return nil
  end
  local token = add_hold(ctx, record, request.owner, 'h', share, request.lease, request.lease, request.who)
  return token and format_int(token), record
end

-- Makes the caller a holder if its share is free and no waiter is queued. Returns the token as a string, or nil.
-- `records` caches, by kind and name, the records to which this script has added a hold. Its first write is INCR, unless
-- it first purges expired holds.
local function acquire_if_room(keys, offset, request, records, now, stamp)
  local name, fence, queue, waiters, size = unpack(keys, offset + 1, offset + 5)
  local record = records[request.kind][name]
  if not record and redis.call('EXISTS', name, queue, waiters, size) == 0 then
    local fits = tonumber(request.share) <= tonumber(request.capacity)
    return fits and add_first_hold(name, fence, request, now, stamp) and stamp or nil
  elseif not record and redis.call('EXISTS', queue) == 1 then
    return nil
  end
  --@include add_further_hold
  local token_str, updated = add_further_hold(keys, offset, request, record, now, stamp)
  records[request.kind][name] = token_str and updated or record
  return token_str
end

-- Removes the `share` of `owner` from a record that has other holds. Returns false and changes nothing if one of those
-- may have expired, because only the general path purges them.
local function shrink_record(name, owner, share, used_field, now)
  local rest = (tonumber(string.sub(used_field, #'u' + 1)) or 0) - share
  local first_expiry = tonumber(string.sub(redis.call('HGET', name, 'first') or '', #'e' + 1)) or 0
  if rest <= 0 or first_expiry <= now then
    return false
  end
  redis.call('HDEL', name, owner)
  redis.call('HSET', name, 'used', 'u' .. format_int(rest))
  return true
end

-- Ends the unexpired hold of `owner` if no waiter is queued. Returns whether it did, and changes nothing otherwise. Its
-- first write is DEL or HDEL.
local function release_if_no_queue(keys, offset, owner, now)
  local name, _, queue, waiters = unpack(keys, offset + 1, offset + 4)
  local side_keys = redis.call('EXISTS', queue, waiters)
  -- The waiters hash outlives the last waiter by a minute.
  local has_only_waiters_hash = side_keys == 1 and redis.call('TYPE', waiters).ok == 'hash'
  local field = (side_keys == 0 or has_only_waiters_hash) and redis.pcall('HGET', name, owner)
  -- The start of the format of parse_hold: <state><share><change><extras> e<expires>
  local share, expires = string.match(type(field) == 'string' and field or '', '^%a(%d+)%S* e(%d+) ')
  if not share or tonumber(expires) <= now then
    return false
  end
  local totals = redis.call('HMGET', name, 'used', 'kind')
  local used, kind = totals[1] or '', totals[2]
  if used == 'u' .. share then
    -- The fields are kind, mode, used, first, the owner, and a semaphore's size. The general path keeps any others.
    if redis.call('HLEN', name) ~= (kind == 'leasehold:s' and 6 or 5) then
      return false
    end
    redis.call('DEL', name)
  elseif not shrink_record(name, owner, share, used, now) then
    return false
  end
  if has_only_waiters_hash then
    redis.call('HSET', waiters, 'prev', owner)
  end
  return true
end

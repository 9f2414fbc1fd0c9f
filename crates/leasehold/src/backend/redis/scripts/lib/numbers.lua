-- Numbered permits. Only the record decides who has a number: its field #<number> is o<owner>. The size key is a sorted
-- set that finds the number which has been free longest. Its members are, in order:
--   <number>  scored by its value: a free number that a client with a smaller size has skipped
--   next      scored by the lowest number that has never been used
--   <number>  scored by the time (us) at which it became free, or at which its hold expires
-- The set may be lost or outdated, so each number that it suggests is checked against the record.

-- The set outlasts the last hold by this many milliseconds, so that occasional holds also take the numbers in turn.
local function order_retention()
  return 86400000
end

-- Returns the number of a hold as a string, or nil if it has none.
local function number_of(permit)
  return string.match(permit.extras, '^%+n(%d+)')
end

-- Records when a number is or was free, and extends the set's life if `ttl` is given. A missing set is rebuilt by the
-- next search, and a key of another type must not fail a renewal or a release.
local function schedule_number(order, number, free_at, ttl)
  if type(redis.pcall('ZADD', order, 'XX', format_int(free_at), number)) == 'number' and ttl then
    redis.call('PEXPIRE', order, format_int(ttl + order_retention()))
  end
end

-- Removes an expired hold of a numbered permit, and updates `record`.
local function expire_numbered_hold(ctx, record, owner, hold)
  record.used = record.used - 1
  redis.call('HDEL', ctx.name, owner, '#' .. number_of(hold))
  if record.used > 0 then
    redis.call('HSET', ctx.name, 'used', 'u' .. format_int(record.used))
  else
    record.is_foreign = delete_shared_record(ctx.name, ctx.kind)
    record.used, record.first = 0, nil
  end
  if hold.state == 'g' and redis.call('TYPE', ctx.waiters).ok == 'hash' then
    expire_grant(ctx, owner)
  end
end

-- Returns when the hold of `number` expires, or nil if the number is free.
local function number_held_until(ctx, record, number)
  local field = record.used > 0 and redis.call('HGET', ctx.name, '#' .. number)
  local owner = field and string.sub(field, #'o' + 1)
  local hold = owner and parse_hold(redis.call('HGET', ctx.name, owner))
  if hold and hold.expires <= ctx.now then
    expire_numbered_hold(ctx, record, owner, hold)
    return nil
  end
  return hold and hold.expires or nil
end

-- Returns {number, score} for the first member of the set that a client with `capacity` numbers has to consider. The
-- second result is an error reply if the key holds another value.
local function first_in_order(ctx, capacity)
  local order = ctx.size
  local entries = redis.pcall('ZRANGE', order, '0', '1', 'WITHSCORES')
  local head = entries[1]
  if entries.err then
    return nil, key_error(order, 'sorted set', entries)
  elseif #entries == 0 then
    entries = {'next', '0'}
  elseif head ~= 'next' then
    local rank = redis.call('ZRANK', order, 'next')
    if not rank then
      return nil, redis.error_reply('WRONGTYPE ' .. order .. ' is not a list of numbered permits')
    elseif tonumber(head) < capacity then
      return {number = head, score = 0}, nil
    end
    entries = redis.call('ZRANGE', order, rank, rank + 1, 'WITHSCORES')
  end
  -- `entries` has `next` and the member after it, each followed by its score.
  local _, first_new_number, number, score = unpack(entries)
  if tonumber(first_new_number) >= capacity then
    return {number = number, score = tonumber(score)}, nil
  end
  redis.call('ZADD', order, first_new_number + 1, 'next')
  redis.call('ZADD', order, first_new_number, first_new_number)
  extend_expiry(order, order_retention())
  return {number = first_new_number, score = 0}, nil
end

-- Returns how many numbers the set lists after `next`.
local function count_scheduled(order)
  return redis.call('ZCARD', order) - redis.call('ZRANK', order, 'next') - 1
end

-- Like find_number, but without the set, and therefore returns the lowest free number.
local function find_lowest_number(ctx, record, capacity)
  for index = 0, capacity - 1 do
    local held_until = number_held_until(ctx, record, format_int(index))
    if not held_until then
      return format_int(index)
    end
    record.next_free = math.min(record.next_free or held_until, held_until)
  end
  return nil
end

-- Returns the free number below `capacity` that has been free longest, or nil and possibly an error reply. If none is
-- free, sets `record.next_free` to the next expiry.
--
-- The loop repeats only to pass over a number that is out of this client's range, or to repair the set.
local function find_number(ctx, record, capacity)
  local rebuilt = false
  while true do
    local entry, failure = first_in_order(ctx, capacity)
    if not entry then
      --@include short_string find_lowest_number
      if string.find(short_string(ctx.size) or '', '^%d+$') then
        -- A semaphore of this name was resized, and keeps its size in the set's key.
        return find_lowest_number(ctx, record, capacity), nil
      end
      return nil, failure
    end
    local number, score = entry.number, entry.score
    local in_range = tonumber(number) < capacity
    local held_until = number_held_until(ctx, record, number)
    if not held_until and in_range then
      return number, nil
    elseif held_until ~= score then
      redis.call('ZADD', ctx.size, held_until and format_int(held_until) or number, number)
    elseif not rebuilt and record.used < math.max(capacity, count_scheduled(ctx.size)) then
      -- The set lists holds that the record has lost.
      rebuilt = true
      unlink(ctx.size)
    else
      record.next_free = held_until
      return nil, nil
    end
  end
end

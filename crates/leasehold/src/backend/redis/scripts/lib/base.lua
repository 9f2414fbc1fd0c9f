-- Numbers, time, errors and key expiry.
--
-- PEXPIRE has the option GT since Redis 7.0, which is also the first version to define redis.REDIS_VERSION_NUM.

-- Formats an integer. Lua's own conversion drops digits from 10^14, which would corrupt tokens and timestamps.
local function format_int(value)
  return string.format('%.0f', value)
end

-- Returns the server's clock in microseconds, as a number and as a string. The string is cheaper to build here than
-- with format_int.
local function server_time()
  local time = redis.call('TIME')
  local seconds, micros = time[1], time[2]
  local MICROS_DIGITS = 6
  local stamp = seconds .. string.sub('00000' .. micros, -MICROS_DIGITS)
  return tonumber(stamp), stamp
end

-- Bundles the values that stay the same throughout a script. Library functions take the result as `ctx`.
--   keys    name, fence, queue, waiters and, for a shared kind, size
--   kind    x (exclusive lock), r (read-write lock), s (semaphore), n (numbered permits), l (latch) or b (barrier)
--   client  the UUID of the calling client
local function new_context(keys, kind, client, fence_ttl, now, stamp)
  return {
    name = keys[1], fence = keys[2], queue = keys[3], waiters = keys[4], size = keys[5],
    kind = kind, client = client, fence_ttl = fence_ttl, now = now, stamp = stamp,
  }
end

-- Returns the milliseconds from `now` to `timestamp`, rounded up.
local function ms_until(timestamp, now)
  return math.ceil((timestamp - now) / 1000)
end

-- Returns the milliseconds left of a `duration` that began at `since`. The result never exceeds `duration`, even if the
-- clock was set back.
local function time_left(duration, since, now)
  return math.min(tonumber(duration), ms_until(since, now) + duration)
end

-- Returns what is left of a fixed lease that began at `since`. The result is at least 1, because 0 deletes a key.
local function fixed_lease_left(lease, since, now)
  return math.max(1, time_left(lease, since, now))
end

local function is_wrong_type(failure)
  return string.find(failure.err, 'WRONGTYPE', 1, true) ~= nil
end

-- Returns the error reply for a command that failed on `key`. A type error is reworded to name the key.
local function key_error(key, expected_type, failure)
  if is_wrong_type(failure) then
    return redis.error_reply('WRONGTYPE ' .. key .. ' is not a ' .. expected_type)
  end
  return failure
end

-- Runs a write that has no effect on any key. `call` is redis.call (the default) or redis.pcall. It has two uses:
--   * A replica rejects it, so a reply about ownership never comes from stale data.
--   * A server at maxmemory accepts it, and then accepts every later write of the same script.
local function require_writable(key, call)
  call = call or redis.call
  if redis.REDIS_VERSION_NUM then
    return call('PEXPIRE', key, 1, 'GT')
  end
  -- No hash has this field. A type error also shows that the server accepts writes, because it checks the type last.
  local command = {'HDEL', key, 'leasehold:no such field'}
  local reply = redis.pcall(unpack(command))
  if type(reply) == 'table' and not string.find(reply.err, 'WRONGTYPE', 1, true) then
    return call(unpack(command))
  end
  return 0
end

-- Does what `PEXPIRE key ttl GT` does, on any server: returns 1 if the key now expires later, and 0 otherwise. It
-- counts as a write in both cases. `call` is redis.call or redis.pcall.
local function expire_later(key, ttl, call)
  if redis.REDIS_VERSION_NUM then
    return call('PEXPIRE', key, ttl, 'GT')
  end
  local remaining = call('PTTL', key)
  if type(remaining) == 'table' then
    return remaining
  elseif remaining >= 0 and remaining < tonumber(ttl) then
    return call('PEXPIRE', key, ttl)
  end
  --@include require_writable
  return require_writable(key, call)
end

-- Sets an expiry on a key that has none, which expire_later does not do. Returns the key's remaining time.
local function restore_expiry(key, ttl)
  local remaining = redis.call('PTTL', key)
  if remaining ~= -1 then
    return remaining
  end
  redis.call('PEXPIRE', key, ttl)
  return ttl
end

-- Makes a key expire in `ttl` ms, unless it already expires later. Returns the key's remaining time.
local function extend_expiry(key, ttl)
  if expire_later(key, ttl, redis.call) == 1 then
    return ttl
  end
  return restore_expiry(key, ttl)
end

-- Runs `command key member...` in chunks, because `unpack` is limited by the size of Lua's stack.
local function call_in_chunks(command, key, members)
  for i = 1, #members, 1000 do
    redis.call(command, key, unpack(members, i, math.min(i + 999, #members)))
  end
end

-- Sharing an exclusive lock with Redisson. Its waiters subscribe to a channel of the lock, and try to acquire when they
-- receive '0'. This library never subscribes there, so the subscribers are exactly the waiting Redisson clients.

-- Derives the name of one of Redisson's keys or channels.
local function redisson_name(prefix, name)
  if string.find(name, '{', 1, true) then
    return prefix .. name
  end
  return prefix .. '{' .. name .. '}'
end

local function redisson_channel(name)
  return redisson_name('redisson_lock__channel:', name)
end

-- Returns whether a Redisson client on this server waits for the lock. In a cluster it uses a shard channel, unless it
-- or the server is too old. A denied command counts as no waiter.
local function redisson_is_waiting(name, in_cluster)
  local channel = redisson_channel(name)
  -- Each reply is {channel, count}.
  return (redis.pcall('PUBSUB', 'NUMSUB', channel)[2] or 0) > 0
    or in_cluster and redis.REDIS_VERSION_NUM and (redis.pcall('PUBSUB', 'SHARDNUMSUB', channel)[2] or 0) > 0
end

-- Wakes the subscribers of one of Redisson's channels. Returns false if the ACL denies it.
local function wake_redisson(channel, in_cluster)
  local published = type(redis.pcall('PUBLISH', channel, '0')) == 'number'
  return in_cluster and redis.REDIS_VERSION_NUM and type(redis.pcall('SPUBLISH', channel, '0')) == 'number' or published
end

-- Returns whether the deadline of an RFairLock's waiter has passed. Redisson 4.9 keeps an earlier one in a second key,
-- which takes precedence. A deadline that is missing or that the ACL hides has not passed.
local function is_fair_waiter_dead(name, waiter, now)
  local deadline = tonumber(optional_call('ZSCORE', redisson_name('redisson_lock_alive:', name), waiter) or '')
    or tonumber(optional_call('ZSCORE', redisson_name('redisson_lock_timeout:', name), waiter) or '')
  return deadline ~= nil and deadline * 1000 <= now
end

-- Wakes the waiters of an RFairLock, each on its own channel, up to the first whose deadline has not passed. That one
-- removes the dead ones from the queue. Returns whether there was a waiter.
local function wake_fair_waiter(name, in_cluster, now)
  -- By default, one Redisson client has at most 250 fair waiters.
  local MAX_WAITERS = 256
  local queue, woken = redisson_name('redisson_lock_queue:', name), false
  for index = 0, MAX_WAITERS - 1 do
    local waiter = redis.pcall('LINDEX', queue, index)
    -- The deadlines are from Java's clocks, so a waiter that seems dead is woken too.
    if type(waiter) ~= 'string' or not wake_redisson(redisson_channel(name) .. ':' .. waiter, in_cluster) then
      break
    end
    woken = true
    if not is_fair_waiter_dead(name, waiter, now) then
      break
    end
  end
  return woken
end

-- Redisson's waiters are not in the queue and would never find the lock free, so a release that wakes them yields: it
-- leaves the lock free for this many milliseconds. The waiters hash records that in two fields:
--   g  y<start, us>. The field usually names an unclaimed grant, so it keeps every client off the fast path.
--   y  when the last yield began, until a waiter sees that another library has taken the lock
local function yield_time()
  return 50
end

-- Starts a yield, unless one went unused in the last second. Returns its length in ms, or 0.
local function start_yield(ctx)
  local last = tonumber(short_field(ctx.waiters, 'y') or '')
  if last and last <= ctx.now and ctx.now < last + 1000000 then
    return 0
  end
  redis.call('HSET', ctx.waiters, 'g', 'y' .. ctx.stamp, 'y', ctx.stamp)
  extend_expiry(ctx.waiters, 1000)
  return yield_time()
end

-- Returns the milliseconds left of a yield, or nil if there is none. `grant` is the field g, or false.
local function yield_left(grant, now)
  local start = tonumber(string.match(grant or '', '^y(%d+)$') or '')
  local left = start and start <= now and time_left(yield_time(), start, now) or 0
  return left > 0 and left or nil
end

-- Counts Redisson's waiters. A client subscribes once for all its threads, but each thread that waits for a fair lock
-- is in a list. Whatever the ACL denies counts as absent.
local function count_redisson_waiters(name)
  local fair = optional_call('LLEN', redisson_name('redisson_lock_queue:', name))
  local total = type(fair) == 'number' and fair or 0
  for _, verb in ipairs({'NUMSUB', redis.REDIS_VERSION_NUM and 'SHARDNUMSUB'}) do
    local command = {'PUBSUB', verb, redisson_channel(name), redisson_name('redisson_rwlock:', name)}
    -- On Redis 6, optional_call cannot return a list.
    local counts = (redis.acl_check_cmd and optional_call or redis.pcall)(unpack(command)) or {}
    local lock_subscribers, rw_lock_subscribers = counts[2], counts[4]
    total = total + (lock_subscribers or 0) + (rw_lock_subscribers or 0)
  end
  return total
end

-- If a foreign value may be one of Redisson's read-write locks, returns its mode and its fields and values, which
-- are left out if the client has to read them in pages. Otherwise, or for a hash of more than 2,048 fields or 256 KiB,
-- returns '' and an empty list.
local function redisson_rw_lock(name, key_type)
  local mode = key_type == 'hash' and short_field(name, 'mode')
  if mode ~= 'read' and mode ~= 'write' or redis.call('HLEN', name) > 2048 or hash_exceeds(name, 262144) then
    return '', {}
  end
  return mode, is_small_record(name) and redis.call('HGETALL', name) or {}
end

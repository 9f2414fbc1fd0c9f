-- Changes a hold's share, a semaphore's size or a latch's count, and then serves the waiters that fit. Each change
-- takes effect once, even if a copy of the request arrives late: a hold stores the number of its last change, and the
-- other operations use a new owner and leave a tombstone for it.
--
-- Rust  codec::request::Encoder::change, codec::reply::change
-- KEYS  name, fence, queue, waiters, size
-- ARGV  client, fence_ttl (ms), owner, operation, amount, capacity, latch_ttl (ms, 0: none), kind, change number
--       The operation is one of:
--         share  sets the owner's share to `amount` of `capacity`. Only this operation has a change number.
--         size   sets the size for all clients to `amount`. With '', each client uses its own capacity again.
--         set    closes an open latch with the count `amount`
--         down   counts a latch down by `amount`. A latch without a record is open.
-- Replies
--   yes now more grants value       value is the hold's remaining ms (share), 0 (size) or the latch's count
--   busy now more grants value      the share does not fit, or the latch is already closed
--   no now more grants absent       the owner has no hold
--   kind now letter                 another kind or a foreign value uses the name
--   See shared/acquire.lua for more and grants.
-- First write
--   PEXPIRE for share and for set on a closed latch, and UNLINK to remove a size, which a full server accepts.
--   Otherwise SET or HSET, which it rejects. A purge of expired holds comes before any of these.
local name, queue, waiters, size_key = KEYS[1], KEYS[3], KEYS[4], KEYS[5]
local client, fence_ttl, owner, operation, amount, capacity, latch_ttl, kind, change_number = unpack(ARGV)

--@include server_time new_context require_writable ms_until format_int unlink read_tombstone write_tombstone
--@include load_record parse_hold format_hold effective_capacity holds_if_few
--@include serve_queue new_outcome list_caller_grants publish_grants
local now, stamp = server_time()
local ctx = new_context(KEYS, kind, client, fence_ttl, now, stamp)
local record, wrong_kind = load_record(ctx, false)
if wrong_kind then
  return wrong_kind
end
local tombstone, failure = read_tombstone(waiters, owner)
if failure then
  return failure
end

-- Serves the queue and returns the `yes` reply. If the request `is_repeated`, its first reply may have carried grants.
local function accept(value, is_repeated)
  local outcome = redis.call('EXISTS', queue) == 1 and serve_queue(ctx, record, nil) or new_outcome()
  local grants = list_caller_grants(ctx, outcome, holds_if_few(ctx, record, is_repeated), nil)
  publish_grants(ctx, outcome)
  return {'yes', now, outcome.more and 1 or 0, grants, value}
end

local function reject(value)
  local more, grants = 0, ''
  return {'busy', now, more, grants, value}
end

-- Stores the reply for a copy of this request.
local function remember(reply)
  write_tombstone(ctx, owner, 60000, reply)
end

local function change_share()
  local hold = parse_hold(redis.call('HGET', name, owner))
  require_writable(name)
  if not hold then
    local more, grants = 0, ''
    return {'no', now, more, grants, 'absent'}
  end
  local remaining = ms_until(hold.expires, now)
  local last_change = tonumber(string.match(hold.change, '^/(%d+)') or 0)
  if tonumber(change_number) == last_change and hold.share == amount then
    return accept(remaining, true)
  elseif tonumber(change_number) <= last_change then
    -- A later change has overtaken this one, or this one was already rejected.
    return reject(remaining)
  end
  -- A share can always shrink, even if a resize has left the total over the capacity.
  local used = record.used - hold.share + amount
  local fits = tonumber(amount) <= tonumber(hold.share) or used <= effective_capacity(ctx, record, capacity)
  if fits then
    record.used, hold.state, hold.share = used, 'h', amount
  end
  hold.change = '/' .. change_number
  redis.call('HSET', name, 'used', 'u' .. format_int(record.used), owner, format_hold(hold))
  return fits and accept(remaining) or reject(remaining)
end

local function change_size()
  if tombstone then
    return accept(0, true)
  elseif amount == '' then
    unlink(size_key)
    record.size = false
  else
    local key_type = redis.call('TYPE', size_key).ok
    if key_type ~= 'none' and key_type ~= 'string' then
      -- SET would free a foreign collection element by element.
      unlink(size_key)
    end
    redis.call('SET', size_key, amount)
    record.size = tonumber(amount)
  end
  remember('yes')
  return accept(0)
end

local function change_latch()
  local was_closed = record.used > 0
  if tombstone then
    return string.find(tombstone, '^busy') and reject(record.used) or accept(record.used, true)
  elseif operation == 'set' and was_closed then
    -- Lets a full server accept the tombstone.
    require_writable(name)
    remember('busy')
    return reject(record.used)
  end
  -- The tombstone comes first, so that a full server rejects the request before the count changes.
  remember('yes')
  record.used = operation == 'set' and tonumber(amount) or math.max(0, record.used - amount)
  if record.used == 0 then
    if was_closed then
      --@include delete_shared_record mark_opened
      delete_shared_record(name, kind)
      -- A ticket is ahead of the clock if that has been stepped back.
      local last_ticket = redis.call('ZRANGE', queue, '-1', '-1', 'WITHSCORES')[2]
      mark_opened(ctx, record, math.max(now, tonumber(last_ticket or 0)))
    end
    return accept(0)
  end
  redis.call('HSET', name, 'kind', 'leasehold:' .. kind, 'mode', 'leasehold', 'used', 'u' .. format_int(record.used))
  if not was_closed then
    record.born = now
    redis.call('HSET', name, 'born', 'b' .. stamp)
  end
  if latch_ttl ~= '0' then
    redis.call('PEXPIRE', name, latch_ttl)
  end
  return accept(record.used)
end

if operation == 'share' then
  return change_share()
elseif operation == 'size' then
  return change_size()
end
return change_latch()

-- The queue, which is a sorted set of owners scored by ticket, and the steps that both acquire scripts have in common.

-- Parses the arguments that lock/acquire.lua describes. Only the shared kinds have `share` and `capacity`, as strings.
-- codec::request::Encoder::acquire writes them.
local function parse_acquire(args)
  local owner, lease, _, who, options, kind_or_free, share, capacity = unpack(args)
  local claim, action, ticket, check_max, max_waiters, client, mode, channel =
    string.match(options, '^(%S+) (%S+) (%S+) (%S+) (%S+) (%S+) (%S+) (.*)$')
  return {
    owner = owner, lease = lease, who = who, claim = claim, waits = action == 'wait',
    ticket = ticket ~= '0' and ticket, check_max = check_max, max_waiters = tonumber(max_waiters), client = client,
    mode = mode, channel = channel, until_free = kind_or_free == 'free', share = share, capacity = capacity,
    -- A minute beyond the latest liveness deadline that this request can set. It is formatted once for all its uses.
    side_key_ttl = format_int(math.ceil(check_max * 1.125) + 60300),
  }
end

-- Returns the owner's ticket in the queue or false, or nil and an error reply.
local function read_ticket(ctx, owner)
  local ticket = redis.pcall('ZSCORE', ctx.queue, owner)
  if type(ticket) == 'table' and ticket.err then
    --@include key_error
    return nil, key_error(ctx.queue, 'sorted set', ticket)
  end
  return ticket, nil
end

-- Returns the kind of the first waiter if it differs from the caller's. While nothing is held, that waiter determines
-- which kind may use the name. `call` is redis.call, or redis.pcall to ignore side keys of the wrong type.
local function conflicting_waiter_kind(ctx, call)
  local owner = call('ZRANGE', ctx.queue, '0', '0')[1]
  local entry = owner and call('HGET', ctx.waiters, 'w:' .. owner)
  local _, _, kind = parse_waiter(type(entry) == 'string' and entry)
  return kind ~= ctx.kind and kind
end

-- Returns the fields of the waiters hash that hold the entries of `owners`.
local function waiter_fields(owners)
  local fields = {}
  for i = 1, #owners do
    fields[i] = 'w:' .. owners[i]
  end
  return fields
end

-- Returns the next owners from rank `from`, and their entries. The first two pages have one owner each, which is
-- nearly always enough. Later pages double in size, up to 64.
local function read_queue_page(ctx, from)
  local size = math.max(1, math.min(from, 64))
  local owners = redis.call('ZRANGE', ctx.queue, from, from + size - 1)
  return owners, #owners > 0 and redis.call('HMGET', ctx.waiters, unpack(waiter_fields(owners))) or {}
end

local function remove_waiters(ctx, owners)
  call_in_chunks('ZREM', ctx.queue, owners)
  call_in_chunks('HDEL', ctx.waiters, waiter_fields(owners))
end

-- Returns how many of `owners` cannot be served, and those among them whose clients are gone.
local function count_unservable(ctx, owners)
  local cache, clients = classify_owners(ctx, owners)
  local count, gone = 0, {}
  for i = 1, #owners do
    local status = cache.status[clients[i]]
    if status == 'gone' then
      gone[#gone + 1] = owners[i]
    end
    if status == 'gone' or status == 'unreachable' then
      count = count + 1
    end
  end
  return count, gone
end

-- Returns 32 of the first `length` waiters, in four evenly spaced runs. `length` must be at least 32. Runs also find
-- the waiters of a client that takes turns with others, which single waiters at regular intervals could all miss.
local function sample_queue(ctx, length)
  local sample = {}
  for run = 0, 3 do
    local from = math.floor(run * (length - 8) / 3)
    for _, owner in ipairs(redis.call('ZRANGE', ctx.queue, from, from + 7)) do
      sample[#sample + 1] = owner
    end
  end
  return sample
end

-- Returns whether the request's max_waiters keeps it out of the queue, and the waiters whose clients are gone. The
-- limit does not apply to a waiter that has or had a ticket. Among the first 512 waiters, those that cannot be served
-- do not count. Rejections are frequent under overload, so a long queue is only read if a sample has such a waiter.
-- This function writes nothing, so that a full server still rejects a new waiter.
local function queue_is_full(ctx, request, queued_ticket)
  if not request.waits or queued_ticket or request.ticket or request.max_waiters == 0 then
    return false, nil
  end
  local waiting = redis.call('ZCARD', ctx.queue)
  if waiting < request.max_waiters then
    return false, nil
  end
  --@include count_unservable sample_queue
  local considered = math.min(waiting, 512)
  if considered > 32 and count_unservable(ctx, sample_queue(ctx, considered)) == 0 then
    return true, nil
  end
  local unservable, gone = count_unservable(ctx, redis.call('ZRANGE', ctx.queue, 0, considered - 1))
  return waiting - unservable >= request.max_waiters, gone
end

-- Adds the caller to the queue or refreshes its entry. A request that does not wait is not added. Returns the ticket.
--   stored      {ticket, entry}: what the server has for this owner. Each is false if it is missing.
--   will_serve  whether nothing is held, so that this script goes on to serve the queue
--   gone        nil, or waiters to remove after the first write
--   min_ticket  nil, or the lowest value for a new ticket
--
-- If the script may hand over or the caller is already queued, the first write is PEXPIRE, which a full server accepts.
-- Otherwise it is ZADD, which a full server rejects.
local function enqueue(ctx, request, stored, will_serve, gone, min_ticket)
  local extend_first = will_serve or stored.ticket
  if extend_first then
    extend_expiry(ctx.queue, request.side_key_ttl)
  end
  if not request.waits then
    return nil
  end
  local ticket = request.ticket or stored.ticket
  if ctx.kind == 'b' and ticket and not stored.ticket then
    -- This waiter was removed. With its old ticket, it would pass with a departing party that has not counted it.
    --@include short_field
    ticket = not short_field(ctx.waiters, 'party') and ticket
  end
  if not ticket then
    local last_ticket = redis.call('ZRANGE', ctx.queue, '-1', '-1', 'WITHSCORES')[2]
    local least = math.max((tonumber(last_ticket) or 0) + 1, min_ticket or 0)
    ticket = least > ctx.now and format_int(least) or ctx.stamp
  end
  -- A barrier waiter may have been moved behind a departing party, and stays there. Any other waiter returns to its
  -- ticket, in case a late request queued it again with a new one.
  local moved_back = ctx.kind == 'b' and stored.ticket and tonumber(stored.ticket) > tonumber(ticket)
  if ticket ~= stored.ticket and not moved_back then
    redis.call('ZADD', ctx.queue, ticket, request.owner)
    if not extend_first then
      extend_expiry(ctx.queue, request.side_key_ttl)
    end
  end
  local entry = format_waiter(ctx, request)
  if entry ~= stored.entry then
    redis.call('HSET', ctx.waiters, 'w:' .. request.owner, entry)
  end
  if will_serve then
    -- The script may return before write_liveness sets the expiry.
    extend_expiry(ctx.waiters, request.side_key_ttl)
  end
  if gone then
    --@include remove_waiters
    remove_waiters(ctx, gone)
  end
  return ticket
end

-- The fast path of enqueue and write_liveness for an exclusive lock. Adds the caller with the current time as its
-- ticket, and returns its rank. Returns nil and changes nothing if that would not append it. `is_first` says that
-- neither side key exists. The first write is ZADD, which a full server rejects.
local function append_waiter(ctx, request, remaining, is_first)
  local last = is_first and {} or redis.pcall('ZRANGE', ctx.queue, '-1', '-1', 'WITHSCORES')
  local last_ticket = tonumber(last[2]) or 0
  if last.err or last_ticket >= ctx.now or redis.call('ZADD', ctx.queue, 'NX', ctx.stamp, request.owner) == 0 then
    return nil
  end
  redis.call('HSET', ctx.waiters, 'w:' .. request.owner, format_waiter(ctx, request),
    'c:' .. ctx.client, format_liveness(ctx, request, remaining))
  if is_first then
    redis.call('PEXPIRE', ctx.queue, request.side_key_ttl)
    redis.call('PEXPIRE', ctx.waiters, request.side_key_ttl)
    return 0
  end
  --@include extend_expiry sweep_waiters
  extend_expiry(ctx.queue, request.side_key_ttl)
  extend_expiry(ctx.waiters, request.side_key_ttl)
  sweep_waiters(ctx)
  return redis.call('ZRANK', ctx.queue, request.owner)
end

-- Returns the number of subscribers of the caller's channel, or -1 if it polls or the number is unknown.
local function own_subscribers(request)
  return request.mode == 'p' and -1 or count_subscribers(request.channel)
end

-- Returns the last three fields of a `queued` reply: rank, missing and subscribers.
local function queue_status(ctx, request, stored)
  local rank = redis.call('ZRANK', ctx.queue, request.owner) or 0
  local missing = request.ticket and not stored.ticket
  return rank, missing and 1 or 0, own_subscribers(request)
end

-- Returns the number of waiters, or nil and an error reply. A key of another type counts as an empty queue.
local function queue_length(queue)
  local length = redis.pcall('ZCARD', queue)
  if type(length) ~= 'table' then
    return length, nil
  elseif is_wrong_type(length) then
    return 0, nil
  end
  return nil, length
end

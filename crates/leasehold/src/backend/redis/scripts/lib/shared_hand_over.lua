-- Hand-over for the shared kinds, which serves waiters in queue order while their shares fit. These functions write, so
-- they run after the script's first write.

-- Returns the outcome of a hand-over that has served no waiter yet.
--   served     the waiters that were served, each with its `ttl` and, unless its share is 0, its `token`
--   channels   the channel of each client that gets a message
--   blocked    whether the next waiter's share does not fit
--   truncated  whether the scan stopped before the end of the queue because it reached its limit
--   more       whether another script may be able to serve more waiters
--   failure    the error reply if no token or number could be issued. `failed` is the waiter that needed it.
local function new_outcome(channels)
  return {served = {}, channels = channels or {}, blocked = false, truncated = false, more = false}
end

-- Returns {owner, client, lease, claim, share, capacity}, or false if the entry is missing or for another kind.
local function parse_shared_waiter(ctx, owner, entry)
  local lease, claim, kind, share, capacity, client = parse_waiter(entry)
  return kind == ctx.kind and capacity ~= '' and {
    owner = owner, client = client, lease = tonumber(lease), claim = tonumber(claim), share = tonumber(share),
    capacity = tonumber(capacity),
  }
end

-- Like parse_shared_waiter, but reads the entry. A waiters key of the wrong type has no entries.
local function read_shared_waiter(ctx, owner)
  local entry = redis.pcall('HGET', ctx.waiters, 'w:' .. owner)
  return type(entry) == 'string' and parse_shared_waiter(ctx, owner, entry)
end

local function ticket_of(ctx, waiter)
  return tonumber(redis.call('ZSCORE', ctx.queue, waiter.owner))
end

-- Serves `waiter` if its share fits. Returns whether the hand-over may continue with the next waiter.
local function offer_share(ctx, record, outcome, waiter)
  local capacity = effective_capacity(ctx, record, waiter.capacity)
  if record.size and record.used >= record.size then
    -- The semaphore is paused or full. Its size applies to all waiters, so the rest of the queue need not be read.
    outcome.blocked = true
    return false
  elseif waiter.share > capacity then
    -- This waiter needs a resize. It stays queued and does not block the others.
    return true
  end
  local fits, failure = has_room(ctx, record, waiter.share, capacity)
  if ctx.kind == 'l' then
    --@include has_latch_opened
    fits = has_latch_opened(ctx, record, ticket_of(ctx, waiter))
  end
  if failure then
    outcome.failure, outcome.failed = failure, waiter
    return false
  elseif not fits then
    outcome.blocked = true
    return false
  elseif #outcome.served == 64 then
    outcome.more = true
    return false
  end
  waiter.ttl = math.min(waiter.claim, waiter.lease)
  -- A waiter at a latch or barrier has the share 0.
  local takes_hold = waiter.share > 0
  if takes_hold then
    waiter.token, outcome.failure =
      add_hold(ctx, record, waiter.owner, 'g', waiter.share, format_int(waiter.lease), waiter.ttl, '')
    if not waiter.token then
      outcome.failed = waiter
      return false
    end
  end
  outcome.served[#outcome.served + 1] = waiter
  return true
end

-- Scans the queue and offers a share to each live waiter, except at a barrier. `party` is the last ticket of a barrier
-- party that is still departing, or false. Returns three lists:
--   arrived  the waiters that count at a barrier
--   late     the waiters whose clients missed their deadline
--   gone     the owners to remove from the queue
local function scan_shared_queue(ctx, record, outcome, cache, party)
  local is_barrier = ctx.kind == 'b'
  local arrived, late, gone = {}, {}, {}
  local from, without_entry, scanning = 0, 0, true
  while scanning do
    local owners, entries = read_queue_page(ctx, from)
    if #owners == 0 then
      break
    end
    local page, clients = {}, {}
    for i = 1, #owners do
      page[i] = parse_shared_waiter(ctx, owners[i], entries[i])
      clients[i] = page[i] and page[i].client
      if not entries[i] then
        without_entry = without_entry + 1
      end
    end
    if is_barrier and from == 0 and page[1] and redis.call('ZCARD', ctx.queue) < page[1].capacity and not party then
      -- There are too few waiters even if all of them are live.
      break
    end
    classify_clients(ctx, cache, clients)
    for i = 1, #owners do
      local waiter = page[i]
      local status = not waiter and 'gone' or cache.status[waiter.client]
      if not status then
        outcome.truncated, scanning = true, false
      elseif status == 'gone' then
        gone[#gone + 1] = owners[i]
      elseif is_barrier then
        -- A waiter that is not live may have crashed, so it counts only if its party is already departing.
        local list = (status == 'live' or ticket_of(ctx, waiter) <= tonumber(party or 0)) and arrived or late
        list[#list + 1] = waiter
      elseif status == 'live' then
        scanning = offer_share(ctx, record, outcome, waiter)
      elseif status == 'late' then
        late[#late + 1] = waiter
      end
      if not scanning then
        break
      end
    end
    from = from + #owners
    if party and arrived[65] and ticket_of(ctx, arrived[65]) <= tonumber(party) then
      -- The departing party has more waiters left than this script can serve.
      break
    elseif scanning and not is_barrier and from >= 4096 then
      outcome.truncated, scanning = redis.call('ZCARD', ctx.queue) > from, false
    elseif scanning and without_entry >= 4096 then
      -- A barrier scans all its own waiters, but these members are foreign. The next script continues.
      outcome.more, scanning = true, false
    end
  end
  return arrived, late, gone
end

-- Serves each complete party among the `arrived` waiters. A large party takes several scripts, so its last ticket is
-- stored, and waiters that arrive in between belong to the next party.
local function open_barrier(ctx, record, outcome, party, arrived, late)
  local last_ticket = tonumber(party or 0)
  for i, waiter in ipairs(arrived) do
    if ticket_of(ctx, waiter) > last_ticket then
      local last = arrived[i + waiter.capacity - 1]
      if not last then
        break
      end
      last_ticket = ticket_of(ctx, last)
    end
    if not offer_share(ctx, record, outcome, waiter) then
      break
    end
  end
  if outcome.more then
    redis.call('HSET', ctx.waiters, 'party', format_int(last_ticket))
    -- Waiters that were not counted move to the next party.
    for i, waiter in ipairs(late) do
      if ticket_of(ctx, waiter) < last_ticket + i then
        redis.call('ZADD', ctx.queue, format_int(last_ticket + i), waiter.owner)
      end
    end
  elseif party then
    redis.call('HDEL', ctx.waiters, 'party')
  end
end

-- Returns whether the holds of a semaphore or read-write lock leave nothing free, for a caller that assumes `capacity`
-- and for the first waiter. That is usual under overload, and saves a scan of the queue.
local function is_exhausted(ctx, record, capacity)
  if (ctx.kind ~= 's' and ctx.kind ~= 'r') or record.used < effective_capacity(ctx, record, capacity) then
    return false
  elseif ctx.kind == 'r' or record.size then
    return true
  end
  -- Each client of this semaphore has its own size.
  local owner = redis.call('ZRANGE', ctx.queue, '0', '0')[1]
  local head = owner and read_shared_waiter(ctx, owner)
  return not owner or (head and record.used >= head.capacity)
end

-- Serves up to 64 waiters and returns the outcome. It stops at the first share that does not fit, so that small
-- requests cannot starve a large one. `caller` is the calling owner if it is queued, and gets an offer if a truncated
-- scan serves no other waiter. The script must end with publish_grants.
local function serve_queue(ctx, record, caller)
  local is_barrier = ctx.kind == 'b'
  local cache = new_client_cache(ctx, is_barrier and math.huge or 512)
  local outcome = new_outcome(cache.channels)
  local party = is_barrier and short_field(ctx.waiters, 'party')
  cache.no_party = not party
  local arrived, late, gone = scan_shared_queue(ctx, record, outcome, cache, party)
  if #arrived > 0 then
    --@include open_barrier
    open_barrier(ctx, record, outcome, party, arrived, late)
  end
  -- Late waiters get what no live waiter needs.
  if not (is_barrier or outcome.blocked or outcome.more or outcome.failure) then
    for _, waiter in ipairs(late) do
      if not offer_share(ctx, record, outcome, waiter) then
        break
      end
    end
  end
  if outcome.truncated and #outcome.served == 0 and caller then
    local waiter = read_shared_waiter(ctx, caller)
    if waiter then
      offer_share(ctx, record, outcome, waiter)
    end
  end
  for _, waiter in ipairs(outcome.served) do
    gone[#gone + 1] = waiter.owner
  end
  -- If no waiter leaves the queue, another script would only repeat this scan.
  outcome.more = outcome.more or (outcome.truncated and #gone > 0)
  store_grants(ctx, outcome)
  remove_waiters(ctx, gone)
  -- If a grant expires unclaimed, the next script must find it, or it would serve another waiter of the same client.
  local queue_ttl = outcome.served[1] and outcome.served[1].token and redis.call('PTTL', ctx.queue) or 0
  if queue_ttl > 0 then
    extend_expiry(ctx.name, queue_ttl)
  end
  return outcome
end

-- Returns whether a `waiter` that has left the queue would have to wait if it returned after the hand-over `outcome`.
local function is_blocked(ctx, record, outcome, waiter)
  -- A barrier would have served the waiter if its party were complete. A share that fits may be reserved for the queue.
  if ctx.kind == 'b' or outcome.blocked then
    return true
  end
  local fits, failure = has_room(ctx, record, waiter.share, effective_capacity(ctx, record, waiter.capacity))
  return not fits and not failure
end

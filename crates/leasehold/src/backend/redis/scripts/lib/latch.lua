-- Tells a latch that has opened from one that the server has lost. Neither has a record, so the waiters hash has:
--   opened  the highest ticket whose latch has opened
--   joined  <born> <ticket>: the latest latch at which a waiter has queued, and the highest ticket of its waiters

-- Returns the field `opened` as a number, or 0, and caches it in `record`.
local function opened_ticket(ctx, record)
  record.opened = record.opened or tonumber(short_field(ctx.waiters, 'opened') or '') or 0
  return record.opened
end

-- Lets the waiters up to `ticket` pass. The caller sets the expiry of the waiters hash.
local function mark_opened(ctx, record, ticket)
  record.opened = math.max(opened_ticket(ctx, record), ticket)
  redis.call('HSET', ctx.waiters, 'opened', format_int(record.opened))
end

-- Returns whether the latch at which `ticket` was issued no longer has a record.
local function has_latch_ended(record, ticket)
  return record.used == 0 or ticket < record.born
end

local function has_latch_opened(ctx, record, ticket)
  return has_latch_ended(record, ticket) and ticket <= opened_ticket(ctx, record)
end

-- Returns the two numbers in the field `joined`, or zeros.
local function read_joined(ctx)
  local born, ticket = string.match(short_field(ctx.waiters, 'joined') or '', '^(%d+) (%d+)$')
  return tonumber(born or 0), tonumber(ticket or 0)
end

local function mark_joined(ctx, record, ticket)
  local born, highest = read_joined(ctx)
  if born ~= record.born or highest < ticket then
    redis.call('HSET', ctx.waiters, 'joined', format_int(record.born) .. ' ' .. format_int(ticket))
  end
end

-- Returns a ticket up to which the waiters may pass, if the caller's latch has opened without setting `opened`.
local function find_unmarked_opening(ctx, request, stored, ticket)
  -- The client has computed `opens_at` from TIME and PTTL, which may have read the clock at different moments.
  local TOLERANCE = 100000
  if request.opens_at and request.opens_at <= ctx.now + TOLERANCE then
    return math.max(ticket, request.opens_at)
  end
  -- An older client sets no mark, but it removes the waiters that it serves. `joined` shows that the caller's entry was
  -- not simply lost with the hash.
  local born, highest = read_joined(ctx)
  return not stored.entry and born <= ticket and ticket <= highest and ticket
end

-- Returns what has become of the latch that the caller waits for: 'closed', 'opened' or 'vanished'. If the latch has
-- opened, the waiters before the caller may pass too.
local function latch_state(ctx, request, record, stored)
  local ticket = tonumber(request.ticket or stored.ticket or '')
  if not ticket then
    return record.used > 0 and 'closed' or 'opened'
  elseif not has_latch_ended(record, ticket) then
    return 'closed'
  elseif has_latch_opened(ctx, record, ticket) then
    return 'opened'
  end
  local highest = find_unmarked_opening(ctx, request, stored, ticket)
  if highest and redis.call('EXISTS', ctx.queue) == 1 then
    require_writable(ctx.name)
    mark_opened(ctx, record, highest)
    extend_expiry(ctx.waiters, request.side_key_ttl)
  end
  return highest and 'opened' or 'vanished'
end

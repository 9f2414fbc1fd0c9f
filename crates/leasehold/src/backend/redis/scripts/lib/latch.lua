-- Tells a latch that has opened from one that the server has lost. Neither has a record, so the field `opened` of the
-- waiters hash has the highest ticket whose latch has opened.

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
  -- A latch that reaches its time limit expires without setting `opened`. The client has computed `opens_at` from TIME
  -- and PTTL, which may have read the clock at different moments.
  local TOLERANCE = 100000
  if not request.opens_at or request.opens_at > ctx.now + TOLERANCE then
    return 'vanished'
  end
  if redis.call('EXISTS', ctx.queue) == 1 then
    require_writable(ctx.name)
    mark_opened(ctx, record, math.max(ticket, request.opens_at))
    extend_expiry(ctx.waiters, request.side_key_ttl)
  end
  return 'opened'
end

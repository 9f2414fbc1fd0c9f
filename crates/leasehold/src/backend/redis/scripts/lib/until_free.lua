-- Waiters that only wait until an exclusive lock is free. They have the share 0. A hand-over lets them pass, and
-- continues with the next waiter. In the two cases that hand_over describes, it grants the lock to such a waiter
-- instead, and the client then releases it.
--
-- The field `passed` of the waiters hash has the highest ticket that has passed. A client that polls or has missed the
-- message finds it at its next recheck.

local function waits_until_free(entry)
  local _, _, kind, share = parse_waiter(entry)
  return kind == 'x' and share == '0'
end

-- Returns the highest ticket that has passed, or 0.
local function read_passed_ticket(waiters)
  return tonumber(short_field(waiters, 'passed') or '') or 0
end

-- Returns the reply for a caller that has found the lock free, or whose ticket is at most `passed`.
local function free_reply(ctx, passed)
  require_writable(ctx.name)
  return {'free', ctx.now, passed}
end

-- Returns the channel of a client that is subscribed, or nil.
local function read_channel(ctx, client)
  local _, mode, channel = parse_liveness(redis.call('HGET', ctx.waiters, 'c:' .. client))
  return mode == 'c' and channel or nil
end

-- Lets the waiters at the head of the queue pass that wait until the lock is free, up to about `limit`, whether or not
-- their clients are reachable. Sends one message to each client. Sets `ctx.passed` to the last ticket, and returns
-- their number.
local function pass_adjacent_waiters(ctx, limit)
  local passing = {}
  local at_end = false
  while not at_end and #passing < limit do
    local owners, entries = read_queue_page(ctx, #passing)
    at_end = #owners == 0
    for i = 1, #owners do
      if not waits_until_free(entries[i]) then
        at_end = true
        break
      end
      passing[#passing + 1] = owners[i]
    end
  end
  if #passing == 0 then
    return 0
  end

  ctx.passed = tonumber(redis.call('ZSCORE', ctx.queue, passing[#passing]))
  local ticket_str = format_int(ctx.passed)
  -- Set before the entries are deleted. Otherwise the hash could become empty and be recreated without its expiry.
  redis.call('HSET', ctx.waiters, 'passed', ticket_str)
  remove_waiters(ctx, passing)

  local notified = {}
  for _, owner in ipairs(passing) do
    local client = client_of(owner)
    if not notified[client] then
      notified[client] = true
      publish(read_channel(ctx, client), format_message(ctx, 'f', owner, ticket_str, '0'))
    end
  end
  return #passing
end

-- Lets live waiters pass from the owner `first` on, which is behind a skipped waiter that wants a hold. `passed` must
-- stay below that waiter's ticket, so each gets its own message, a grant with the token 0. Stops at a live waiter that
-- wants a hold or polls, or after reading about `limit` waiters. Returns how many have passed.
--
-- If the owner `caller` passes, this sets `ctx.caller_has_passed` instead of sending a message, so that the reply can
-- report it.
local function pass_behind_skipped_waiter(ctx, cache, first, limit, caller)
  local passing, channels = {}, {}
  local from = redis.call('ZRANK', ctx.queue, first)
  local last_rank, at_end = from + limit, false
  while not at_end and from < last_rank do
    local owners, entries = read_queue_page(ctx, from)
    local clients = clients_of(owners)
    classify_clients(ctx, cache, clients)
    at_end = #owners == 0
    for i, client in ipairs(clients) do
      if cache.status[client] == 'live' then
        channels[client] = channels[client] or read_channel(ctx, client)
        at_end = not (channels[client] and waits_until_free(entries[i]))
        if at_end then
          break
        end
        passing[#passing + 1] = owners[i]
      end
    end
    from = from + #owners
  end

  remove_waiters(ctx, passing)
  for _, owner in ipairs(passing) do
    if owner == caller then
      ctx.caller_has_passed = true
    else
      publish(channels[client_of(owner)], format_message(ctx, 'g', owner, '0', '1000'))
    end
  end
  return #passing
end

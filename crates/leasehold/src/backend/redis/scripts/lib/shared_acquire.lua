-- The general path of shared/acquire.lua, which describes the arguments and the replies. In these functions, `stored` is
-- the result of read_stored_owner, and `grants` lists the grants that the reply reports.

-- Returns what the side keys have for the caller: {tombstone, ticket, entry, mailbox, barrier_mark}, each false if it is
-- missing. Returns nil and an error reply if a side key has the wrong type.
local function read_stored_owner(ctx, owner)
  local fields = redis.pcall('HMGET', ctx.waiters, 'v:' .. owner, 'w:' .. owner, 'm:' .. ctx.client, 'o:' .. owner)
  if fields.err then
    --@include key_error
    return nil, key_error(ctx.waiters, 'hash', fields)
  end
  local ticket, failure = read_ticket(ctx, owner)
  if failure then
    return nil, failure
  end
  return {tombstone = fields[1], ticket = ticket, entry = fields[2], mailbox = fields[3], barrier_mark = fields[4]}, nil
end

local function is_in_mailbox(stored, owner)
  return stored.mailbox and string.find(stored.mailbox, ' ' .. owner .. ' ', 1, true)
end

-- Returns the grants that the client has not received in a message, and whether the caller has passed its latch or
-- barrier. `has_record` is false if the name is used by another kind.
local function read_missed_grants(ctx, request, stored, has_record)
  local grants, passed = '', false
  -- Reading the mailbox takes a command for each grant, so a long one is left to the polls and to the owners in it.
  local has_few_grants = stored.mailbox and #stored.mailbox < 1000
  local is_poll = request.mode == 'p' and stored.entry
  if stored.mailbox and (has_few_grants or is_poll or is_in_mailbox(stored, request.owner)) then
    --@include read_mailbox
    grants, passed = read_mailbox(ctx, request, stored.mailbox, has_record)
  end
  if stored.barrier_mark then
    -- This owner has passed the barrier, but its client missed the message. The client then repeats the requests of its
    -- other parties. Finding their marks here would read the whole hash, which would slow a server that is already late.
    passed = true
    require_writable(ctx.name)
  end
  return grants, passed
end

-- Returns whether a barrier party may have passed so long ago that its mark, which lasts a minute, has expired.
-- `unanswered_for` omits this request's time in transit.
local function may_be_forgotten(ctx, request, stored)
  local was_queued_long_ago = request.queued_at and ctx.now - request.queued_at >= 60000000
  return not stored.ticket and (was_queued_long_ago or (request.unanswered_for or 0) >= 50000)
end

-- Returns the reply for a caller that already has `hold`.
local function own_hold_reply(ctx, request, record, stored, hold, grants)
  require_writable(ctx.name)
  -- A polling client normally learns of its grant here. Any other client may have missed a reply or a message.
  local holds = holds_if_few(ctx, record, not is_in_mailbox(stored, request.owner))
  grants = grants .. ' ' .. list_caller_grants(ctx, new_outcome(), holds, request.owner)
  local more, unclaimed = 0, hold.state == 'g' and 1 or 0
  return {'held', ctx.now, more, grants, hold.token, ms_until(hold.expires, ctx.now), unclaimed, number_of(hold)}
end

-- Gives the caller its share with the full lease, or lets it pass a latch. Returns the reply, which may be an error.
local function admit(ctx, request, record, grants)
  local share = tonumber(request.share)
  local more, unclaimed = 0, 0
  if share == 0 then
    require_writable(ctx.name)
    local token, remaining = 0, 0
    return {'held', ctx.now, more, grants, token, remaining, unclaimed}
  end
  --@include add_hold
  local token, failure = add_hold(ctx, record, request.owner, 'h', share, request.lease, request.lease, request.who)
  return failure or {'held', ctx.now, more, grants, token, request.lease, unclaimed, record.number}
end

-- Appends `count newest_token owner metadata who` to `reply`. The last three describe the oldest of `holds`.
local function append_hold_summary(reply, holds)
  local oldest, newest = holds[1], holds[1]
  for i = 2, #holds do
    local token = tonumber(holds[i].token)
    if token < tonumber(oldest.token) then
      oldest = holds[i]
    elseif token > tonumber(newest.token) then
      newest = holds[i]
    end
  end
  for _, field in ipairs({#holds, newest.token, oldest.owner, hold_metadata(oldest), oldest.who}) do
    reply[#reply + 1] = field
  end
end

-- Returns the reply for a caller that the hand-over `outcome` has not served. `refusal` is its tag if the caller does
-- not wait.
local function unserved_reply(ctx, request, record, stored, outcome, holds, grants, ticket, refusal)
  local share, capacity = tonumber(request.share), effective_capacity(ctx, record, request.capacity)
  local fits = has_room(ctx, record, share, capacity)
  local is_incomplete = outcome.truncated or outcome.more or outcome.failure
  if not request.waits and share > 0 and fits and not (outcome.blocked or is_incomplete) then
    -- No remaining waiter can be served, so the caller may go first.
    return admit(ctx, request, record, grants)
  end

  local remaining, state, holder, metadata, who = describe_blocker(ctx, record, holds, request.check_max)
  if outcome.truncated and fits then
    remaining = -2
  end
  local more = outcome.more and 1 or 0
  if request.waits then
    write_liveness(ctx, request, remaining)
    local rank, missing, subscribers = queue_status(ctx, request, stored)
    local reply =
      {'queued', ctx.now, more, grants, remaining, state, holder, metadata, who, ticket, rank, missing, subscribers}
    if ctx.kind == 'l' and not has_latch_ended(record, tonumber(ticket)) then
      reply[#reply + 1] = redis.call('PTTL', ctx.name)
    elseif #holds > 1 then
      --@include append_hold_summary
      append_hold_summary(reply, holds)
    end
    return outcome.failure or reply
  elseif not outcome.failure then
    require_writable(ctx.name)
  end
  return outcome.failure or {refusal, ctx.now, more, grants, remaining, state, holder, metadata, who}
end

-- Queues the caller unless it only tries, and serves the waiters that fit. `queued` is the length of the queue, and
-- `has_share` says whether the caller's share is free. Returns the reply.
local function queue_for_share(ctx, request, record, stored, queued, has_share, grants)
  local share, capacity = tonumber(request.share), effective_capacity(ctx, record, request.capacity)
  local will_serve = record.used == 0 and queued > 0
  local full, gone
  if not (will_serve and share <= capacity) then
    full, gone = queue_is_full(ctx, request, stored.ticket)
  end
  if full and has_share and share > 0 then
    -- The waiters may all need more than the size. The caller then needs no place in the queue, so it continues as a try.
    request.waits = false
  elseif full then
    local holds = holds_if_few(ctx, record, false)
    local more = 0
    return {'full', ctx.now, more, grants, describe_blocker(ctx, record, holds, request.check_max)}
  end
  local min_ticket
  if ctx.kind == 'l' then
    --@include opened_ticket
    -- A new ticket never belongs to an earlier latch, even if the server's clock has been stepped back.
    min_ticket = math.max(record.born, opened_ticket(ctx, record) + 1)
  end
  local ticket = enqueue(ctx, request, stored, will_serve, gone, min_ticket)

  local outcome = new_outcome()
  -- A recheck always scans the queue, which also removes the waiters of clients that are gone.
  if stored.ticket or will_serve or not is_exhausted(ctx, record, request.capacity) then
    --@include serve_queue
    outcome = serve_queue(ctx, record, request.waits and request.owner)
  end
  local holds = holds_if_few(ctx, record, false)
  grants = grants .. ' ' .. list_caller_grants(ctx, outcome, holds, request.owner)
  for _, waiter in ipairs(outcome.served) do
    if waiter.owner == request.owner then
      publish_grants(ctx, outcome)
      local more, unclaimed = outcome.more and 1 or 0, 1
      return {'held', ctx.now, more, grants, waiter.token or 0, waiter.ttl, unclaimed}
    end
  end
  local reply = unserved_reply(ctx, request, record, stored, outcome, holds, grants, ticket, full and 'full' or 'busy')
  publish_grants(ctx, outcome)
  return reply
end

-- Returns the reply for a caller at a latch.
local function wait_at_latch(ctx, request, record, stored, grants)
  local state = latch_state(ctx, request, record, stored)
  if state == 'vanished' then
    require_writable(ctx.name)
    if request.ticket then
      -- The caller stays queued until its release.
      local more = 0
      return {'void', ctx.now, more, grants}
    end
    -- The client has never learned of its ticket, so the caller counts as one that has just arrived.
    remove_waiters(ctx, {request.owner})
    stored.ticket, stored.entry = false, false
    state = latch_state(ctx, request, record, stored)
  end
  local queued = redis.call('ZCARD', ctx.queue)
  -- A waiter that finds the latch open goes through the queue, so that the script serves the other waiters too.
  local serves_others = record.used == 0 and queued > 0 and (request.ticket or stored.ticket)
  if state == 'closed' or serves_others then
    return queue_for_share(ctx, request, record, stored, queued, state == 'opened', grants)
  elseif stored.ticket or stored.entry then
    remove_waiters(ctx, {request.owner})
  end
  return admit(ctx, request, record, grants)
end

-- Runs one request, and returns the reply.
local function acquire_share(keys, args, now, stamp)
  local request = parse_acquire(args)
  local fence_ttl, kind, last_contact, contact_time = args[3], args[6], args[9], args[10]
  request.queued_at = last_contact == 'queued' and tonumber(contact_time)
  request.unanswered_for = last_contact == 'unanswered' and tonumber(contact_time)
  request.opens_at = last_contact == 'opens' and tonumber(contact_time)
  local ctx = new_context(keys, kind, request.client, fence_ttl, now, stamp)
  local NO_MORE, NO_GRANTS = 0, ''

  local stored, side_key_failure = read_stored_owner(ctx, request.owner)
  if side_key_failure then
    return side_key_failure
  elseif stored.tombstone then
    return {'void', now, NO_MORE, NO_GRANTS}
  end
  local record, wrong_kind = load_record(ctx, false)
  local grants, passed = read_missed_grants(ctx, request, stored, not wrong_kind)
  if passed then
    local token, remaining, unclaimed = 0, 0, 0
    return {'held', now, NO_MORE, grants, token, remaining, unclaimed}
  elseif wrong_kind then
    return wrong_kind
  elseif ctx.kind == 'b' and may_be_forgotten(ctx, request, stored) then
    require_writable(ctx.name)
    return {'void', now, NO_MORE, grants}
  end

  local hold = read_hold(ctx, record, request.owner)
  if hold then
    --@include own_hold_reply
    return own_hold_reply(ctx, request, record, stored, hold, grants)
  elseif ctx.kind == 'l' then
    --@include wait_at_latch
    return wait_at_latch(ctx, request, record, stored, grants)
  end

  local capacity = effective_capacity(ctx, record, request.capacity)
  local queued = redis.call('ZCARD', ctx.queue)
  local has_share, room_failure
  if not stored.ticket then
    has_share, room_failure = has_room(ctx, record, tonumber(request.share), capacity)
  end
  if room_failure then
    return room_failure
  elseif queued == 0 and has_share and ctx.kind ~= 'b' then
    return admit(ctx, request, record, grants)
  end
  --@include queue_for_share
  return queue_for_share(ctx, request, record, stored, queued, has_share, grants)
end

-- Acquires a share of a read-write lock or semaphore or a numbered permit, waits at a latch or barrier, or rechecks a
-- wait.
--
-- KEYS  name, fence, queue, waiters, size
-- ARGV  the five arguments of lock/acquire.lua, then kind, share, capacity (as this client knows it)
--       The share is 0 for a latch or barrier. The capacity of a barrier is its number of parties.
--       A latch or barrier waiter that may have been queued before adds one of:
--         queued <us>      when it was last known to be in the queue
--         unanswered <ms>  how long ago it sent a request whose reply was lost, if it has no ticket
-- Replies
--   The same as those of lock/acquire.lua. All lists but `kind` have two more fields after `now`:
--     more    1 if the client should run a release, because more waiters can be served
--     grants  the grants to other owners of this client (see lib/shared_grants.lua)
--   `held` ends with the number of a numbered permit, unless that is an unclaimed grant.
--   The state in HOLDER is `several` if the holders were not read.
--   `void` is also the reply to a barrier party that may have passed so long ago that its mark has expired.
-- First write
--   As in lock/acquire.lua, unless the script first purges expired holds or reads a mailbox.
local name, queue, waiters = KEYS[1], KEYS[3], KEYS[4]
local owner, lease, fence_ttl, who = ARGV[1], ARGV[2], ARGV[3], ARGV[4]
local kind, share, requested_capacity = ARGV[6], tonumber(ARGV[7]), ARGV[8]
local queued_at = ARGV[9] == 'queued' and tonumber(ARGV[10])
local unanswered_for = ARGV[9] == 'unanswered' and tonumber(ARGV[10])

--@include server_time
local now, stamp = server_time()

-- The fast path, which issues clock tokens only.
if (kind == 's' or kind == 'r') and fence_ttl ~= '0' then
  --@include acquire_if_unused
  local metadata =
    acquire_if_unused(KEYS, 0, kind, owner, ARGV[7], requested_capacity, lease, who, fence_ttl, now, stamp)
  if metadata then
    return metadata
  end
end

--@include parse_acquire new_context require_writable ms_until format_int read_ticket
--@include load_record read_hold effective_capacity has_room
local request = parse_acquire(ARGV)
local ctx = new_context(KEYS, kind, request.client, fence_ttl, now, stamp)

local fields = redis.pcall('HMGET', waiters, 'v:' .. owner, 'w:' .. owner, 'm:' .. ctx.client, 'o:' .. owner)
if fields.err then
  --@include key_error
  return key_error(waiters, 'hash', fields)
end
local tombstone, entry, mailbox, barrier_mark = fields[1], fields[2], fields[3], fields[4]
if tombstone then
  return {'void', now, 0, ''}
end
local queued_ticket, queue_failure = read_ticket(ctx, owner)
if queue_failure then
  return queue_failure
end
local record, wrong_kind = load_record(ctx, false)

local grants, passed = '', false
local is_in_mailbox = mailbox and string.find(mailbox, ' ' .. owner .. ' ', 1, true)
-- Reading the mailbox takes a command for each grant. In a rush, every request of the client would repeat that, so a
-- long one is left to the polls and to the owners that are in it.
local has_few_grants = mailbox and #mailbox < 1000
local is_poll = request.mode == 'p' and entry
if mailbox and (has_few_grants or is_poll or is_in_mailbox) then
  --@include read_mailbox
  grants, passed = read_mailbox(ctx, request, mailbox, not wrong_kind)
end
if barrier_mark then
  -- This owner has passed the barrier, but its client missed the message. Report the client's other owners too.
  --@include list_passed_owners
  grants, passed = grants .. list_passed_owners(ctx, owner), true
  require_writable(name)
end
if passed then
  return {'held', now, 0, grants, 0, 0, 0}
elseif wrong_kind then
  return wrong_kind
end

-- The mark of a party that has passed lasts a minute. `unanswered_for` omits this request's time in transit.
local mark_may_have_expired = (queued_at and now - queued_at >= 60000000) or (unanswered_for or 0) >= 50000
if kind == 'b' and not queued_ticket and mark_may_have_expired then
  require_writable(name)
  return {'void', now, 0, grants}
end

local own_hold = read_hold(ctx, record, owner)
if own_hold then
  --@include list_caller_grants new_outcome holds_if_few number_of
  require_writable(name)
  -- A polling client normally learns of its grant here. Any other client may have missed a reply or a message.
  local holds = holds_if_few(ctx, record, not is_in_mailbox)
  grants = grants .. ' ' .. list_caller_grants(ctx, new_outcome(), holds, owner)
  local unclaimed = own_hold.state == 'g' and 1 or 0
  return {'held', now, 0, grants, own_hold.token, ms_until(own_hold.expires, now), unclaimed, number_of(own_hold)}
end

local capacity = effective_capacity(ctx, record, requested_capacity)
local queued = redis.call('ZCARD', queue)
-- A waiter that is older than this latch waited for an earlier latch of the same name, which has opened. The age of a
-- waiter without a ticket is reduced by a tenth, because the client's clock may run faster. That age is unusable if the
-- server's clock has been stepped back to before the latch was closed.
local estimated_arrival = unanswered_for and now >= record.born and now - unanswered_for * 900
local arrived = request.ticket and tonumber(request.ticket) or estimated_arrival
local latch_opened = kind == 'l' and arrived and arrived < record.born
local has_share, room_failure
if not queued_ticket then
  has_share, room_failure = has_room(ctx, record, share, capacity)
end
-- A waiter at a latch or barrier has the share 0.
local takes_hold = share > 0
if room_failure then
  return room_failure
elseif latch_opened or (queued == 0 and has_share and kind ~= 'b') then
  if takes_hold then
    --@include add_hold
    local token, failure = add_hold(ctx, record, owner, 'h', share, lease, lease, who)
    return failure or {'held', now, 0, grants, token, lease, 0, record.number}
  end
  require_writable(name)
  if latch_opened then
    --@include remove_waiters
    remove_waiters(ctx, {owner})
  end
  return {'held', now, 0, grants, 0, 0, 0}
end

--@include queue_is_full enqueue write_liveness queue_status holds_if_few describe_blocker new_outcome
--@include is_exhausted list_caller_grants publish_grants

local will_serve = record.used == 0 and queued > 0
local full, gone
if not (will_serve and share <= capacity) then
  full, gone = queue_is_full(ctx, request, queued_ticket)
end
if full and has_share and takes_hold then
  -- The waiters may all need more than the size. The caller then needs no place in the queue, so it continues as a try.
  request.waits = false
elseif full then
  return {'full', now, 0, grants, describe_blocker(ctx, record, holds_if_few(ctx, record, false), request.check_max)}
end
local stored = {ticket = queued_ticket, entry = entry}
local requested = format_int(share) .. '/' .. requested_capacity
-- A new ticket is never older than the latch, even if the server's clock has been stepped back.
local ticket = enqueue(ctx, request, requested, stored, will_serve, gone, record.born)

local outcome = new_outcome()
-- A recheck always scans the queue, which also removes the waiters of clients that are gone.
if queued_ticket or will_serve or not is_exhausted(ctx, record, requested_capacity) then
  --@include serve_queue
  outcome = serve_queue(ctx, record, request.waits and owner)
end
local holds = holds_if_few(ctx, record, false)
local more = outcome.more and 1 or 0
grants = grants .. ' ' .. list_caller_grants(ctx, outcome, holds, owner)
for _, waiter in ipairs(outcome.served) do
  if waiter.owner == owner then
    publish_grants(ctx, outcome)
    return {'held', now, more, grants, waiter.token or 0, waiter.ttl, 1}
  end
end

local fits = has_room(ctx, record, share, capacity)
local stopped_early = outcome.blocked or outcome.truncated or outcome.more or outcome.failure
if not request.waits and takes_hold and fits and not stopped_early then
  -- No remaining waiter can be served, so the caller may go first.
  --@include add_hold
  local token, failure = add_hold(ctx, record, owner, 'h', share, lease, lease, who)
  publish_grants(ctx, outcome)
  return failure or {'held', now, 0, grants, token, lease, 0, record.number}
end

local remaining, state, holder, metadata, holder_who = describe_blocker(ctx, record, holds, request.check_max)
if outcome.truncated and fits then
  remaining = -2
end
local reply = outcome.failure
if request.waits then
  write_liveness(ctx, request, remaining)
  reply = reply or {
    'queued', now, more, grants, remaining, state, holder, metadata, holder_who, ticket,
    queue_status(ctx, request, stored),
  }
end
if not reply then
  require_writable(name)
end
publish_grants(ctx, outcome)
return reply or {full and 'full' or 'busy', now, more, grants, remaining, state, holder, metadata, holder_who}

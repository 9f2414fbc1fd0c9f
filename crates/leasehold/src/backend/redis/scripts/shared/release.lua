-- Releases a share, cancels a wait or releases by force, and then serves the waiters that fit. An unusable counter, a
-- side key of the wrong type or a denied channel never keeps a hold from ending.
--
-- KEYS  name, fence, queue, waiters, size
-- ARGV  all eight of lock/release.lua, then kind. The target is own, waiter or seen, and min_hold is ignored.
-- Replies
--   'released', as a string         released on the fast path
--   released now more grants broken
--   not now more grants found queued before [remaining HOLDER place smaller]
--   Only the target `waiter` gets the fields in brackets. They are omitted if the owner's share is available, or if the
--   owner had already left the queue. place is the place in the queue that the owner had, from 1. remaining is -1 if
--   nothing will expire. smaller is 1 if the holds are, on average, smaller than the owner's share.
--   See shared/acquire.lua for more, grants, remaining and HOLDER, and lock/release.lua for the other fields.
-- First write
--   HDEL, DEL, ZREM or PEXPIRE, all of which a full server accepts. The script does not depend on the HSET that a purge
--   may try before them.
local name, queue = KEYS[1], KEYS[3]
local owner, fence_ttl, client, kind = ARGV[1], ARGV[2], ARGV[3], ARGV[9]

--@include server_time
local now, stamp = server_time()

-- The fast path, for a release of the caller's own hold that needs no tombstone.
local is_plain = ARGV[5] == 'own' and ARGV[4] == '0'
if is_plain and (kind == 's' or kind == 'r') then
  --@include release_if_alone
  if release_if_alone(KEYS, 0, owner, now) then
    return 'released'
  end
end

--@include new_context format_int parse_release has_field load_record read_hold
local ctx = new_context(KEYS, kind, client, fence_ttl, now, stamp)
local request = parse_release(ARGV)
local has_own_field = has_field(name, owner)
local record, wrong_kind = load_record(ctx, has_own_field)
local hold = has_own_field and not wrong_kind and read_hold(ctx, record, owner)
local found = wrong_kind and 'foreign' or 'absent'

local must_serve, broken, withdrawn, rank, cancelled, failure
if hold and request.target == 'waiter' then
  --@include require_writable format_grant ms_until
  require_writable(name)
  return {'not', now, 0, format_grant(owner, hold.token, ms_until(hold.expires, now)), found, 0, 0}
elseif hold and (request.target == 'own' or hold.token == request.expected) then
  --@include record_release notify_evicted
  if kind == 'n' then
    --@include number_of schedule_number
    local number = number_of(hold)
    redis.call('HDEL', name, owner, '#' .. number)
    schedule_number(ctx.size, number, now, nil)
  else
    redis.call('HDEL', name, owner)
  end
  record.used = record.used - hold.share
  if record.used <= 0 then
    redis.call('DEL', name)
    record.used, record.first = 0, nil
  else
    redis.call('HSET', name, 'used', 'u' .. format_int(record.used))
  end
  must_serve, broken = record_release(ctx, request)
  if not must_serve then
    notify_evicted(ctx, request)
    return {'released', now, 0, '', broken}
  end
elseif request.target ~= 'seen' then
  --@include read_shared_waiter cancel_wait is_exhausted
  if request.target == 'waiter' and not wrong_kind then
    -- cancel_wait removes both, and reports a side key of the wrong type.
    withdrawn = read_shared_waiter(ctx, owner)
    rank = redis.pcall('ZRANK', queue, owner)
  end
  cancelled, failure = cancel_wait(ctx, request)
  if failure then
    return failure
  end
  -- The cancelled waiter may have blocked others, unless nothing is free.
  local is_nothing_free = withdrawn and is_exhausted(ctx, record, withdrawn.capacity)
  must_serve = not (wrong_kind or is_nothing_free) and redis.call('EXISTS', queue) == 1
else
  --@include require_writable
  require_writable(name)
  return {'not', now, 0, '', found, 0, 0}
end

--@include new_outcome list_new_grants publish_grants
local outcome = new_outcome()
if must_serve then
  --@include serve_queue
  outcome = serve_queue(ctx, record, nil)
end
local more = outcome.more and 1 or 0
if cancelled then
  --@include holds_if_few list_caller_grants is_blocked describe_blocker
  local was_queued = cancelled.queued == 1
  local holds = holds_if_few(ctx, record, false)
  local grants = list_caller_grants(ctx, outcome, holds, nil)
  local reply = {'not', now, more, grants, found, cancelled.queued, cancelled.released_before and 1 or 0}
  if withdrawn and was_queued and is_blocked(ctx, record, outcome, withdrawn) then
    reply[8], reply[9], reply[10], reply[11], reply[12] = describe_blocker(ctx, record, holds, -1)
    reply[13] = rank + 1
    --@include has_smaller_holds
    reply[14] = has_smaller_holds(ctx, record, withdrawn.share) and 1 or 0
  end
  publish_grants(ctx, outcome)
  return reply
end
--@include notify_evicted
broken = publish_grants(ctx, outcome) or broken
notify_evicted(ctx, request)
return {'released', now, more, list_new_grants(outcome, client, nil), broken}

-- Releases a share, cancels a wait or releases by force, and then serves the waiters that fit. An unusable counter, a
-- side key of the wrong type or a denied channel never keeps a hold from ending.
--
-- KEYS  name, fence, queue, waiters, size
-- ARGV  all eight of lock/release.lua, then kind. The target is own, waiter or seen, and min_hold is ignored.
-- Replies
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

--@include server_time new_context format_int parse_release has_field load_record read_hold notify_evicted
local now, stamp = server_time()
local ctx = new_context(KEYS, kind, client, fence_ttl, now, stamp)
local request = parse_release(ARGV)
local record, wrong_kind = load_record(ctx, has_field(name, owner))
local hold = not wrong_kind and read_hold(ctx, record, owner)
local found = wrong_kind and 'foreign' or 'absent'

local has_queue, broken, withdrawn, rank, cancelled, failure
if hold and request.target == 'waiter' then
  --@include require_writable format_grant ms_until
  require_writable(name)
  return {'not', now, 0, format_grant(owner, hold.token, ms_until(hold.expires, now)), found, 0, 0}
elseif hold and (request.target == 'own' or hold.token == request.expected) then
  --@include record_release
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
  has_queue, broken = record_release(ctx, request)
  if not has_queue then
    notify_evicted(ctx, request)
    return {'released', now, 0, '', broken}
  end
elseif request.target ~= 'seen' then
  --@include read_shared_waiter cancel_wait
  if request.target == 'waiter' and not wrong_kind then
    -- cancel_wait removes both, and reports a side key of the wrong type.
    withdrawn = read_shared_waiter(ctx, owner)
    rank = redis.pcall('ZRANK', queue, owner)
  end
  cancelled, failure = cancel_wait(ctx, request)
  if failure then
    return failure
  end
  -- The cancelled waiter may have blocked others.
  has_queue = not wrong_kind and redis.call('EXISTS', queue) == 1
else
  --@include require_writable
  require_writable(name)
  return {'not', now, 0, '', found, 0, 0}
end

--@include serve_queue new_outcome list_new_grants publish_grants
local outcome = has_queue and serve_queue(ctx, record, nil) or new_outcome()
local more = outcome.more and 1 or 0
if cancelled then
  --@include holds_if_few list_caller_grants is_blocked describe_blocker
  -- If the owner neither held nor waited, this may be a repeated request whose first reply carried grants and was lost.
  local was_queued = cancelled.queued == 1
  local holds = holds_if_few(ctx, record, not was_queued)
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
broken = publish_grants(ctx, outcome) or broken
notify_evicted(ctx, request)
return {'released', now, more, list_new_grants(outcome, client, nil), broken}

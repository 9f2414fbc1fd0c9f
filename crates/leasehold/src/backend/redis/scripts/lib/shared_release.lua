-- The general path of shared/release.lua, which describes the arguments and the replies.

-- Removes the `hold` of `owner` from the record. Its first write is HDEL.
local function remove_hold(ctx, record, owner, hold)
  if ctx.kind == 'n' then
    --@include number_of schedule_number
    local number = number_of(hold)
    redis.call('HDEL', ctx.name, owner, '#' .. number)
    schedule_number(ctx.size, number, ctx.now, nil)
  else
    redis.call('HDEL', ctx.name, owner)
  end
  record.used = record.used - hold.share
  if record.used <= 0 then
    record.is_foreign = delete_shared_record(ctx.name, ctx.kind)
    record.used, record.first = 0, nil
  else
    redis.call('HSET', ctx.name, 'used', 'u' .. format_int(record.used))
  end
end

-- Returns the results of cancel_wait. For a withdrawal, the first result also has the former `waiter` and its `rank`.
local function cancel_shared_wait(ctx, request, has_record)
  local waiter, rank
  if request.target == 'waiter' and has_record then
    -- cancel_wait removes both, and reports a side key of the wrong type.
    waiter = read_shared_waiter(ctx, request.owner)
    rank = redis.pcall('ZRANK', ctx.queue, request.owner)
  end
  local cancelled, failure = cancel_wait(ctx, request)
  if cancelled then
    cancelled.waiter, cancelled.rank = waiter, rank
  end
  return cancelled, failure
end

-- Returns the reply for a wait that was `cancelled` before the hand-over `outcome`.
local function cancelled_reply(ctx, record, outcome, cancelled, found)
  local holds = holds_if_few(ctx, record, false)
  local grants = list_caller_grants(ctx, outcome, holds, nil)
  local more = outcome.more and 1 or 0
  local before = cancelled.released_before and 1 or 0
  if cancelled.waiter and cancelled.queued == 1 and is_blocked(ctx, record, outcome, cancelled.waiter) then
    local remaining, state, holder, metadata, who = describe_blocker(ctx, record, holds, -1)
    local place = cancelled.rank + 1
    local smaller = has_smaller_holds(ctx, record, cancelled.waiter.share) and 1 or 0
    return {
      'not', ctx.now, more, grants, found, cancelled.queued, before,
      remaining, state, holder, metadata, who, place, smaller,
    }
  end
  return {'not', ctx.now, more, grants, found, cancelled.queued, before}
end

-- Runs one request, and returns the reply.
local function release_share(ctx, request)
  local NO_MORE, NO_GRANTS, NOT_QUEUED, NOT_RELEASED_BEFORE = 0, '', 0, 0
  local name, owner, now = ctx.name, request.owner, ctx.now
  local has_own_field = has_field(name, owner)
  local record, wrong_kind = load_record(ctx, has_own_field)
  local hold = has_own_field and not wrong_kind and read_hold(ctx, record, owner)
  local found = wrong_kind and 'foreign' or 'absent'

  local must_serve, broken, cancelled, failure
  if hold and request.target == 'waiter' then
    --@include require_writable format_grant ms_until
    require_writable(name)
    local grant = format_grant(owner, hold.token, ms_until(hold.expires, now))
    return {'not', now, NO_MORE, grant, found, NOT_QUEUED, NOT_RELEASED_BEFORE}
  elseif hold and (request.target == 'own' or hold.token == request.expected) then
    --@include remove_hold record_release notify_evicted
    remove_hold(ctx, record, owner, hold)
    must_serve, broken = record_release(ctx, request)
    if not must_serve or record.is_foreign then
      notify_evicted(ctx, request)
      return {'released', now, NO_MORE, NO_GRANTS, broken, record.is_foreign and 1 or nil}
    end
  elseif request.target ~= 'seen' then
    --@include cancel_shared_wait is_exhausted
    cancelled, failure = cancel_shared_wait(ctx, request, not wrong_kind)
    if failure then
      return failure
    end
    -- The cancelled waiter may have blocked others, unless nothing is free.
    local is_nothing_free = cancelled.waiter and is_exhausted(ctx, record, cancelled.waiter.capacity)
    must_serve = not (wrong_kind or record.is_foreign or is_nothing_free) and redis.call('EXISTS', ctx.queue) == 1
  else
    --@include require_writable
    require_writable(name)
    return {'not', now, NO_MORE, NO_GRANTS, found, NOT_QUEUED, NOT_RELEASED_BEFORE}
  end

  --@include new_outcome list_new_grants publish_grants
  local outcome = new_outcome()
  if must_serve then
    --@include serve_queue
    outcome = serve_queue(ctx, record, nil)
  end
  if cancelled then
    --@include cancelled_reply
    local reply = cancelled_reply(ctx, record, outcome, cancelled, found)
    publish_grants(ctx, outcome)
    return reply
  end
  --@include notify_evicted
  broken = publish_grants(ctx, outcome) or broken
  notify_evicted(ctx, request)
  return {'released', now, outcome.more and 1 or 0, list_new_grants(outcome, ctx.client, nil), broken}
end

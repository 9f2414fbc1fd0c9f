-- Acquires an exclusive lock, joins its queue, or rechecks a wait. It never extends an existing hold.
--
-- KEYS  name, fence, queue, waiters
-- ARGV  owner, lease (ms), fence_ttl (ms), who ('' if anonymous), options
--       Only the slow path needs the options, so they share one argument, separated by spaces:
--         claim time (ms), try | wait, ticket (0: none), check_max (longest recheck interval, ms),
--         max_waiters (0: no limit), client, c (subscribed) | p (polling), channel
--       A caller that only waits until the lock is free adds the argument `free`. See lib/until_free.lua.
-- Replies, which may grow at the end
--   metadata, as a string                 acquired on the first fast path, for the full lease
--   held now token remaining unclaimed    unclaimed is 1 for a grant that still needs a claim
--   queued now remaining HOLDER ticket rank missing subscribers
--                                         missing is 1 if the owner had a ticket but was not in the queue;
--                                         subscribers counts those of the client's channel, or is -1
--   busy now remaining HOLDER
--   full now remaining HOLDER             not queued, because of max_waiters
--   free now ticket                       the caller may pass, and so may such waiters up to this ticket
--   void now                              the owner has a tombstone
--   kind now letter                       another kind uses the name
--   HOLDER is the four results of describe_holder. If remaining is -2, the lock is free but was not handed over, and
--   the client should recheck. During a yield to Redisson there is no holder, and remaining is the rest of the yield.
-- First write
--   INCR for a free lock and ZADD for a new waiter, which a full server rejects. Otherwise PEXPIRE, which it accepts.
--   The DEL of an abandoned shared record comes before these.
local name, fence, queue, waiters = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local owner, lease, fence_ttl, who = ARGV[1], ARGV[2], ARGV[3], ARGV[4] ~= '' and ARGV[4]
local until_free = ARGV[6] ~= nil

--@include server_time try_clock_token format_metadata write_holder
local now, stamp = server_time()

-- First fast path: there is no holder and no waiter.
local existing_keys = fence_ttl ~= '0' and redis.call('EXISTS', name, queue, waiters)
local uncontended = existing_keys == 0
if existing_keys == 1 and redis.pcall('TYPE', waiters).ok == 'hash' then
  -- The waiters hash outlives the last waiter by a minute. Only a tombstone or an unclaimed grant in it matters here.
  uncontended = redis.call('HEXISTS', waiters, 'v:' .. owner) == 0 and redis.call('HEXISTS', waiters, 'g') == 0
end
if uncontended and not until_free and try_clock_token(fence, fence_ttl, now, stamp) then
  local metadata = format_metadata(stamp, stamp, lease)
  write_holder(name, owner, metadata, who, lease)
  return metadata
end

--@include parse_acquire new_context read_lock_record describe_holder
local request = parse_acquire(ARGV)
local ctx = new_context(KEYS, 'x', request.client, fence_ttl, now, stamp)

local fields = redis.pcall('HMGET', waiters, 'v:' .. owner, 'w:' .. owner)
if fields.err then
  --@include key_error
  return key_error(waiters, 'hash', fields)
elseif fields[1] then
  return {'void', now}
end

local remaining = redis.call('PTTL', name)
local expired_grant
if remaining == -2 then
  --@include short_field yield_left
  expired_grant = short_field(waiters, 'g')
  remaining = yield_left(expired_grant, now) or remaining
end
local free = remaining == -2
local state, holder, metadata, holder_who = '', '', '', ''
if not free then
  local record = read_lock_record(name)
  state, holder, metadata, holder_who = describe_holder(name, record)
  -- The usual case, another holder, needs neither of these checks.
  if state ~= 'ours' or holder == owner then
    --@include has_field require_writable parse_token short_field read_shared_kind
    if has_field(name, owner) then
      require_writable(name)
      local token_str = parse_token(record.metadata) or '0'
      local unclaimed = short_field(waiters, 'g') == owner .. ' ' .. token_str
      return {'held', now, token_str, remaining, unclaimed and 1 or 0}
    end
    local kind = not record.owner and read_shared_kind(name)
    if kind then
      --@include delete_abandoned
      if not delete_abandoned(name, now) then
        return {'kind', now, kind}
      end
      free, remaining, state = true, -2, ''
    end
  end
  if not (free or request.waits) then
    --@include require_writable
    require_writable(name)
    return {'busy', now, remaining, state, holder, metadata, holder_who}
  end
end

-- A new ticket must be above those that have passed, even if the server's clock has been stepped back.
local min_ticket
if until_free then
  --@include read_passed_ticket free_reply
  local passed = read_passed_ticket(waiters)
  if request.ticket and tonumber(request.ticket) <= passed then
    return free_reply(ctx, passed)
  end
  min_ticket = passed + 1
end

-- Second fast path: a new waiter queues behind one of this library's holders.
if state == 'ours' and not (request.ticket or fields[2] or until_free) and request.max_waiters == 0 then
  --@include append_waiter own_subscribers
  local rank = append_waiter(ctx, request, remaining, existing_keys == 1)
  if rank then
    return {'queued', now, remaining, state, holder, metadata, holder_who, stamp, rank, 0, own_subscribers(request)}
  end
end

--@include read_ticket
local queued_ticket, queue_failure = read_ticket(ctx, owner)
if queue_failure then
  return queue_failure
end

-- Makes the caller the holder, or lets it pass. Returns the reply, or nil and an error reply.
local function acquire_free_lock()
  if until_free then
    --@include free_reply
    return free_reply(ctx, 0), nil
  end
  --@include issue_token format_int
  local token, failure = issue_token(fence, fence_ttl, now)
  if not token then
    return nil, failure
  end
  write_holder(name, owner, format_metadata(format_int(token), stamp, lease), who, lease)
  return {'held', now, token, lease, 0}, nil
end

if free and redis.call('EXISTS', queue) == 0 then
  local reply, failure = acquire_free_lock()
  if reply and expired_grant then
    redis.call('HDEL', waiters, 'g')
  end
  return reply or failure
end

--@include queue_is_full enqueue write_liveness queue_status publish
local full, gone
if free then
  --@include conflicting_waiter_kind
  local kind = conflicting_waiter_kind(ctx, redis.call)
  if kind then
    return {'kind', now, kind}
  end
else
  full, gone = queue_is_full(ctx, request, queued_ticket)
end
if full then
  return {'full', now, remaining, state, holder, metadata, holder_who}
end
local stored = {ticket = queued_ticket, entry = fields[2]}
local ticket = enqueue(ctx, request, until_free and '0' or '1', stored, free, gone, min_ticket)

local result = {}
if free then
  --@include expire_grant hand_over
  expire_grant(ctx, expired_grant)
  result = hand_over(ctx, request.waits and owner)
  if result.owner == owner then
    return {'held', now, result.token, result.ttl, 1}
  elseif until_free and ticket and tonumber(ticket) <= (ctx.passed or 0) then
    publish(result.channel, result.message)
    return {'free', now, ctx.passed}
  elseif result.owner then
    remaining, state, holder, metadata = result.ttl, 'ours', result.owner, result.metadata
  elseif not (request.waits or result.failure or result.truncated) then
    -- No waiter can be served, so the caller may go first.
    local reply, failure = acquire_free_lock()
    return reply or failure
  end
elseif state == 'hash' then
  -- Another library has used any yield, so the next release may yield again.
  redis.call('HDEL', waiters, 'y')
end

local reply = result.failure
if request.waits then
  write_liveness(ctx, request, remaining)
  reply = reply
    or {'queued', now, remaining, state, holder, metadata, holder_who, ticket, queue_status(ctx, request, stored)}
end
publish(result.channel, result.message)
return reply or {'busy', now, remaining, state, holder, metadata, holder_who}

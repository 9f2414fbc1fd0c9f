-- Runs a group of acquire requests in order. See lib/group.lua.
--
-- The reply has one item for each request:
--   a list that starts with a tag   the reply of the single script, or {'err', message}
--   {leader}                        refused like the request with that index, from 1
--   {leader, ticket, rank}          queued behind the same holder as that request

-- Returns the tombstone, the entry and the hold of each of `owners`, as three lists.
local function read_group_members(ctx, owners)
  local tombstone_fields = {}
  for i = 1, #owners do
    tombstone_fields[i] = 'v:' .. owners[i]
  end
  return redis.call('HMGET', ctx.waiters, unpack(tombstone_fields)),
    redis.call('HMGET', ctx.waiters, unpack(waiter_fields(owners))), read_hold_fields(ctx, owners)
end

-- Returns the end of the queue: its `length`, the `ticket` for the next waiter, and the `scores` and `entries` of the
-- waiters that write_tail has yet to add.
local function read_tail(ctx)
  local last = tonumber(redis.call('ZRANGE', ctx.queue, '-1', '-1', 'WITHSCORES')[2]) or 0
  -- A new ticket must be above those that have passed, even if the server's clock has been stepped back.
  local passed = ctx.kind == 'x' and read_passed_ticket(ctx.waiters) or 0
  local ticket = math.max(ctx.now, last + 1, passed + 1)
  return {length = redis.call('ZCARD', ctx.queue), ticket = ticket, scores = {}, entries = {}}
end

-- Adds a waiter to `tail`, and returns its ticket and its rank.
local function append_to_tail(tail, owner, entry)
  local ticket, rank, size = tail.ticket, tail.length, #tail.scores
  tail.scores[size + 1], tail.scores[size + 2] = format_int(ticket), owner
  tail.entries[size + 1], tail.entries[size + 2] = 'w:' .. owner, entry
  tail.ticket, tail.length = ticket + 1, rank + 1
  return ticket, rank
end

-- The leader of the new waiters has already set the expiry of both keys, and the client's liveness deadline.
local function write_tail(ctx, tail)
  if tail and #tail.scores > 0 then
    redis.call('ZADD', ctx.queue, unpack(tail.scores))
    redis.call('HSET', ctx.waiters, unpack(tail.entries))
  end
end

-- Returns the parsed `terms`, with the `entry` of such a waiter and its `class`. One refusal holds for a whole class.
local function parse_join_terms(ctx, terms)
  if not terms.request then
    local request = parse_acquire(terms)
    request.entry = format_waiter(ctx, request)
    request.class = table.concat({request.waits and request.max_waiters or 'try', unpack(terms, 6, 8)}, ' ')
    terms.request = request
  end
  return terms.request
end

-- Returns the reply for an owner without a tombstone or a hold, or nil if its request needs the general path. `entry` is
-- the owner's stored entry, or false. `leaders` has the index of a leader that is `queued`, and of those that were
-- `refused`, by class.
local function follow_leader(ctx, leaders, owner, request, entry)
  local is_new = not (entry or request.ticket)
  if is_new and leaders.refused[request.class] then
    return {leaders.refused[request.class]}
  elseif not (request.waits and leaders.queued) then
    return nil
  elseif is_new then
    leaders.tail = leaders.tail or read_tail(ctx)
    local has_place = request.max_waiters == 0 or leaders.tail.length < request.max_waiters
    return has_place and {leaders.queued, append_to_tail(leaders.tail, owner, request.entry)} or nil
  end
  local is_at_ticket = request.ticket and entry == request.entry
    and tonumber(redis.call('ZSCORE', ctx.queue, owner) or '') == tonumber(request.ticket)
  return is_at_ticket and {leaders.queued, request.ticket, redis.call('ZRANK', ctx.queue, owner)} or nil
end

-- `acquire` runs the general path for the arguments of one request, and has the results of acquire_lock.
local function join_group(ctx, owners, terms, acquire)
  local replies, leaders = {}, {refused = {}}
  local tombstones, entries, holds
  for i, owner in ipairs(owners) do
    local request = parse_join_terms(ctx, terms[i])
    if tombstones and not (tombstones[i] or holds[i]) then
      replies[i] = follow_leader(ctx, leaders, owner, request, entries[i])
    end
    if not replies[i] then
      write_tail(ctx, leaders.tail)
      leaders.tail = nil
      local blocks_others
      replies[i], blocks_others = run_leader(acquire, owner, terms[i])
      if not blocks_others then
        leaders = {refused = {}}
      elseif replies[i][1] == 'queued' then
        leaders.queued = i
      else
        leaders.refused[request.class] = i
      end
      -- The members are read only now, because a leader that is blocked has checked the types of the side keys.
      if blocks_others and not tombstones and i < #owners then
        tombstones, entries, holds = read_group_members(ctx, owners)
      end
    end
  end
  write_tail(ctx, leaders.tail)
  return replies
end

-- Hand-over of an exclusive lock. These functions write, so they run after the script's first write.

-- Stores `owner` as the holder of a free lock for its claim time, and removes it from the queue. `previous` is the
-- owner that has just released, if it still has to be recorded. Returns {owner, token, metadata, ttl, message}, all
-- strings. If no token can be issued, returns nil and an error reply, and the lock stays free.
--
-- The next holder waits for this function, so it uses few commands and avoids converting numbers.
local function grant_lock(ctx, owner, lease, claim, previous)
  local token_str = ctx.stamp
  if ctx.fence_ttl == '0' or not try_clock_token(ctx.fence, ctx.fence_ttl, ctx.now, ctx.stamp) then
    --@include issue_token format_int
    local token, failure = issue_token(ctx.fence, ctx.fence_ttl, ctx.now)
    if not token then
      return nil, failure
    end
    token_str = format_int(token)
  end
  -- The smaller of two decimal strings.
  local ttl = (#claim < #lease or #claim == #lease and claim < lease) and claim or lease
  local metadata = format_metadata(token_str, ctx.stamp, lease)
  write_holder(ctx.name, owner, metadata, nil, ttl)
  redis.call('ZREM', ctx.queue, owner)
  -- Set g before deleting the entry. Otherwise the hash could become empty and be recreated without its expiry.
  if previous then
    redis.call('HSET', ctx.waiters, 'g', owner .. ' ' .. token_str, 'prev', previous)
  else
    redis.call('HSET', ctx.waiters, 'g', owner .. ' ' .. token_str)
  end
  redis.call('HDEL', ctx.waiters, 'w:' .. owner)
  local message = format_message(ctx, 'g', owner, token_str, ttl)
  return {owner = owner, token = token_str, metadata = metadata, ttl = ttl, message = message}, nil
end

-- Finds the first live waiter, or else the first late one, and removes the waiters before it whose clients are gone.
-- Returns {owner, entry} or nil, whether the scan was truncated, and how many waiters it has removed. It stops after
-- 4,096 waiters or when `cache` is full.
local function find_next_waiter(ctx, cache)
  local live, late
  local gone, from, truncated = {}, 0, false
  while not live and not truncated do
    local owners, entries = read_queue_page(ctx, from)
    if #owners == 0 then
      break
    end
    local clients = {}
    for i = 1, #owners do
      -- Take the client from the owner, because parsing each entry would cost a third of the scan.
      local colon = entries[i] and string.find(owners[i], ':', 1, true)
      clients[i] = colon and string.sub(owners[i], 1, colon - 1) or false
    end
    classify_clients(ctx, cache, clients)
    for i = 1, #owners do
      local status = not clients[i] and 'gone' or cache.status[clients[i]]
      if not status then
        truncated = true
        break
      elseif status == 'live' then
        live = {owner = owners[i], entry = entries[i]}
        break
      elseif status == 'late' then
        late = late or {owner = owners[i], entry = entries[i]}
      elseif status == 'gone' then
        gone[#gone + 1] = owners[i]
      end
    end
    from = from + #owners
    truncated = truncated or (from >= 4096 and redis.call('ZCARD', ctx.queue) > from)
  end
  remove_waiters(ctx, gone)
  return live or late, truncated, #gone
end

-- Grants a free lock to the next waiter, after those that only wait until it is free have passed.
-- `caller` is the calling owner if it is queued, and gets the lock if a
-- truncated scan finds no other waiter. The result is one of:
--   a grant    the result of grant_lock, with the waiter's client and channel
--   a failure  {failure, channel, message}. No token can be issued, so the lock stays free and the waiter stays queued.
--   nothing    {truncated, more}. If `truncated` is true, a waiter later in the queue may be eligible. If `more` is true
--              too, another script would get further.
-- The script must end with publish(result.channel, result.message).
local function hand_over(ctx, caller)
  local cache = new_client_cache(ctx, 512)
  local waiter, truncated, removed = find_next_waiter(ctx, cache)
  -- A waiter that only waits until the lock is free still gets a grant in two cases, and its release then continues:
  -- beyond this budget, and if it polls behind a skipped waiter that wants a hold.
  local may_pass = 4096
  while waiter and may_pass > 0 and waits_until_free(waiter.entry) do
    --@include pass_adjacent_waiters
    local passed = pass_adjacent_waiters(ctx, may_pass)
    if passed == 0 then
      --@include pass_behind_skipped_waiter
      passed = pass_behind_skipped_waiter(ctx, cache, waiter.owner, may_pass, caller)
    end
    if passed == 0 then
      break
    end
    may_pass = may_pass - passed
    waiter, truncated, removed = find_next_waiter(ctx, cache)
  end
  if not waiter and truncated and caller then
    -- The caller has no entry if it has just passed.
    local entry = redis.call('HGET', ctx.waiters, 'w:' .. caller)
    waiter = entry and {owner = caller, entry = entry}
  end
  if not waiter then
    return {truncated = truncated, more = truncated and removed > 0}
  end
  local lease, claim, kind, _, _, client = parse_waiter(waiter.entry)
  if kind ~= 'x' then
    -- The waiter is for a shared kind whose record the server has lost. Its own next recheck serves it.
    return {truncated = false}
  end
  local grant, failure = grant_lock(ctx, waiter.owner, lease, claim, nil)
  if not grant then
    return {failure = failure, channel = cache.channels[client], message = counter_failure_message(ctx, waiter.owner)}
  end
  grant.client, grant.channel = client, cache.channels[client]
  if cache.uncounted then
    grant.message = grant.message .. ' ?'
  end
  return grant
end

-- Tells the clients of the next `count` waiters, at most 512, to recheck in `delay` ms, when a rest or a yield ends. One
-- would not be enough, because it may cancel, crash or miss the message. The calling client learns the delay from its
-- reply. Returns a channel that was denied, or nil.
local function announce_rest(ctx, delay, count)
  local waiter = find_next_waiter(ctx, new_client_cache(ctx, 512))
  if not waiter then
    return nil
  end
  local rank = redis.call('ZRANK', ctx.queue, waiter.owner)
  local owners = redis.call('ZRANGE', ctx.queue, rank, rank + count - 1)
  local cache, clients = classify_owners(ctx, owners)
  local notified, denied = {}, nil
  for i, client in ipairs(clients) do
    if not notified[client] then
      notified[client] = true
      denied = publish(cache.channels[client], format_message(ctx, 'r', owners[i], '0', format_int(delay))) or denied
    end
  end
  return denied
end

-- Runs a group of withdrawals and of releases by waiters. See lib/group.lua.
--
-- Requests with the same terms and the same share form a class, because whatever blocks one of them blocks them all.
-- The leader of a class leaves after its followers, so that its hand-over serves the waiters that they have blocked.
--
-- The reply has one item for each request:
--   a list that starts with a tag   the reply of the single script, or {'err', message}
--   {leader, place}                 like the request with that index, from 1, but from this place in the queue, or 0

-- Returns the classes in the order of their first requests. Each is a list of indexes into `owners`.
local function classify_leavers(ctx, owners, terms)
  local entries = redis.call('HMGET', ctx.waiters, unpack(waiter_fields(owners)))
  local classes, by_terms, shares = {}, {}, {}
  for i = 1, #owners do
    local entry = entries[i] or ''
    shares[entry] = shares[entry] or string.match(entry, '^%d+ %d+ (%a %S+)') or ''
    by_terms[terms[i]] = by_terms[terms[i]] or {}
    local by_share, share = by_terms[terms[i]], shares[entry]
    if not by_share[share] then
      by_share[share] = {}
      classes[#classes + 1] = by_share[share]
    end
    table.insert(by_share[share], i)
  end
  return classes
end

-- Removes `owners` from the queue. Its first write is ZREM. The leader's own tombstone sets the expiry of the hash.
local function remove_followers(ctx, owners, tombstone_ttl)
  remove_waiters(ctx, owners)
  if tombstone_ttl and #owners > 0 then
    local expires_str, fields = format_int(ctx.now + tombstone_ttl * 1000), {}
    for i, owner in ipairs(owners) do
      fields[2 * i - 1], fields[2 * i] = 'v:' .. owner, expires_str
    end
    redis.call('HSET', ctx.waiters, unpack(fields))
  end
end

-- Runs the requests of one class, and stores their replies in `replies`.
local function leave_as_class(ctx, class, owners, terms, release, replies)
  local members = {}
  for position, i in ipairs(class) do
    members[position] = owners[i]
  end
  -- The hand-over of an earlier class may have served some of these waiters, so their holds are read only now.
  local holds = read_hold_fields(ctx, members)
  local leader, followers, holders = nil, {}, {}
  for position, i in ipairs(class) do
    if holds[position] then
      holders[#holders + 1] = i
    elseif leader then
      followers[#followers + 1] = owners[i]
      replies[i] = {leader, (redis.call('ZRANK', ctx.queue, owners[i]) or -1) + 1}
    else
      leader = i
    end
  end
  if leader then
    remove_followers(ctx, followers, parse_release(terms).tombstone_ttl)
    replies[leader] = run_leader(release, owners[leader], terms)
  end
  -- The holders come last, so that a release does not hand its grant to a waiter of this class.
  for _, i in ipairs(holders) do
    replies[i] = run_leader(release, owners[i], terms)
  end
end

-- `release` runs the general path for the arguments of one request, and returns its reply.
local function leave_group(ctx, owners, terms, release)
  local replies = {}
  for _, class in ipairs(classify_leavers(ctx, owners, terms)) do
    leave_as_class(ctx, class, owners, terms[class[1]], release, replies)
  end
  return replies
end

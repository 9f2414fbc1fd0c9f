-- Waiter entries, tombstones and cleanup of the waiters hash. docs/internals/protocol.md lists all its fields.
--   w:<owner>  <lease> <claim time> <kind> <share>[/<capacity>] <client> <who>
--   v:<owner>  a tombstone: [<reply to a change> ]<end, us>
--   z          when the next sweep is due

local function format_waiter(ctx, request)
  local share = request.until_free and '0' or '1'
  if ctx.kind ~= 'x' then
    share = request.share .. '/' .. request.capacity
  end
  return request.lease .. ' ' .. request.claim .. ' ' .. ctx.kind .. ' ' .. share .. ' ' .. ctx.client
    .. ' ' .. request.who
end

-- Returns the lease, claim time, kind, share, capacity ('' for an exclusive lock) and client as strings, or nil if the
-- entry is missing or malformed.
--   <lease> <claim time> <kind> <share>[/<capacity>] <client> <who>
local function parse_waiter(entry)
  return string.match(entry or '', '^(%d+) (%d+) (%a) (%d+)/?(%d*) (%S+)')
end

-- Returns whether the waiters hash, which has `size` fields, may be read whole, and when its next sweep is due. Our own
-- hash gets the field z while it is not much larger than the queue, so a large hash without z is foreign.
local function may_read_waiters(ctx, size, queued)
  local due = tonumber(short_field(ctx.waiters, 'z') or '')
  if due and due > 1e15 then
    return true, due
  end
  local max_bytes = 65536 + size * (max_length() + #ctx.name)
  return size <= 2 * queued + 4096 and not hash_exceeds(ctx.waiters, max_bytes), 0
end

-- Given the reply of HGETALL, lists the expired tombstones, mailboxes and barrier marks, and the liveness entries of
-- clients that have no waiter.
local function stale_fields(all, now)
  local PREFIX_LENGTH = #'w:'
  local in_use, stale = {}, {}
  for i = 1, #all, 2 do
    local field, value = all[i], all[i + 1]
    if string.sub(field, 1, PREFIX_LENGTH) == 'w:' then
      local _, _, _, _, _, client = parse_waiter(value)
      if client then
        in_use['c:' .. client] = true
      end
    end
  end
  for i = 1, #all, 2 do
    local field, value = all[i], all[i + 1]
    local prefix = string.sub(field, 1, PREFIX_LENGTH)
    local expires = (prefix == 'v:' or prefix == 'm:' or prefix == 'o:')
      and (tonumber(string.match(value, '%d+$')) or 0)
    if (expires and expires <= now) or (prefix == 'c:' and not in_use[field]) then
      stale[#stale + 1] = field
    end
  end
  return stale
end

-- Removes stale fields if the waiters hash is much larger than the queue, at most once in 10 s.
local function sweep_waiters(ctx)
  local size = redis.call('HLEN', ctx.waiters)
  if size <= 64 then
    return
  end
  -- A release calls this too, and must succeed even if the queue key has the wrong type.
  local queued = redis.pcall('ZCARD', ctx.queue)
  if type(queued) == 'table' then
    return
  end
  --@include has_field may_read_waiters stale_fields call_in_chunks
  local oversized = size > 2 * queued + 64
  if not oversized and (size <= 1024 or has_field(ctx.waiters, 'z')) then
    return
  end
  local readable, due = may_read_waiters(ctx, size, queued)
  if not readable or due > ctx.now then
    return
  elseif not oversized then
    -- Mark the hash as ours now, because it stays large after its long queue has drained.
    redis.call('HSET', ctx.waiters, 'z', ctx.stamp)
    return
  end
  -- Writing z first keeps the key and its expiry even if every other field is removed.
  redis.call('HSET', ctx.waiters, 'z', format_int(ctx.now + 10000000))
  call_in_chunks('HDEL', ctx.waiters, stale_fields(redis.call('HGETALL', ctx.waiters), ctx.now))
end

-- Returns the owner's tombstone or false, or nil and an error reply.
local function read_tombstone(waiters, owner)
  local tombstone = redis.pcall('HGET', waiters, 'v:' .. owner)
  if type(tombstone) == 'table' then
    return nil, key_error(waiters, 'hash', tombstone)
  end
  return tombstone, nil
end

-- Makes late requests of `owner` ineffective for `ttl` ms. The optional `reply` is what a repeated change gets.
local function write_tombstone(ctx, owner, ttl, reply)
  local expires_str = format_int(ctx.now + ttl * 1000)
  redis.call('HSET', ctx.waiters, 'v:' .. owner, reply and reply .. ' ' .. expires_str or expires_str)
  extend_expiry(ctx.waiters, ttl + 60000)
  sweep_waiters(ctx)
end

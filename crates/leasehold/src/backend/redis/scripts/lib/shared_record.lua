-- The record of a read-write lock, semaphore, latch, barrier or set of numbered permits, which is a hash with these
-- fields:
--   kind     leasehold:<kind>
--   mode     leasehold, which keeps Redisson's read-write lock out
--   used     u<sum of the shares>, or the remaining count of a latch
--   first    e<us>, before which no hold expires
--   born     b<us>, when a latch was closed. It distinguishes successive latches with the same name.
--   size     n<size>, which the latest holder of a semaphore requested. It is only for display.
--   <owner>  <state><share>[/<change number>]<extras> e<end, us> t<token> s<since, us> l<lease, ms> <who>
--   #<n>     o<owner>, which has the permit with this number
-- The state is h for a hold and g for an unclaimed grant. A latch has no owners and no `first`. The extras are further
-- items of the metadata, each after a +: n<number> for a numbered permit, and q<reason> for a request to stop.
--
-- A script keeps the record's totals in a table `record` = {used, first, born}, which these functions update. They
-- set `record.is_foreign` if they delete the record and foreign fields remain.

-- Parses an owner's field, or returns nil. `expires` is a number, and the other values are strings. `change` is '' or
-- '/<change number>'.
--   <state><share><change><extras> e<expires> t<token> s<since> l<lease> <who>
local function parse_hold(value)
  local state, share, change, extras, expires, token_str, since, lease, who =
    string.match(value or '', '^(%a)(%d+)([^ +]*)(%S*) e(%d+) t(%d+) s(%d+) l(%d+) ?(.*)$')
  return state and {
    state = state, share = share, change = change, extras = extras, expires = tonumber(expires), token = token_str,
    since = since, lease = lease, who = who,
  }
end

-- parse_hold and codec::shares::StoredHold read the result.
local function format_hold(hold)
  return string.format('%s%s%s%s e%.0f t%s s%s l%s %s',
    hold.state, hold.share, hold.change, hold.extras, hold.expires, hold.token, hold.since, hold.lease, hold.who)
end

local function hold_metadata(hold)
  local metadata = format_metadata(hold.token, hold.since, hold.lease)
  return hold.extras == '' and metadata or metadata .. string.gsub(hold.extras, '%+', ' ')
end

-- Reads the whole record and writes nothing. Returns the unexpired and the expired holds, each with its `owner`.
local function read_holds(name, now)
  local all, holds, expired = redis.call('HGETALL', name), {}, {}
  for i = 1, #all, 2 do
    -- The other fields have no space, and the pattern of parse_hold would be slow to reject their digits.
    local hold = string.find(all[i + 1], ' ', 1, true) and parse_hold(all[i + 1])
    if hold then
      hold.owner = all[i]
      local list = hold.expires > now and holds or expired
      list[#list + 1] = hold
    end
  end
  return holds, expired
end

-- Deletes the remaining fields of a record of `kind` that has no holds. Returns whether the key has foreign fields,
-- which are kept. This function and release_if_no_queue must know every field of a record.
local function delete_shared_record(name, kind)
  local fields = {'kind', 'mode', 'used', kind == 'l' and 'born' or 'first'}
  if kind == 's' or kind == 'n' then
    fields[#fields + 1] = 'size'
  end
  redis.call('HDEL', name, unpack(fields))
  return keep_foreign_fields(name)
end

-- Deletes the fields of `holds`, which are a result of read_holds.
local function delete_holds(name, kind, holds)
  local fields = {}
  for _, hold in ipairs(holds) do
    fields[#fields + 1] = hold.owner
    if kind == 'n' then
      --@include number_of
      fields[#fields + 1] = '#' .. number_of(hold)
    end
  end
  call_in_chunks('HDEL', name, fields)
end

-- Removes the expired holds, recomputes `record` and returns the other holds. It must not be called for a latch, whose
-- record it would delete.
local function purge_expired(ctx, record)
  local holds, expired = read_holds(ctx.name, ctx.now)
  local old_first = record.first
  record.used, record.first = 0, nil
  for _, hold in ipairs(holds) do
    record.used = record.used + hold.share
    record.first = math.min(record.first or hold.expires, hold.expires)
  end
  local unclaimed = {}
  for _, hold in ipairs(expired) do
    if hold.state == 'g' then
      unclaimed[client_of(hold.owner)] = hold.owner
    end
  end
  -- HDEL comes first, because a full server accepts it and then accepts the other writes.
  delete_holds(ctx.name, ctx.kind, expired)
  if #holds == 0 then
    record.is_foreign = delete_shared_record(ctx.name, ctx.kind)
  elseif #expired > 0 then
    redis.call('HSET', ctx.name, 'used', 'u' .. format_int(record.used), 'first', 'e' .. format_int(record.first))
  elseif record.first ~= old_first then
    -- Every hold was renewed. If a full server rejects this write, the next script reads the holds again.
    redis.pcall('HSET', ctx.name, 'first', 'e' .. format_int(record.first))
  end
  -- Holds must expire and be released even if the waiters key has the wrong type.
  if next(unclaimed) and redis.call('TYPE', ctx.waiters).ok == 'hash' then
    for _, owner in pairs(unclaimed) do
      expire_grant(ctx, owner)
    end
  end
  return holds
end

-- Returns all holds if there are few, and an empty list otherwise. The limit is low, because most requests read them.
-- It is higher if `may_have_missed_grants`: the request suggests that the client has lost a reply or a message.
local function holds_if_few(ctx, record, may_have_missed_grants)
  local limit = may_have_missed_grants and 256 or 16
  local fixed_fields = ctx.kind == 's' and 5 or ctx.kind == 'n' and 5 + limit or 4
  if not record.first or redis.call('HLEN', ctx.name) > limit + fixed_fields then
    return {}
  elseif ctx.kind == 'n' then
    -- load_record has purged the other kinds.
    --@include purge_expired
    return purge_expired(ctx, record)
  end
  return (read_holds(ctx.name, ctx.now))
end

-- Returns whether the holds are, on average, smaller than `share`. It counts them without reading them.
local function has_smaller_holds(ctx, record, share)
  if share <= 1 then
    return false
  end
  local fixed_fields = ctx.kind == 's' and 5 or 4
  return record.used < share * (redis.call('HLEN', ctx.name) - fixed_fields)
end

-- Returns `remaining` and HOLDER for the hold that expires first. The client rechecks at that expiry, in case the
-- holder has crashed. `holds` is the result of holds_if_few. If nothing expires, `remaining` is `otherwise`.
local function describe_blocker(ctx, record, holds, otherwise)
  local first = holds[1]
  for i = 2, #holds do
    if holds[i].expires < first.expires then
      first = holds[i]
    end
  end
  if first then
    return ms_until(first.expires, ctx.now), 'ours', first.owner, hold_metadata(first), first.who
  end
  local next_expiry = record.first
  if ctx.kind == 'n' then
    next_expiry = record.next_free
  end
  local remaining = next_expiry and ms_until(next_expiry, ctx.now) or otherwise
  if ctx.kind == 'l' and record.used > 0 then
    -- A latch with a time limit opens without a message when its key expires.
    local ttl = redis.call('PTTL', ctx.name)
    remaining = ttl > 0 and ttl or remaining
  end
  local state = record.used > 0 and 'several' or ''
  local owner, metadata, who = '', '', ''
  return remaining, state, owner, metadata, who
end

-- Returns whether an inspection may read the whole record in one call.
local function is_small_record(name)
  return redis.call('HLEN', name) <= 256
end

-- Returns whether `name` is a shared record whose holds have all expired. The key outlives them if a hold with a longer
-- lease was released.
local function is_abandoned(name, now)
  local earliest = read_shared_kind(name) and tonumber(string.sub(short_field(name, 'first') or '', #'e' + 1))
  if not earliest or earliest > now then
    return false
  end
  local function has_live_hold(fields)
    for position = 2, #fields, 2 do
      if tonumber(string.match(fields[position], '^%S+ e(%d+) ') or 0) > now then
        return true
      end
    end
    return false
  end
  --@include optional_call
  -- On Redis 6, optional_call cannot return a list.
  local call = redis.acl_check_cmd and optional_call or redis.pcall
  local sample = not is_small_record(name) and call('HSCAN', name, '0', 'COUNT', '64')
  local sampled_fields = sample and sample[2] or {}
  return not (has_live_hold(sampled_fields) or has_live_hold(redis.call('HGETALL', name)))
end

-- Like is_abandoned, but false for a hash that is too large for an inspection.
local function is_seen_abandoned(name, now)
  return is_small_record(name) and is_abandoned(name, now)
end

-- Deletes an abandoned record, so that another kind can use the name. Returns whether the key is gone.
local function delete_abandoned(name, now)
  if not is_abandoned(name, now) then
    return false
  end
  --@include read_holds delete_holds delete_shared_record
  local kind = read_shared_kind(name)
  local _, expired = read_holds(name, now)
  delete_holds(name, kind, expired)
  return not delete_shared_record(name, kind)
end

-- Returns the `kind` reply for an existing key that the caller's kind cannot use. `shared_kind` is the result of
-- read_shared_kind.
local function wrong_kind_reply(name, shared_kind, now)
  return {'kind', now, shared_kind or read_lock_record(name).has_prefix and 'x' or redis.call('TYPE', name).ok}
end

-- Reads the totals, and purges expired holds if `first` has passed. Numbered permits instead expire one at a time, when
-- their number is needed. Returns `record`, and a `kind` reply if another kind or a foreign value uses the name.
-- `trusted` skips the size checks, and is for a record in which the caller's owner has a field.
local function load_record(ctx, trusted)
  local record = {used = 0, first = nil, born = 0}
  local kind = not trusted and read_shared_kind(ctx.name)
  local fields = (trusted or kind == ctx.kind) and redis.call('HMGET', ctx.name, 'kind', 'used', 'first', 'born')
  if fields and fields[1] == 'leasehold:' .. ctx.kind then
    local used, first, born = fields[2], fields[3], fields[4]
    record.used = tonumber(string.sub(used or '', #'u' + 1)) or 0
    record.first = tonumber(string.sub(first or '', #'e' + 1))
    record.born = tonumber(string.sub(born or '', #'b' + 1)) or 0
    if record.first and record.first <= ctx.now and ctx.kind ~= 'n' then
      --@include purge_expired
      purge_expired(ctx, record)
    end
    return record, record.is_foreign and {'kind', ctx.now, 'hash'} or nil
  elseif redis.call('EXISTS', ctx.name) == 1 then
    --@include delete_abandoned wrong_kind_reply
    if not (kind and delete_abandoned(ctx.name, ctx.now)) then
      return record, wrong_kind_reply(ctx.name, trusted and read_shared_kind(ctx.name) or kind, ctx.now)
    end
  end
  --@include conflicting_waiter_kind
  local waiter_kind = conflicting_waiter_kind(ctx, redis.pcall)
  return record, waiter_kind and {'kind', ctx.now, waiter_kind}
end

-- Returns the unexpired hold of `owner` in a loaded record, or nil.
local function read_hold(ctx, record, owner)
  local hold = parse_hold(redis.call('HGET', ctx.name, owner))
  if hold and ctx.kind == 'n' and hold.expires <= ctx.now then
    --@include expire_numbered_hold
    expire_numbered_hold(ctx, record, owner, hold)
    return nil
  end
  return hold
end

-- Returns whether `share` of `capacity` is free, and an error reply if that is unknown. For numbered permits, sets
-- `record.number` for add_hold.
local function has_room(ctx, record, share, capacity)
  if ctx.kind ~= 'n' then
    return record.used + share <= capacity, nil
  end
  --@include find_number
  local number, failure = find_number(ctx, record, capacity)
  record.number = number
  return number ~= nil, failure
end

-- Returns the size that was set for a semaphore, which applies to all clients, or else the capacity in the request.
-- Caches the size in `record.size`, which is false if none is set, and keeps the request for add_hold.
local function effective_capacity(ctx, record, requested)
  record.requested = requested
  if record.size == nil then
    local size = ctx.kind == 's' and short_string(ctx.size)
    record.size = size and tonumber(size)
  end
  return record.size or tonumber(requested)
end

-- Writes a hold (state h) or a grant (state g) that expires in `ttl` ms. Returns its token. If no token can be issued,
-- returns nil and an error reply, and writes no hold. Its first write is INCR.
local function add_hold(ctx, record, owner, state, share, lease, ttl, who)
  local token, failure = issue_token(ctx.fence, ctx.fence_ttl, ctx.now)
  if not token then
    return nil, failure
  end
  local expires = ctx.now + ttl * 1000
  record.used, record.first = record.used + share, math.min(record.first or expires, expires)
  local value = format_hold({
    state = state, share = format_int(share), change = '', expires = expires, token = format_int(token),
    since = ctx.stamp, lease = lease, who = who, extras = record.number and '+n' .. record.number or '',
  })
  redis.call('HSET', ctx.name, 'kind', 'leasehold:' .. ctx.kind, 'mode', 'leasehold',
    'used', 'u' .. format_int(record.used), 'first', 'e' .. format_int(record.first), owner, value)
  -- A script can add many holds, so `record` remembers the size and the expiry that it has already written.
  if ctx.kind == 's' and record.written_size ~= record.requested then
    redis.call('HSET', ctx.name, 'size', 'n' .. format_int(record.requested))
    record.written_size = record.requested
  elseif ctx.kind == 'n' then
    --@include schedule_number
    redis.call('HSET', ctx.name, 'size', 'n' .. format_int(record.requested), '#' .. record.number, 'o' .. owner)
    schedule_number(ctx.size, record.number, expires, ttl)
  end
  if (record.written_ttl or 0) < tonumber(ttl) then
    extend_expiry(ctx.name, ttl)
    record.written_ttl = tonumber(ttl)
  end
  return token, nil
end

-- Extends a hold or grant to `lease` ms from now, or from its start if `fixed`, and marks it as claimed. Never shortens
-- it. `who` replaces the holder's description unless it is nil. `order` is the size key of numbered permits, or nil.
-- `grown` replaces the lease in the metadata unless it is nil. Returns one of:
--   {'yes', metadata, remaining}
--   {'no', 'absent' | 'foreign'}
--   {'err', message}
-- An expired hold is not revived even if its field still exists, because its share may have been granted again.
local function extend_hold(name, order, owner, lease, now, fixed, who, grown)
  local values = redis.pcall('HMGET', name, owner)
  local hold = parse_hold(values[1])
  if not hold or hold.expires <= now then
    --@include is_wrong_type require_writable read_shared_kind
    if values.err and not is_wrong_type(values) then
      return {'err', values.err}
    end
    local written = require_writable(name, redis.pcall)
    if type(written) == 'table' then
      return {'err', written.err}
    end
    local absent = read_shared_kind(name) or redis.call('EXISTS', name) == 0
    return {'no', absent and 'absent' or 'foreign'}
  end

  local ttl = lease
  if fixed then
    --@include fixed_lease_left
    ttl = fixed_lease_left(lease, hold.since, now)
  end
  hold.state, hold.expires, hold.who = 'h', math.max(hold.expires, now + ttl * 1000), who or hold.who
  hold.lease = grown or hold.lease
  local remaining = ms_until(hold.expires, now)
  -- The first write. A full server accepts PEXPIRE, and then the HSET.
  local extended = expire_later(name, remaining, redis.pcall)
  if type(extended) == 'table' then
    return {'err', extended.err}
  elseif extended == 0 then
    --@include restore_expiry
    restore_expiry(name, remaining)
  end
  local written = redis.pcall('HSET', name, owner, format_hold(hold))
  if type(written) == 'table' then
    return {'err', written.err}
  end
  if order then
    --@include schedule_number number_of
    schedule_number(order, number_of(hold), hold.expires, remaining)
  end
  return {'yes', hold_metadata(hold), remaining}
end

-- Returns the reply fields used, size, queued, requested and record. used and requested are the record's fields used and
-- size, and size is a semaphore's size after a resize. Each is '' if absent. record lists all fields and values, or none
-- if the client has to read them in pages. codec::shares::SharedRecord::new decodes the fields.
local function describe_shares(name, size_key, kind, queued)
  local size = kind == 's' and short_string(size_key) or ''
  local fields = is_small_record(name) and redis.call('HGETALL', name) or {}
  return short_field(name, 'used') or '', size, queued, short_field(name, 'size') or '', fields
end

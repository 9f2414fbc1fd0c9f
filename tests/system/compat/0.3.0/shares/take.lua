local name, queue, waiters = KEYS[1], KEYS[3], KEYS[4]
local owner, lease, fence_ttl, who = ARGV[1], ARGV[2], ARGV[3], ARGV[4]
local kind, share, requested_capacity = ARGV[6], tonumber(ARGV[7]), ARGV[8]
local queued_at = ARGV[9] == 'queued' and tonumber(ARGV[10])
local unanswered_for = ARGV[9] == 'unanswered' and tonumber(ARGV[10])
local function server_time()
  local time = redis.call('TIME')
  local stamp = time[1] .. string.sub('00000' .. time[2], -6)
  return tonumber(stamp), stamp
end
local function format_int(value)
  return string.format('%.0f', value)
end
local function parse_acquire(args)
  local claim, action, ticket, check_max, max_waiters, client, mode, channel =
    string.match(args[5], '^(%S+) (%S+) (%S+) (%S+) (%S+) (%S+) (%S+) (.*)$')
  return {
    owner = args[1], lease = args[2], who = args[4], claim = claim, waits = action == 'wait',
    ticket = ticket ~= '0' and ticket, check_max = check_max, max_waiters = tonumber(max_waiters), client = client,
    mode = mode, channel = channel,
    side_key_ttl = format_int(math.ceil(check_max * 1.125) + 60300),
  }
end
local function new_context(keys, kind, client, fence_ttl, now, stamp)
  return {
    name = keys[1], fence = keys[2], queue = keys[3], waiters = keys[4], size = keys[5],
    kind = kind, client = client, fence_ttl = fence_ttl, now = now, stamp = stamp,
  }
end
local function is_wrong_type(failure)
  return string.find(failure.err, 'WRONGTYPE', 1, true) ~= nil
end
local function key_error(key, expected_type, failure)
  if is_wrong_type(failure) then
    return redis.error_reply('WRONGTYPE ' .. key .. ' is not a ' .. expected_type)
  end
  return failure
end
local function require_writable(key, call)
  call = call or redis.call
  if redis.REDIS_VERSION_NUM then
    return call('PEXPIRE', key, 1, 'GT')
  end
  local command = {'HDEL', key, 'leasehold:no such field'}
  local reply = redis.pcall(unpack(command))
  if type(reply) == 'table' and not string.find(reply.err, 'WRONGTYPE', 1, true) then
    return call(unpack(command))
  end
  return 0
end
local function ms_until(timestamp, now)
  return math.ceil((timestamp - now) / 1000)
end
local function read_ticket(ctx, owner)
  local ticket = redis.pcall('ZSCORE', ctx.queue, owner)
  if type(ticket) == 'table' and ticket.err then
    return nil, key_error(ctx.queue, 'sorted set', ticket)
  end
  return ticket, nil
end
local function try_has_field(key, field)
  local found = redis.pcall('HEXISTS', key, field)
  if type(found) == 'table' and not is_wrong_type(found) then
    return false, found
  end
  return found == 1, nil
end
local function has_field(key, field)
  local found, failure = try_has_field(key, field)
  if failure then
    redis.call('HEXISTS', key, field)
  end
  return found
end
local function optional_call(...)
  if not redis.acl_check_cmd then
    local reply = redis.pcall(...)
    return type(reply) ~= 'table' and reply or nil
  end
  local known, allowed = pcall(redis.acl_check_cmd, ...)
  if known and allowed then
    return redis.pcall(...)
  end
  return nil
end
local function max_length()
  return 1024
end
local function short_field(key, field)
  local length = optional_call('HSTRLEN', key, field)
  if type(length) == 'number' and (length == 0 or length > max_length()) then
    return false
  end
  local value = redis.call('HGET', key, field)
  return value and value ~= '' and #value <= max_length() and value
end
local function read_shared_kind(name)
  return has_field(name, 'used') and string.match(short_field(name, 'kind') or '', '^leasehold:(%a)$')
end
local function parse_hold(value)
  local state, share, change, extras, expires, token_str, since, lease, who =
    string.match(value or '', '^(%a)(%d+)([^ +]*)(%S*) e(%d+) t(%d+) s(%d+) l(%d+) ?(.*)$')
  return state and {
    state = state, share = share, change = change, extras = extras, expires = tonumber(expires), token = token_str,
    since = since, lease = lease, who = who,
  }
end
local function read_holds(name, now)
  local all, holds, expired = redis.call('HGETALL', name), {}, {}
  for i = 1, #all, 2 do
    local hold = parse_hold(all[i + 1])
    if hold then
      hold.owner = all[i]
      local list = hold.expires > now and holds or expired
      list[#list + 1] = hold
    end
  end
  return holds, expired
end
local function client_of(owner)
  return string.match(owner, '^[^:]*')
end
local function call_in_chunks(command, key, members)
  for i = 1, #members, 1000 do
    redis.call(command, key, unpack(members, i, math.min(i + 999, #members)))
  end
end
local function parse_liveness(entry)
  local deadline, mode, channel = string.match(entry or '', '^(%d+) (%a) (.*)$')
  return deadline and tonumber(deadline), mode, channel
end
local function expire_grant(ctx, grant)
  if not grant then
    return
  end
  local client = string.match(grant, '^([^:]+):')
  if client and client ~= ctx.client then
    local deadline, mode, channel = parse_liveness(redis.call('HGET', ctx.waiters, 'c:' .. client))
    if deadline and deadline > ctx.now then
      redis.call('HSET', ctx.waiters, 'c:' .. client, ctx.stamp .. ' ' .. mode .. ' ' .. channel)
    end
  end
  redis.call('HDEL', ctx.waiters, 'g')
end
local function purge_expired(ctx, record)
  local holds, expired = read_holds(ctx.name, ctx.now)
  local old_first = record.first
  record.used, record.first = 0, nil
  for _, hold in ipairs(holds) do
    record.used = record.used + hold.share
    record.first = math.min(record.first or hold.expires, hold.expires)
  end
  local fields, unclaimed = {}, {}
  for _, hold in ipairs(expired) do
    fields[#fields + 1] = hold.owner
    if ctx.kind == 'n' then
      local function number_of(permit)
        return string.match(permit.extras, '^%+n(%d+)')
      end
      fields[#fields + 1] = '#' .. number_of(hold)
    end
    if hold.state == 'g' then
      unclaimed[client_of(hold.owner)] = hold.owner
    end
  end
  call_in_chunks('HDEL', ctx.name, fields)
  if #holds == 0 then
    redis.call('DEL', ctx.name)
  elseif #expired > 0 then
    redis.call('HSET', ctx.name, 'used', 'u' .. format_int(record.used), 'first', 'e' .. format_int(record.first))
  elseif record.first ~= old_first then
    redis.pcall('HSET', ctx.name, 'first', 'e' .. format_int(record.first))
  end
  if next(unclaimed) and redis.call('TYPE', ctx.waiters).ok == 'hash' then
    for _, owner in pairs(unclaimed) do
      expire_grant(ctx, owner)
    end
  end
  return holds
end
local function read_lock_fields(name)
  local length = optional_call('HSTRLEN', name, 'owner')
  if type(length) == 'number' then
    if length == 0 or length > max_length() or redis.call('HSTRLEN', name, 'f') > max_length()
      or redis.call('HSTRLEN', name, 'who') > max_length() then
      return {}
    end
    return redis.call('HMGET', name, 'owner', 'f', 'who')
  end
  if not (has_field(name, 'owner') and has_field(name, 'f')) then
    return {}
  end
  local fields = redis.call('HMGET', name, 'owner', 'f', 'who')
  return math.max(#fields[1], #fields[2], #(fields[3] or '')) <= max_length() and fields or {}
end
local function read_lock_record(name)
  local fields = read_lock_fields(name)
  return {
    owner = fields[1] and string.sub(fields[1], 2),
    has_prefix = string.sub(fields[1] or '', 1, 1) == 'o',
    metadata = fields[2] or '',
    who = fields[3] or '',
  }
end
local function wrong_kind_reply(name, shared_kind, now)
  return {'kind', now, shared_kind or read_lock_record(name).has_prefix and 'x' or redis.call('TYPE', name).ok}
end
local function parse_waiter(entry)
  return string.match(entry or '', '^(%d+) (%d+) (%a) (%d+)/?(%d*) (%S+)')
end
local function conflicting_waiter_kind(ctx, call)
  local owner = call('ZRANGE', ctx.queue, '0', '0')[1]
  local entry = owner and call('HGET', ctx.waiters, 'w:' .. owner)
  local _, _, kind = parse_waiter(type(entry) == 'string' and entry)
  return kind ~= ctx.kind and kind
end
local function load_record(ctx, trusted)
  local record = {used = 0, first = nil, born = 0}
  local kind = not trusted and read_shared_kind(ctx.name)
  local fields = (trusted or kind == ctx.kind) and redis.call('HMGET', ctx.name, 'kind', 'used', 'first', 'born')
  if fields and fields[1] == 'leasehold:' .. ctx.kind then
    record.used = tonumber(string.sub(fields[2] or '', 2)) or 0
    record.first = tonumber(string.sub(fields[3] or '', 2))
    record.born = tonumber(string.sub(fields[4] or '', 2)) or 0
    if record.first and record.first <= ctx.now and ctx.kind ~= 'n' then
      purge_expired(ctx, record)
    end
    return record, nil
  elseif redis.call('EXISTS', ctx.name) == 1 then
    return record, wrong_kind_reply(ctx.name, trusted and read_shared_kind(ctx.name) or kind, ctx.now)
  end
  local waiter_kind = conflicting_waiter_kind(ctx, redis.pcall)
  return record, waiter_kind and {'kind', ctx.now, waiter_kind}
end
local function read_hold(ctx, record, owner)
  local hold = parse_hold(redis.call('HGET', ctx.name, owner))
  if hold and ctx.kind == 'n' and hold.expires <= ctx.now then
    local function number_of(permit)
      return string.match(permit.extras, '^%+n(%d+)')
    end
    local function expire_numbered_hold(ctx, record, owner, hold)
      record.used = record.used - 1
      if record.used > 0 then
        redis.call('HDEL', ctx.name, owner, '#' .. number_of(hold))
        redis.call('HSET', ctx.name, 'used', 'u' .. format_int(record.used))
      else
        redis.call('DEL', ctx.name)
        record.used, record.first = 0, nil
      end
      if hold.state == 'g' and redis.call('TYPE', ctx.waiters).ok == 'hash' then
        expire_grant(ctx, owner)
      end
    end
    expire_numbered_hold(ctx, record, owner, hold)
    return nil
  end
  return hold
end
local function short_string(key)
  local length = optional_call('STRLEN', key)
  if type(length) == 'number' and (length == 0 or length > max_length()) then
    return false
  end
  local value = redis.pcall('GET', key)
  return type(value) == 'string' and value ~= '' and #value <= max_length() and value
end
local function effective_capacity(ctx, record, requested)
  record.requested = requested
  if record.size == nil then
    local size = ctx.kind == 's' and short_string(ctx.size)
    record.size = size and tonumber(size)
  end
  return record.size or tonumber(requested)
end
local function has_room(ctx, record, share, capacity)
  if ctx.kind ~= 'n' then
    return record.used + share <= capacity, nil
  end
  local function expire_later(key, ttl, call)
    if redis.REDIS_VERSION_NUM then
      return call('PEXPIRE', key, ttl, 'GT')
    end
    local remaining = call('PTTL', key)
    if type(remaining) == 'table' then
      return remaining
    elseif remaining >= 0 and remaining < tonumber(ttl) then
      return call('PEXPIRE', key, ttl)
    end
    return require_writable(key, call)
  end
  local function restore_expiry(key, ttl)
    local remaining = redis.call('PTTL', key)
    if remaining ~= -1 then
      return remaining
    end
    redis.call('PEXPIRE', key, ttl)
    return ttl
  end
  local function extend_expiry(key, ttl)
    if expire_later(key, ttl, redis.call) == 1 then
      return ttl
    end
    return restore_expiry(key, ttl)
  end
  local function order_retention()
    return 86400000
  end
  local function first_in_order(ctx, capacity)
    local order = ctx.size
    local entries = redis.pcall('ZRANGE', order, '0', '1', 'WITHSCORES')
    if entries.err then
      return nil, key_error(order, 'sorted set', entries)
    elseif #entries == 0 then
      entries = {'next', '0'}
    elseif entries[1] ~= 'next' then
      local rank = redis.call('ZRANK', order, 'next')
      if not rank then
        return nil, redis.error_reply('WRONGTYPE ' .. order .. ' is not a list of numbered permits')
      elseif tonumber(entries[1]) < capacity then
        return {entries[1], 0}, nil
      end
      entries = redis.call('ZRANGE', order, rank, rank + 1, 'WITHSCORES')
    end
    local unused = entries[2]
    if tonumber(unused) >= capacity then
      return {entries[3], tonumber(entries[4])}, nil
    end
    redis.call('ZADD', order, unused + 1, 'next')
    redis.call('ZADD', order, unused, unused)
    extend_expiry(order, order_retention())
    return {unused, 0}, nil
  end
  local function number_of(permit)
    return string.match(permit.extras, '^%+n(%d+)')
  end
  local function expire_numbered_hold(ctx, record, owner, hold)
    record.used = record.used - 1
    if record.used > 0 then
      redis.call('HDEL', ctx.name, owner, '#' .. number_of(hold))
      redis.call('HSET', ctx.name, 'used', 'u' .. format_int(record.used))
    else
      redis.call('DEL', ctx.name)
      record.used, record.first = 0, nil
    end
    if hold.state == 'g' and redis.call('TYPE', ctx.waiters).ok == 'hash' then
      expire_grant(ctx, owner)
    end
  end
  local function number_held_until(ctx, record, number)
    local owner = record.used > 0 and redis.call('HGET', ctx.name, '#' .. number)
    local hold = owner and parse_hold(redis.call('HGET', ctx.name, string.sub(owner, 2)))
    if hold and hold.expires <= ctx.now then
      expire_numbered_hold(ctx, record, string.sub(owner, 2), hold)
      return nil
    end
    return hold and hold.expires or nil
  end
  local function unlink(key)
    if type(optional_call('UNLINK', key)) ~= 'number' then
      redis.call('DEL', key)
    end
  end
  local function find_number(ctx, record, capacity)
    local rebuilt = false
    while true do
      local entry, failure = first_in_order(ctx, capacity)
      if not entry then
        return nil, failure
      end
      local number, score = entry[1], entry[2]
      local in_range = tonumber(number) < capacity
      local held_until = number_held_until(ctx, record, number)
      if not held_until and in_range then
        return number, nil
      elseif held_until ~= score then
        redis.call('ZADD', ctx.size, held_until and format_int(held_until) or number, number)
      elseif record.used < capacity and not rebuilt then
        rebuilt = true
        unlink(ctx.size)
      else
        record.next_free = held_until
        return nil, nil
      end
    end
  end
  local number, failure = find_number(ctx, record, capacity)
  record.number = number
  return number ~= nil, failure
end
local function issue_token(fence, fence_ttl, now)
  local fault
  local token = redis.pcall('INCR', fence)
  if type(token) == 'table' then
    token, fault = nil, token
    if string.find(fault.err, '^%-?WRONGTYPE ') or string.find(fault.err, '^%-?ERR value ')
      or string.find(fault.err, '^%-?ERR increment ') then
      fault = {err = 'COUNTER ' .. fence .. ' cannot be counted up: ' .. fault.err}
    end
  elseif token > 9007199254740990 or token < 1 then
    local previous = string.format('%.0f', token - 1)
    if math.abs(token) >= 2 ^ 53 then
      local text = redis.call('GET', fence)
      local high, low = tonumber(string.sub(text, 1, -10)), string.sub(text, -9) + (token < 0 and 1 or -1)
      local carry = (low < 0 or low == 1e9) and 1 or 0
      previous = string.format('%.0f', high - carry) .. string.sub(string.format('%.0f', low + 2e9), -9)
    end
    redis.call('SET', fence, previous, 'KEEPTTL')
    token, fault = nil, {err = 'COUNTER ' .. fence .. ' is out of range'}
  elseif fence_ttl == '-1' then
    token = math.max(token, now)
    redis.call('SET', fence, string.format('%.0f', token))
  elseif fence_ttl ~= '0' then
    token = math.max(token, now)
    local option, expiry = 'PXAT', math.ceil(token / 1000) + fence_ttl
    if not redis.REDIS_VERSION_NUM then
      local clock = redis.call('TIME')
      option, expiry = 'PX', math.max(1, expiry - clock[1] * 1000 - math.floor(clock[2] / 1000))
    end
    redis.call('SET', fence, string.format('%.0f', token), option, string.format('%.0f', expiry))
  elseif redis.pcall('PTTL', fence) ~= -1 then
    redis.call('SET', fence, string.format('%.0f', token))
  end
  return token, fault
end
local function format_hold(hold)
  return string.format('%s%s%s%s e%.0f t%s s%s l%s %s',
    hold.state, hold.share, hold.change, hold.extras, hold.expires, hold.token, hold.since, hold.lease, hold.who)
end
local function expire_later(key, ttl, call)
  if redis.REDIS_VERSION_NUM then
    return call('PEXPIRE', key, ttl, 'GT')
  end
  local remaining = call('PTTL', key)
  if type(remaining) == 'table' then
    return remaining
  elseif remaining >= 0 and remaining < tonumber(ttl) then
    return call('PEXPIRE', key, ttl)
  end
  return require_writable(key, call)
end
local function restore_expiry(key, ttl)
  local remaining = redis.call('PTTL', key)
  if remaining ~= -1 then
    return remaining
  end
  redis.call('PEXPIRE', key, ttl)
  return ttl
end
local function extend_expiry(key, ttl)
  if expire_later(key, ttl, redis.call) == 1 then
    return ttl
  end
  return restore_expiry(key, ttl)
end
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
  if ctx.kind == 's' then
    redis.call('HSET', ctx.name, 'size', 'n' .. format_int(record.requested))
  elseif ctx.kind == 'n' then
    local function order_retention()
      return 86400000
    end
    local function schedule_number(order, number, free_at, ttl)
      if type(redis.pcall('ZADD', order, 'XX', format_int(free_at), number)) == 'number' and ttl then
        redis.call('PEXPIRE', order, format_int(ttl + order_retention()))
      end
    end
    redis.call('HSET', ctx.name, 'size', 'n' .. format_int(record.requested), '#' .. record.number, 'o' .. owner)
    schedule_number(ctx.size, record.number, expires, ttl)
  end
  extend_expiry(ctx.name, ttl)
  return token, nil
end
local now, stamp = server_time()
local request = parse_acquire(ARGV)
local ctx = new_context(KEYS, kind, request.client, fence_ttl, now, stamp)
local fields = redis.pcall('HMGET', waiters, 'v:' .. owner, 'w:' .. owner, 'm:' .. ctx.client, 'o:' .. owner)
if fields.err then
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
if mailbox then
  local function format_grant(owner, token, time)
    return owner .. ' ' .. format_int(token or 0) .. ' ' .. format_int(time)
  end
  local function read_mailbox(ctx, request, mailbox, has_record)
    local grants, kept, marks, passed = {}, {}, {}, false
    for owner, token_str, expires_str in string.gmatch(mailbox, '(%S+) (%d+) (%d+)') do
      local expires = tonumber(expires_str)
      local valid = expires > ctx.now
      if token_str == '0' then
        local shortened = ctx.now + request.check_max * 3000
        if ctx.kind == 'b' and shortened < expires then
          marks[#marks + 1] = 'o:' .. owner
          marks[#marks + 1] = expires_str
        end
        expires = math.min(expires, shortened)
      elseif valid then
        local hold = has_record and parse_hold(redis.call('HGET', ctx.name, owner))
        valid = hold and hold.state == 'g' and hold.token == token_str
      end
      if valid then
        kept[#kept + 1] = ' ' .. format_grant(owner, token_str, expires)
        if owner ~= request.owner then
          grants[#grants + 1] = format_grant(owner, token_str, ms_until(expires, ctx.now))
        elseif token_str == '0' then
          passed = true
        end
      end
    end
    require_writable(ctx.name)
    call_in_chunks('HSET', ctx.waiters, marks)
    if #kept > 0 then
      redis.call('HSET', ctx.waiters, 'm:' .. ctx.client, table.concat(kept))
    else
      redis.call('HDEL', ctx.waiters, 'm:' .. ctx.client)
    end
    return table.concat(grants, ' '), passed
  end
  grants, passed = read_mailbox(ctx, request, mailbox, not wrong_kind)
end
if barrier_mark then
  local function hash_exceeds(key, bytes)
    local usage = optional_call('MEMORY', 'USAGE', key, 'SAMPLES', '0')
    return type(usage) == 'number' and usage > bytes
  end
  local function may_read_waiters(ctx, size, queued)
    local due = tonumber(short_field(ctx.waiters, 'z') or '')
    if due and due > 1e15 then
      return true, due
    end
    local max_bytes = 65536 + size * (max_length() + #ctx.name)
    return size <= 2 * queued + 4096 and not hash_exceeds(ctx.waiters, max_bytes), 0
  end
  local function belongs_to(owner, client)
    return string.sub(owner, 1, #client + 1) == client .. ':'
  end
  local function format_grant(owner, token, time)
    return owner .. ' ' .. format_int(token or 0) .. ' ' .. format_int(time)
  end
  local function list_passed_owners(ctx, except)
    local readable = may_read_waiters(ctx, redis.call('HLEN', ctx.waiters), redis.call('ZCARD', ctx.queue))
    local all, grants = readable and redis.call('HGETALL', ctx.waiters) or {}, {}
    for i = 1, #all, 2 do
      local owner = string.match(all[i], '^o:(.*)$')
      if owner and owner ~= except and belongs_to(owner, ctx.client) then
        grants[#grants + 1] = ' ' .. format_grant(owner, 0, 1000)
      end
    end
    return table.concat(grants)
  end
  grants, passed = grants .. list_passed_owners(ctx, owner), true
  require_writable(name)
end
if passed then
  return {'held', now, 0, grants, 0, 0, 0}
elseif wrong_kind then
  return wrong_kind
end
local mark_may_have_expired = (queued_at and now - queued_at >= 60000000) or (unanswered_for or 0) >= 50000
if kind == 'b' and not queued_ticket and mark_may_have_expired then
  require_writable(name)
  return {'void', now, 0, grants}
end
local own_hold = read_hold(ctx, record, owner)
if own_hold then
  local function format_grant(owner, token, time)
    return owner .. ' ' .. format_int(token or 0) .. ' ' .. format_int(time)
  end
  local function list_new_grants(outcome, client, except)
    local grants = {}
    for _, waiter in ipairs(outcome.served) do
      if waiter.client == client and waiter.owner ~= except then
        grants[#grants + 1] = format_grant(waiter.owner, waiter.token, waiter.ttl)
      end
    end
    return table.concat(grants, ' ')
  end
  local function belongs_to(owner, client)
    return string.sub(owner, 1, #client + 1) == client .. ':'
  end
  local function list_caller_grants(ctx, outcome, holds, except)
    if #holds == 0 then
      return list_new_grants(outcome, ctx.client, except)
    end
    local grants = {}
    for _, hold in ipairs(holds) do
      if hold.state == 'g' and hold.owner ~= except and belongs_to(hold.owner, ctx.client) then
        grants[#grants + 1] = format_grant(hold.owner, hold.token, ms_until(hold.expires, ctx.now))
      end
    end
    return table.concat(grants, ' ')
  end
  local function new_outcome(channels)
    return {served = {}, channels = channels or {}, blocked = false, truncated = false, more = false}
  end
  local function holds_if_few(ctx, record, limit)
    local fixed_fields = ctx.kind == 's' and 5 or ctx.kind == 'n' and 5 + limit or 4
    return record.first and redis.call('HLEN', ctx.name) <= limit + fixed_fields and purge_expired(ctx, record) or {}
  end
  local function number_of(permit)
    return string.match(permit.extras, '^%+n(%d+)')
  end
  require_writable(name)
  grants = grants .. ' ' .. list_caller_grants(ctx, new_outcome(), holds_if_few(ctx, record, 256), owner)
  local unclaimed = own_hold.state == 'g' and 1 or 0
  return {'held', now, 0, grants, own_hold.token, ms_until(own_hold.expires, now), unclaimed, number_of(own_hold)}
end
local capacity = effective_capacity(ctx, record, requested_capacity)
local queued = redis.call('ZCARD', queue)
local estimated_arrival = unanswered_for and now >= record.born and now - unanswered_for * 900
local arrived = request.ticket and tonumber(request.ticket) or estimated_arrival
local latch_opened = kind == 'l' and arrived and arrived < record.born
local has_share, room_failure
if not queued_ticket then
  has_share, room_failure = has_room(ctx, record, share, capacity)
end
if room_failure then
  return room_failure
elseif latch_opened or (queued == 0 and has_share and kind ~= 'b') then
  if share > 0 then
    local token, failure = add_hold(ctx, record, owner, 'h', share, lease, lease, who)
    return failure or {'held', now, 0, grants, token, lease, 0, record.number}
  end
  require_writable(name)
  if latch_opened then
    local function waiter_fields(owners)
      local fields = {}
      for i = 1, #owners do
        fields[i] = 'w:' .. owners[i]
      end
      return fields
    end
    local function remove_waiters(ctx, owners)
      call_in_chunks('ZREM', ctx.queue, owners)
      call_in_chunks('HDEL', ctx.waiters, waiter_fields(owners))
    end
    remove_waiters(ctx, {owner})
  end
  return {'held', now, 0, grants, 0, 0, 0}
end
local function queue_is_full(ctx, request, queued_ticket)
  if not request.waits or queued_ticket or request.ticket or request.max_waiters == 0 then
    return false, nil
  end
  local waiting = redis.call('ZCARD', ctx.queue)
  if waiting < request.max_waiters then
    return false, nil
  end
  local function new_client_cache(ctx, limit)
    return {status = {[ctx.client] = 'live'}, channels = {}, uncounted = false, capacity = limit}
  end
  local function is_shard_channel(channel)
    return string.sub(channel, -1) == '}'
  end
  local function count_subscribers(channel)
    local reply = redis.pcall('PUBSUB', is_shard_channel(channel) and 'SHARDNUMSUB' or 'NUMSUB', channel)
    return reply.err and -1 or reply[2]
  end
  local function client_status(deadline, mode, subscribers, now)
    local late = deadline <= now
    if subscribers < 1 and deadline + 60000000 <= now then
      return 'gone'
    elseif (mode == 'c' and subscribers == 0) or (mode == 'p' and late) then
      return 'unreachable'
    end
    return late and 'late' or 'live'
  end
  local function classify_clients(ctx, cache, clients)
    local status, added, fields = cache.status, {}, {}
    for i = 1, #clients do
      local client = clients[i]
      if client and not status[client] and #added < cache.capacity then
        status[client] = 'gone'
        added[#added + 1] = client
        fields[#added] = 'c:' .. client
      end
    end
    if #added == 0 then
      return
    end
    cache.capacity = cache.capacity - #added
    local entries = redis.call('HMGET', ctx.waiters, unpack(fields))
    local known, deadlines, modes, channels = {}, {}, {}, {}
    for i = 1, #added do
      local deadline, mode, channel = parse_liveness(entries[i])
      if deadline then
        local n = #known + 1
        known[n], deadlines[n], modes[n], channels[n] = added[i], deadline, mode, channel
      end
    end
    if #known == 0 then
      return
    end
    local sharded = is_shard_channel(channels[1])
    local counts = redis.pcall('PUBSUB', sharded and 'SHARDNUMSUB' or 'NUMSUB', unpack(channels))
    for n = 1, #known do
      local subscribers = counts.err and -1 or counts[2 * n]
      if is_shard_channel(channels[n]) ~= sharded then
        subscribers = count_subscribers(channels[n])
      end
      cache.uncounted = cache.uncounted or subscribers == -1
      status[known[n]] = client_status(deadlines[n], modes[n], subscribers, ctx.now)
      if modes[n] ~= 'p' then
        cache.channels[known[n]] = channels[n]
      end
    end
  end
  local function classify_owners(ctx, owners)
    local cache, clients = new_client_cache(ctx, #owners), {}
    for i = 1, #owners do
      clients[i] = client_of(owners[i])
    end
    classify_clients(ctx, cache, clients)
    return cache, clients
  end
  local owners, gone = redis.call('ZRANGE', ctx.queue, 0, 511), {}
  local cache, clients = classify_owners(ctx, owners)
  for i = 1, #owners do
    local status = cache.status[clients[i]]
    if status == 'gone' then
      gone[#gone + 1] = owners[i]
    end
    if status == 'gone' or status == 'unreachable' then
      waiting = waiting - 1
    end
  end
  return waiting >= request.max_waiters, gone
end
local function format_waiter(ctx, request, share)
  return request.lease .. ' ' .. request.claim .. ' ' .. ctx.kind .. ' ' .. share .. ' ' .. ctx.client
    .. ' ' .. request.who
end
local function enqueue(ctx, request, share, stored, will_serve, gone, min_ticket)
  local extend_first = will_serve or stored.ticket
  if extend_first then
    extend_expiry(ctx.queue, request.side_key_ttl)
  end
  if not request.waits then
    return nil
  end
  local ticket = request.ticket or stored.ticket
  if not ticket then
    local last = redis.call('ZRANGE', ctx.queue, '-1', '-1', 'WITHSCORES')[2]
    local least = math.max((tonumber(last) or 0) + 1, min_ticket or 0)
    ticket = least > ctx.now and format_int(least) or ctx.stamp
  end
  local moved_back = ctx.kind == 'b' and stored.ticket and tonumber(stored.ticket) > tonumber(ticket)
  if ticket ~= stored.ticket and not moved_back then
    redis.call('ZADD', ctx.queue, ticket, request.owner)
    if not extend_first then
      extend_expiry(ctx.queue, request.side_key_ttl)
    end
  end
  local entry = format_waiter(ctx, request, share)
  if entry ~= stored.entry then
    redis.call('HSET', ctx.waiters, 'w:' .. request.owner, entry)
  end
  if will_serve then
    extend_expiry(ctx.waiters, request.side_key_ttl)
  end
  if gone then
    local function waiter_fields(owners)
      local fields = {}
      for i = 1, #owners do
        fields[i] = 'w:' .. owners[i]
      end
      return fields
    end
    local function remove_waiters(ctx, owners)
      call_in_chunks('ZREM', ctx.queue, owners)
      call_in_chunks('HDEL', ctx.waiters, waiter_fields(owners))
    end
    remove_waiters(ctx, gone)
  end
  return ticket
end
local function format_liveness(ctx, request, remaining)
  local interval = math.min(tonumber(remaining), request.check_max)
  if interval < 0 then
    interval = request.check_max
  end
  local deadline = ctx.now + interval * 1125 + 300000
  return format_int(deadline) .. ' ' .. request.mode .. ' ' .. request.channel
end
local function sweep_waiters(ctx)
  local size = redis.call('HLEN', ctx.waiters)
  if size <= 64 then
    return
  end
  local queued = redis.pcall('ZCARD', ctx.queue)
  if type(queued) == 'table' then
    return
  end
  local function hash_exceeds(key, bytes)
    local usage = optional_call('MEMORY', 'USAGE', key, 'SAMPLES', '0')
    return type(usage) == 'number' and usage > bytes
  end
  local function may_read_waiters(ctx, size, queued)
    local due = tonumber(short_field(ctx.waiters, 'z') or '')
    if due and due > 1e15 then
      return true, due
    end
    local max_bytes = 65536 + size * (max_length() + #ctx.name)
    return size <= 2 * queued + 4096 and not hash_exceeds(ctx.waiters, max_bytes), 0
  end
  local function stale_fields(all, now)
    local in_use, stale = {}, {}
    for i = 1, #all, 2 do
      if string.sub(all[i], 1, 2) == 'w:' then
        local _, _, _, _, _, client = parse_waiter(all[i + 1])
        if client then
          in_use['c:' .. client] = true
        end
      end
    end
    for i = 1, #all, 2 do
      local prefix = string.sub(all[i], 1, 2)
      local expires = (prefix == 'v:' or prefix == 'm:' or prefix == 'o:')
        and (tonumber(string.match(all[i + 1], '%d+$')) or 0)
      if (expires and expires <= now) or (prefix == 'c:' and not in_use[all[i]]) then
        stale[#stale + 1] = all[i]
      end
    end
    return stale
  end
  local oversized = size > 2 * queued + 64
  if not oversized and (size <= 1024 or has_field(ctx.waiters, 'z')) then
    return
  end
  local readable, due = may_read_waiters(ctx, size, queued)
  if not readable or due > ctx.now then
    return
  elseif not oversized then
    redis.call('HSET', ctx.waiters, 'z', ctx.stamp)
    return
  end
  redis.call('HSET', ctx.waiters, 'z', format_int(ctx.now + 10000000))
  call_in_chunks('HDEL', ctx.waiters, stale_fields(redis.call('HGETALL', ctx.waiters), ctx.now))
end
local function write_liveness(ctx, request, remaining)
  redis.call('HSET', ctx.waiters, 'c:' .. ctx.client, format_liveness(ctx, request, remaining))
  extend_expiry(ctx.waiters, request.side_key_ttl)
  sweep_waiters(ctx)
end
local function is_shard_channel(channel)
  return string.sub(channel, -1) == '}'
end
local function count_subscribers(channel)
  local reply = redis.pcall('PUBSUB', is_shard_channel(channel) and 'SHARDNUMSUB' or 'NUMSUB', channel)
  return reply.err and -1 or reply[2]
end
local function own_subscribers(request)
  return request.mode == 'p' and -1 or count_subscribers(request.channel)
end
local function queue_status(ctx, request, stored)
  local rank = redis.call('ZRANK', ctx.queue, request.owner) or 0
  local missing = request.ticket and not stored.ticket
  return rank, missing and 1 or 0, own_subscribers(request)
end
local function holds_if_few(ctx, record, limit)
  local fixed_fields = ctx.kind == 's' and 5 or ctx.kind == 'n' and 5 + limit or 4
  return record.first and redis.call('HLEN', ctx.name) <= limit + fixed_fields and purge_expired(ctx, record) or {}
end
local function format_metadata(token_str, since, lease)
  return 't' .. token_str .. ' s' .. since .. ' l' .. lease
end
local function hold_metadata(hold)
  local metadata = format_metadata(hold.token, hold.since, hold.lease)
  return hold.extras == '' and metadata or metadata .. string.gsub(hold.extras, '%+', ' ')
end
local function new_client_cache(ctx, limit)
  return {status = {[ctx.client] = 'live'}, channels = {}, uncounted = false, capacity = limit}
end
local function new_outcome(channels)
  return {served = {}, channels = channels or {}, blocked = false, truncated = false, more = false}
end
local function waiter_fields(owners)
  local fields = {}
  for i = 1, #owners do
    fields[i] = 'w:' .. owners[i]
  end
  return fields
end
local function read_queue_page(ctx, from)
  local owners = redis.call('ZRANGE', ctx.queue, from, from == 0 and 0 or from + 63)
  return owners, #owners > 0 and redis.call('HMGET', ctx.waiters, unpack(waiter_fields(owners))) or {}
end
local function parse_shared_waiter(ctx, owner, entry)
  local lease, claim, kind, share, capacity, client = parse_waiter(entry)
  return kind == ctx.kind and capacity ~= '' and {
    owner = owner, client = client, lease = tonumber(lease), claim = tonumber(claim), share = tonumber(share),
    capacity = tonumber(capacity),
  }
end
local function client_status(deadline, mode, subscribers, now)
  local late = deadline <= now
  if subscribers < 1 and deadline + 60000000 <= now then
    return 'gone'
  elseif (mode == 'c' and subscribers == 0) or (mode == 'p' and late) then
    return 'unreachable'
  end
  return late and 'late' or 'live'
end
local function classify_clients(ctx, cache, clients)
  local status, added, fields = cache.status, {}, {}
  for i = 1, #clients do
    local client = clients[i]
    if client and not status[client] and #added < cache.capacity then
      status[client] = 'gone'
      added[#added + 1] = client
      fields[#added] = 'c:' .. client
    end
  end
  if #added == 0 then
    return
  end
  cache.capacity = cache.capacity - #added
  local entries = redis.call('HMGET', ctx.waiters, unpack(fields))
  local known, deadlines, modes, channels = {}, {}, {}, {}
  for i = 1, #added do
    local deadline, mode, channel = parse_liveness(entries[i])
    if deadline then
      local n = #known + 1
      known[n], deadlines[n], modes[n], channels[n] = added[i], deadline, mode, channel
    end
  end
  if #known == 0 then
    return
  end
  local sharded = is_shard_channel(channels[1])
  local counts = redis.pcall('PUBSUB', sharded and 'SHARDNUMSUB' or 'NUMSUB', unpack(channels))
  for n = 1, #known do
    local subscribers = counts.err and -1 or counts[2 * n]
    if is_shard_channel(channels[n]) ~= sharded then
      subscribers = count_subscribers(channels[n])
    end
    cache.uncounted = cache.uncounted or subscribers == -1
    status[known[n]] = client_status(deadlines[n], modes[n], subscribers, ctx.now)
    if modes[n] ~= 'p' then
      cache.channels[known[n]] = channels[n]
    end
  end
end
local function ticket_of(ctx, waiter)
  return tonumber(redis.call('ZSCORE', ctx.queue, waiter.owner))
end
local function offer_share(ctx, record, outcome, waiter)
  local capacity = effective_capacity(ctx, record, waiter.capacity)
  if waiter.share > capacity then
    return true
  end
  local fits, failure = has_room(ctx, record, waiter.share, capacity)
  if failure then
    outcome.failure, outcome.failed = failure, waiter
    return false
  elseif not fits and not (ctx.kind == 'l' and ticket_of(ctx, waiter) < record.born) then
    outcome.blocked = true
    return false
  elseif #outcome.served == 64 then
    outcome.more = true
    return false
  end
  waiter.ttl = math.min(waiter.claim, waiter.lease)
  if waiter.share > 0 then
    waiter.token, outcome.failure =
      add_hold(ctx, record, waiter.owner, 'g', waiter.share, format_int(waiter.lease), waiter.ttl, '')
    if not waiter.token then
      outcome.failed = waiter
      return false
    end
  end
  outcome.served[#outcome.served + 1] = waiter
  return true
end
local function scan_shared_queue(ctx, record, outcome, cache, party)
  local is_barrier = ctx.kind == 'b'
  local arrived, late, gone = {}, {}, {}
  local from, without_entry, scanning = 0, 0, true
  while scanning do
    local owners, entries = read_queue_page(ctx, from)
    if #owners == 0 then
      break
    end
    local page, clients = {}, {}
    for i = 1, #owners do
      page[i] = parse_shared_waiter(ctx, owners[i], entries[i])
      clients[i] = page[i] and page[i].client
      if not entries[i] then
        without_entry = without_entry + 1
      end
    end
    if is_barrier and from == 0 and page[1] and redis.call('ZCARD', ctx.queue) < page[1].capacity and not party then
      break
    end
    classify_clients(ctx, cache, clients)
    for i = 1, #owners do
      local waiter = page[i]
      local status = not waiter and 'gone' or cache.status[waiter.client]
      if not status then
        outcome.truncated, scanning = true, false
      elseif status == 'gone' then
        gone[#gone + 1] = owners[i]
      elseif is_barrier then
        local list = (status == 'live' or ticket_of(ctx, waiter) <= tonumber(party or 0)) and arrived or late
        list[#list + 1] = waiter
      elseif status == 'live' then
        scanning = offer_share(ctx, record, outcome, waiter)
      elseif status == 'late' then
        late[#late + 1] = waiter
      end
      if not scanning then
        break
      end
    end
    from = from + #owners
    if scanning and not is_barrier and from >= 4096 then
      outcome.truncated, scanning = redis.call('ZCARD', ctx.queue) > from, false
    elseif scanning and without_entry >= 4096 then
      outcome.more, scanning = true, false
    end
  end
  return arrived, late, gone
end
local function open_barrier(ctx, record, outcome, party, arrived, late)
  local last_ticket = tonumber(party or 0)
  for i, waiter in ipairs(arrived) do
    if ticket_of(ctx, waiter) > last_ticket then
      local last = arrived[i + waiter.capacity - 1]
      if not last then
        break
      end
      last_ticket = ticket_of(ctx, last)
    end
    if not offer_share(ctx, record, outcome, waiter) then
      break
    end
  end
  if outcome.more then
    redis.call('HSET', ctx.waiters, 'party', format_int(last_ticket))
    for i, waiter in ipairs(late) do
      if ticket_of(ctx, waiter) < last_ticket + i then
        redis.call('ZADD', ctx.queue, format_int(last_ticket + i), waiter.owner)
      end
    end
  elseif party then
    redis.call('HDEL', ctx.waiters, 'party')
  end
end
local function format_grant(owner, token, time)
  return owner .. ' ' .. format_int(token or 0) .. ' ' .. format_int(time)
end
local function store_grants(ctx, outcome)
  local mailboxes, marks = {}, {}
  for _, waiter in ipairs(outcome.served) do
    if waiter.client ~= ctx.client and not outcome.channels[waiter.client] then
      local expires = ctx.now + (waiter.token and waiter.ttl or 60000) * 1000
      mailboxes[waiter.client] = (mailboxes[waiter.client] or '') .. ' '
        .. format_grant(waiter.owner, waiter.token, expires)
    elseif ctx.kind == 'b' then
      marks[#marks + 1] = 'o:' .. waiter.owner
      marks[#marks + 1] = format_int(ctx.now + 60000000)
    end
  end
  if #marks > 0 then
    redis.call('HSET', ctx.waiters, unpack(marks))
    extend_expiry(ctx.waiters, 120000)
  end
  for client, grants in pairs(mailboxes) do
    local earlier = redis.call('HGET', ctx.waiters, 'm:' .. client) or ''
    redis.call('HSET', ctx.waiters, 'm:' .. client, earlier .. grants)
    extend_expiry(ctx.waiters, 120000)
  end
end
local function remove_waiters(ctx, owners)
  call_in_chunks('ZREM', ctx.queue, owners)
  call_in_chunks('HDEL', ctx.waiters, waiter_fields(owners))
end
local function serve_queue(ctx, record, caller)
  local is_barrier = ctx.kind == 'b'
  local cache = new_client_cache(ctx, is_barrier and math.huge or 512)
  local outcome = new_outcome(cache.channels)
  local party = is_barrier and short_field(ctx.waiters, 'party')
  local arrived, late, gone = scan_shared_queue(ctx, record, outcome, cache, party)
  if #arrived > 0 then
    open_barrier(ctx, record, outcome, party, arrived, late)
  end
  if not (is_barrier or outcome.blocked or outcome.more or outcome.failure) then
    for _, waiter in ipairs(late) do
      if not offer_share(ctx, record, outcome, waiter) then
        break
      end
    end
  end
  if outcome.truncated and #outcome.served == 0 and caller then
    local waiter = parse_shared_waiter(ctx, caller, redis.call('HGET', ctx.waiters, 'w:' .. caller))
    if waiter then
      offer_share(ctx, record, outcome, waiter)
    end
  end
  for _, waiter in ipairs(outcome.served) do
    gone[#gone + 1] = waiter.owner
  end
  outcome.more = outcome.more or (outcome.truncated and #gone > 0)
  store_grants(ctx, outcome)
  remove_waiters(ctx, gone)
  return outcome
end
local function list_new_grants(outcome, client, except)
  local grants = {}
  for _, waiter in ipairs(outcome.served) do
    if waiter.client == client and waiter.owner ~= except then
      grants[#grants + 1] = format_grant(waiter.owner, waiter.token, waiter.ttl)
    end
  end
  return table.concat(grants, ' ')
end
local function belongs_to(owner, client)
  return string.sub(owner, 1, #client + 1) == client .. ':'
end
local function list_caller_grants(ctx, outcome, holds, except)
  if #holds == 0 then
    return list_new_grants(outcome, ctx.client, except)
  end
  local grants = {}
  for _, hold in ipairs(holds) do
    if hold.state == 'g' and hold.owner ~= except and belongs_to(hold.owner, ctx.client) then
      grants[#grants + 1] = format_grant(hold.owner, hold.token, ms_until(hold.expires, ctx.now))
    end
  end
  return table.concat(grants, ' ')
end
local function publish(channel, message)
  if channel and type(redis.pcall(is_shard_channel(channel) and 'SPUBLISH' or 'PUBLISH', channel, message)) == 'table' then
    return channel
  end
  return nil
end
local function format_message(ctx, kind, owner, token_str, ttl)
  return kind .. ' ' .. owner .. ' ' .. token_str .. ' ' .. ctx.stamp .. ' ' .. ttl
    .. ' ' .. #ctx.name .. ' ' .. ctx.name
end
local function counter_failure_message(ctx, owner)
  return format_message(ctx, 'c', owner, '0', '0')
end
local function publish_grants(ctx, outcome)
  if outcome.failed then
    publish(outcome.channels[outcome.failed.client], counter_failure_message(ctx, outcome.failed.owner))
  end
  local notified, denied = {}, nil
  for _, waiter in ipairs(outcome.served) do
    local channel = outcome.channels[waiter.client]
    if channel and not notified[waiter.client] then
      notified[waiter.client] = true
      local token_str, ttl = format_int(waiter.token or 0), format_int(waiter.ttl)
      local message = format_message(ctx, 'g' .. ctx.kind, waiter.owner, token_str, ttl)
      denied = publish(channel, message .. ' ' .. list_new_grants(outcome, waiter.client, waiter.owner)) or denied
    end
  end
  return denied
end
local function describe_blocker(holds)
  local first = holds[1]
  for i = 2, #holds do
    if holds[i].expires < first.expires then
      first = holds[i]
    end
  end
  if first then
    return ms_until(first.expires, now), 'ours', first.owner, hold_metadata(first), first.who
  end
  local next_expiry = record.first
  if kind == 'n' then
    next_expiry = record.next_free
  end
  local remaining = next_expiry and ms_until(next_expiry, now) or request.check_max
  if kind == 'l' and record.used > 0 then
    local ttl = redis.call('PTTL', name)
    remaining = ttl > 0 and ttl or remaining
  end
  return remaining, record.used > 0 and 'several' or '', '', '', ''
end
local will_serve = record.used == 0 and queued > 0
local full, gone
if not (will_serve and share <= capacity) then
  full, gone = queue_is_full(ctx, request, queued_ticket)
end
if full then
  return {'full', now, 0, grants, describe_blocker(holds_if_few(ctx, record, 16))}
end
local stored = {ticket = queued_ticket, entry = entry}
local requested = format_int(share) .. '/' .. requested_capacity
local ticket = enqueue(ctx, request, requested, stored, will_serve, gone, record.born)
local outcome = serve_queue(ctx, record, request.waits and owner)
local holds = holds_if_few(ctx, record, 16)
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
if not request.waits and share > 0 and fits and not stopped_early then
  local token, failure = add_hold(ctx, record, owner, 'h', share, lease, lease, who)
  publish_grants(ctx, outcome)
  return failure or {'held', now, 0, grants, token, lease, 0, record.number}
end
local remaining, state, holder, metadata, holder_who = describe_blocker(holds)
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
return reply or {'busy', now, more, grants, remaining, state, holder, metadata, holder_who}

local name, fence, queue, waiters = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local owner, lease, fence_ttl, who = ARGV[1], ARGV[2], ARGV[3], ARGV[4] ~= '' and ARGV[4]
local function server_time()
  local time = redis.call('TIME')
  local stamp = time[1] .. string.sub('00000' .. time[2], -6)
  return tonumber(stamp), stamp
end
local function try_clock_token(fence, fence_ttl, now, stamp)
  local count = redis.pcall('INCR', fence)
  if type(count) ~= 'number' then
    return false
  elseif count > 0 and count <= now then
    if fence_ttl == '-1' then
      redis.call('SET', fence, stamp)
    else
      redis.call('SET', fence, stamp, 'PX', fence_ttl)
    end
    return true
  end
  local function format_int(value)
    return string.format('%.0f', value)
  end
  local previous = format_int(count - 1)
  if math.abs(count) >= 2 ^ 53 then
    local text = redis.call('GET', fence)
    local high, low = tonumber(string.sub(text, 1, -10)), string.sub(text, -9) + (count < 0 and 1 or -1)
    local carry = (low < 0 or low == 1e9) and 1 or 0
    previous = format_int(high - carry) .. string.sub(format_int(low + 2e9), -9)
  end
  redis.call('SET', fence, previous, 'KEEPTTL')
  return false
end
local function format_metadata(token_str, since, lease)
  return 't' .. token_str .. ' s' .. since .. ' l' .. lease
end
local function write_holder(name, owner, metadata, who, ttl)
  if who then
    redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', metadata, 'mode', 'leasehold', 'who', who)
  else
    redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', metadata, 'mode', 'leasehold')
  end
  if ttl then
    redis.call('PEXPIRE', name, ttl)
  end
end
local now, stamp = server_time()
local existing_keys = fence_ttl ~= '0' and redis.call('EXISTS', name, queue, waiters)
local uncontended = existing_keys == 0
if existing_keys == 1 and redis.pcall('TYPE', waiters).ok == 'hash' then
  uncontended = redis.call('HEXISTS', waiters, 'v:' .. owner) == 0 and redis.call('HEXISTS', waiters, 'g') == 0
end
if uncontended and try_clock_token(fence, fence_ttl, now, stamp) then
  local metadata = format_metadata(stamp, stamp, lease)
  write_holder(name, owner, metadata, who, lease)
  return metadata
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
local function read_lock_fields(name)
  local length = optional_call('HSTRLEN', name, 'owner')
  if type(length) == 'number' then
    if length == 0 or length > max_length() or redis.call('HSTRLEN', name, 'f') > max_length()
      or redis.call('HSTRLEN', name, 'who') > max_length() then
      return {}
    end
    return redis.call('HMGET', name, 'owner', 'f', 'who')
  end
  local function is_wrong_type(failure)
    return string.find(failure.err, 'WRONGTYPE', 1, true) ~= nil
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
local function is_held(name, record)
  return record.owner and redis.call('HEXISTS', name, record.owner) == 1
end
local function describe_holder(name, record)
  if is_held(name, record) then
    return 'ours', record.owner, record.metadata, record.who
  elseif record.owner and redis.call('HEXISTS', name, 'resting') == 1 then
    return 'resting', record.owner, record.metadata, record.who
  end
  local key_type = redis.call('TYPE', name).ok
  return key_type == 'none' and '' or key_type, '', '', ''
end
local request = parse_acquire(ARGV)
local ctx = new_context(KEYS, 'x', request.client, fence_ttl, now, stamp)
local fields = redis.pcall('HMGET', waiters, 'v:' .. owner, 'w:' .. owner)
if fields.err then
  local function is_wrong_type(failure)
    return string.find(failure.err, 'WRONGTYPE', 1, true) ~= nil
  end
  local function key_error(key, expected_type, failure)
    if is_wrong_type(failure) then
      return redis.error_reply('WRONGTYPE ' .. key .. ' is not a ' .. expected_type)
    end
    return failure
  end
  return key_error(waiters, 'hash', fields)
elseif fields[1] then
  return {'void', now}
end
local remaining = redis.call('PTTL', name)
local expired_grant
if remaining == -2 then
  local function short_field(key, field)
    local length = optional_call('HSTRLEN', key, field)
    if type(length) == 'number' and (length == 0 or length > max_length()) then
      return false
    end
    local value = redis.call('HGET', key, field)
    return value and value ~= '' and #value <= max_length() and value
  end
  local function ms_until(timestamp, now)
    return math.ceil((timestamp - now) / 1000)
  end
  local function time_left(duration, since, now)
    return math.min(tonumber(duration), ms_until(since, now) + duration)
  end
  local function yield_time()
    return 50
  end
  local function yield_left(grant, now)
    local start = tonumber(string.match(grant or '', '^y(%d+)$') or '')
    local left = start and start <= now and time_left(yield_time(), start, now) or 0
    return left > 0 and left or nil
  end
  expired_grant = short_field(waiters, 'g')
  remaining = yield_left(expired_grant, now) or remaining
end
local free = remaining == -2
local state, holder, metadata, holder_who = '', '', '', ''
if not free then
  local record = read_lock_record(name)
  state, holder, metadata, holder_who = describe_holder(name, record)
  if state ~= 'ours' or holder == owner then
    local function is_wrong_type(failure)
      return string.find(failure.err, 'WRONGTYPE', 1, true) ~= nil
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
    local function parse_token(metadata)
      return string.match(metadata, '^t(%d+)')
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
    if has_field(name, owner) then
      require_writable(name)
      local token_str = parse_token(record.metadata) or '0'
      local unclaimed = short_field(waiters, 'g') == owner .. ' ' .. token_str
      return {'held', now, token_str, remaining, unclaimed and 1 or 0}
    end
    local kind = not record.owner and read_shared_kind(name)
    if kind then
      local function is_small_record(name)
        return redis.call('HLEN', name) <= 256
      end
      local function is_abandoned(name, now)
        local earliest = read_shared_kind(name) and tonumber(string.sub(short_field(name, 'first') or '', 2))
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
        local call = redis.acl_check_cmd and optional_call or redis.pcall
        local sample = not is_small_record(name) and call('HSCAN', name, '0', 'COUNT', '64')
        return not (has_live_hold(sample and sample[2] or {}) or has_live_hold(redis.call('HGETALL', name)))
      end
      local function delete_abandoned(name, now)
        return is_abandoned(name, now) and redis.call('DEL', name) == 1
      end
      if not delete_abandoned(name, now) then
        return {'kind', now, kind}
      end
      free, remaining, state = true, -2, ''
    end
  end
  if not (free or request.waits) then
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
    require_writable(name)
    return {'busy', now, remaining, state, holder, metadata, holder_who}
  end
end
if state == 'ours' and not (request.ticket or fields[2]) and request.max_waiters == 0 then
  local function format_waiter(ctx, request, share)
    return request.lease .. ' ' .. request.claim .. ' ' .. ctx.kind .. ' ' .. share .. ' ' .. ctx.client
      .. ' ' .. request.who
  end
  local function format_liveness(ctx, request, remaining)
    local interval = math.min(tonumber(remaining), request.check_max)
    if interval < 0 then
      interval = request.check_max
    end
    local deadline = ctx.now + interval * 1125 + 300000
    return format_int(deadline) .. ' ' .. request.mode .. ' ' .. request.channel
  end
  local function append_waiter(ctx, request, remaining, is_first)
    local last = is_first and {} or redis.pcall('ZRANGE', ctx.queue, '-1', '-1', 'WITHSCORES')
    if last.err or (tonumber(last[2]) or 0) >= ctx.now
      or redis.call('ZADD', ctx.queue, 'NX', ctx.stamp, request.owner) == 0 then
      return nil
    end
    redis.call('HSET', ctx.waiters, 'w:' .. request.owner, format_waiter(ctx, request, '1'),
      'c:' .. ctx.client, format_liveness(ctx, request, remaining))
    if is_first then
      redis.call('PEXPIRE', ctx.queue, request.side_key_ttl)
      redis.call('PEXPIRE', ctx.waiters, request.side_key_ttl)
      return 0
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
    local function sweep_waiters(ctx)
      local size = redis.call('HLEN', ctx.waiters)
      if size <= 64 then
        return
      end
      local queued = redis.pcall('ZCARD', ctx.queue)
      if type(queued) == 'table' then
        return
      end
      local function is_wrong_type(failure)
        return string.find(failure.err, 'WRONGTYPE', 1, true) ~= nil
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
      local function short_field(key, field)
        local length = optional_call('HSTRLEN', key, field)
        if type(length) == 'number' and (length == 0 or length > max_length()) then
          return false
        end
        local value = redis.call('HGET', key, field)
        return value and value ~= '' and #value <= max_length() and value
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
      local function parse_waiter(entry)
        return string.match(entry or '', '^(%d+) (%d+) (%a) (%d+)/?(%d*) (%S+)')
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
      local function call_in_chunks(command, key, members)
        for i = 1, #members, 1000 do
          redis.call(command, key, unpack(members, i, math.min(i + 999, #members)))
        end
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
    extend_expiry(ctx.queue, request.side_key_ttl)
    extend_expiry(ctx.waiters, request.side_key_ttl)
    sweep_waiters(ctx)
    return redis.call('ZRANK', ctx.queue, request.owner)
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
  local rank = append_waiter(ctx, request, remaining, existing_keys == 1)
  if rank then
    return {'queued', now, remaining, state, holder, metadata, holder_who, stamp, rank, 0, own_subscribers(request)}
  end
end
local function read_ticket(ctx, owner)
  local ticket = redis.pcall('ZSCORE', ctx.queue, owner)
  if type(ticket) == 'table' and ticket.err then
    local function is_wrong_type(failure)
      return string.find(failure.err, 'WRONGTYPE', 1, true) ~= nil
    end
    local function key_error(key, expected_type, failure)
      if is_wrong_type(failure) then
        return redis.error_reply('WRONGTYPE ' .. key .. ' is not a ' .. expected_type)
      end
      return failure
    end
    return nil, key_error(ctx.queue, 'sorted set', ticket)
  end
  return ticket, nil
end
local queued_ticket, queue_failure = read_ticket(ctx, owner)
if queue_failure then
  return queue_failure
end
local function acquire_free_lock()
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
  local function client_of(owner)
    return string.match(owner, '^[^:]*')
  end
  local function parse_liveness(entry)
    local deadline, mode, channel = string.match(entry or '', '^(%d+) (%a) (.*)$')
    return deadline and tonumber(deadline), mode, channel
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
    local function call_in_chunks(command, key, members)
      for i = 1, #members, 1000 do
        redis.call(command, key, unpack(members, i, math.min(i + 999, #members)))
      end
    end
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
  local function is_wrong_type(failure)
    return string.find(failure.err, 'WRONGTYPE', 1, true) ~= nil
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
  local function short_field(key, field)
    local length = optional_call('HSTRLEN', key, field)
    if type(length) == 'number' and (length == 0 or length > max_length()) then
      return false
    end
    local value = redis.call('HGET', key, field)
    return value and value ~= '' and #value <= max_length() and value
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
  local function parse_waiter(entry)
    return string.match(entry or '', '^(%d+) (%d+) (%a) (%d+)/?(%d*) (%S+)')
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
  local function call_in_chunks(command, key, members)
    for i = 1, #members, 1000 do
      redis.call(command, key, unpack(members, i, math.min(i + 999, #members)))
    end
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
local function publish(channel, message)
  if channel and type(redis.pcall(is_shard_channel(channel) and 'SPUBLISH' or 'PUBLISH', channel, message)) == 'table' then
    return channel
  end
  return nil
end
local full, gone
if free then
  local function parse_waiter(entry)
    return string.match(entry or '', '^(%d+) (%d+) (%a) (%d+)/?(%d*) (%S+)')
  end
  local function conflicting_waiter_kind(ctx, call)
    local owner = call('ZRANGE', ctx.queue, '0', '0')[1]
    local entry = owner and call('HGET', ctx.waiters, 'w:' .. owner)
    local _, _, kind = parse_waiter(type(entry) == 'string' and entry)
    return kind ~= ctx.kind and kind
  end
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
local ticket = enqueue(ctx, request, '1', stored, free, gone)
local result = {}
if free then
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
  local function new_client_cache(ctx, limit)
    return {status = {[ctx.client] = 'live'}, channels = {}, uncounted = false, capacity = limit}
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
  local function call_in_chunks(command, key, members)
    for i = 1, #members, 1000 do
      redis.call(command, key, unpack(members, i, math.min(i + 999, #members)))
    end
  end
  local function remove_waiters(ctx, owners)
    call_in_chunks('ZREM', ctx.queue, owners)
    call_in_chunks('HDEL', ctx.waiters, waiter_fields(owners))
  end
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
    return live or late, truncated
  end
  local function parse_waiter(entry)
    return string.match(entry or '', '^(%d+) (%d+) (%a) (%d+)/?(%d*) (%S+)')
  end
  local function format_message(ctx, kind, owner, token_str, ttl)
    return kind .. ' ' .. owner .. ' ' .. token_str .. ' ' .. ctx.stamp .. ' ' .. ttl
      .. ' ' .. #ctx.name .. ' ' .. ctx.name
  end
  local function grant_lock(ctx, owner, lease, claim, previous)
    local token_str = ctx.stamp
    if ctx.fence_ttl == '0' or not try_clock_token(ctx.fence, ctx.fence_ttl, ctx.now, ctx.stamp) then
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
      local token, failure = issue_token(ctx.fence, ctx.fence_ttl, ctx.now)
      if not token then
        return nil, failure
      end
      token_str = format_int(token)
    end
    local ttl = (#claim < #lease or #claim == #lease and claim < lease) and claim or lease
    local metadata = format_metadata(token_str, ctx.stamp, lease)
    write_holder(ctx.name, owner, metadata, nil, ttl)
    redis.call('ZREM', ctx.queue, owner)
    if previous then
      redis.call('HSET', ctx.waiters, 'g', owner .. ' ' .. token_str, 'prev', previous)
    else
      redis.call('HSET', ctx.waiters, 'g', owner .. ' ' .. token_str)
    end
    redis.call('HDEL', ctx.waiters, 'w:' .. owner)
    local message = format_message(ctx, 'g', owner, token_str, ttl)
    return {owner = owner, token = token_str, metadata = metadata, ttl = ttl, message = message}, nil
  end
  local function counter_failure_message(ctx, owner)
    return format_message(ctx, 'c', owner, '0', '0')
  end
  local function hand_over(ctx, caller)
    local cache = new_client_cache(ctx, 512)
    local waiter, truncated = find_next_waiter(ctx, cache)
    if not waiter and truncated and caller then
      waiter = {owner = caller, entry = redis.call('HGET', ctx.waiters, 'w:' .. caller)}
    end
    if not waiter then
      return {truncated = truncated}
    end
    local lease, claim, kind, _, _, client = parse_waiter(waiter.entry)
    if kind ~= 'x' then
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
  expire_grant(ctx, expired_grant)
  result = hand_over(ctx, request.waits and owner)
  if result.owner == owner then
    return {'held', now, result.token, result.ttl, 1}
  elseif result.owner then
    remaining, state, holder, metadata = result.ttl, 'ours', result.owner, result.metadata
  elseif not (request.waits or result.failure or result.truncated) then
    local reply, failure = acquire_free_lock()
    return reply or failure
  end
elseif state == 'hash' then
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

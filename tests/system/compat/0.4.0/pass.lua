local name, queue, waiters = KEYS[1], KEYS[3], KEYS[4]
local owner = ARGV[1]
local holds = redis.pcall('HEXISTS', name, owner) == 1
local function redisson_name(prefix, name)
  if string.find(name, '{', 1, true) then
    return prefix .. name
  end
  return prefix .. '{' .. name .. '}'
end
local function redisson_channel(name)
  return redisson_name('redisson_lock__channel:', name)
end
local function redisson_is_waiting(name, in_cluster)
  local channel = redisson_channel(name)
  return (redis.pcall('PUBSUB', 'NUMSUB', channel)[2] or 0) > 0
    or in_cluster and redis.REDIS_VERSION_NUM and (redis.pcall('PUBSUB', 'SHARDNUMSUB', channel)[2] or 0) > 0
end
local in_cluster = KEYS[5] ~= nil
local redisson_waits = (holds or ARGV[5] == 'foreign') and redisson_is_waiting(name, in_cluster)
local plain = holds and not ARGV[3] and not redisson_waits
local side_keys = plain and redis.call('EXISTS', queue, waiters)
if side_keys == 0 then
  redis.call('DEL', name)
  return 'released'
end
local function server_time()
  local time = redis.call('TIME')
  local stamp = time[1] .. string.sub('00000' .. time[2], -6)
  return tonumber(stamp), stamp
end
local now, stamp = server_time()
if side_keys == 1 and redis.pcall('TYPE', waiters).ok == 'hash' then
  redis.call('DEL', name)
  redis.call('HSET', waiters, 'prev', owner)
  redis.call('HDEL', waiters, 'g')
  return stamp
end
local function new_context(keys, kind, client, fence_ttl, now, stamp)
  return {
    name = keys[1], fence = keys[2], queue = keys[3], waiters = keys[4], size = keys[5],
    kind = kind, client = client, fence_ttl = fence_ttl, now = now, stamp = stamp,
  }
end
local function parse_waiter(entry)
  return string.match(entry or '', '^(%d+) (%d+) (%a) (%d+)/?(%d*) (%S+)')
end
local function parse_liveness(entry)
  local deadline, mode, channel = string.match(entry or '', '^(%d+) (%a) (.*)$')
  return deadline and tonumber(deadline), mode, channel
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
    local function format_int(value)
      return string.format('%.0f', value)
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
local function is_shard_channel(channel)
  return string.sub(channel, -1) == '}'
end
local function publish(channel, message)
  if channel and type(redis.pcall(is_shard_channel(channel) and 'SPUBLISH' or 'PUBLISH', channel, message)) == 'table' then
    return channel
  end
  return nil
end
local client = ARGV[3] or string.sub(owner, 1, 36)
local ctx = new_context(KEYS, 'x', client, ARGV[2], now, stamp)
local head = plain and redis.pcall('ZRANGE', queue, '0', '0')[1]
if head then
  local function count_subscribers(channel)
    local reply = redis.pcall('PUBSUB', is_shard_channel(channel) and 'SHARDNUMSUB' or 'NUMSUB', channel)
    return reply.err and -1 or reply[2]
  end
  local head_client = string.sub(head, 1, 36)
  local entries = redis.pcall('HMGET', waiters, 'w:' .. head, 'c:' .. head_client)
  local lease, claim, kind = parse_waiter(entries[1])
  local deadline, mode, channel = parse_liveness(entries[2])
  local subscribers = kind == 'x' and mode == 'c' and (head_client == client and 1 or count_subscribers(channel)) or 0
  if subscribers > 0 and client_status(deadline, mode, subscribers, now) == 'live' then
    redis.call('DEL', name)
    local grant = grant_lock(ctx, head, lease, claim, owner)
    if grant and head_client == client then
      return {'released', stamp, '', head, grant.metadata, grant.ttl, 0}
    elseif grant then
      return publish(channel, grant.message) and {'released', stamp, channel, '', '', 0, 0} or stamp
    end
  end
end
local function parse_release(args)
  return {
    owner = args[1], tombstone_ttl = args[4] ~= '0' and args[4], target = args[5] or 'own', expected = args[6],
    channel = args[7] ~= '' and args[7], min_hold = tonumber(args[8] or 0),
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
local function found_instead(name, record)
  if is_held(name, record) then
    return 'other'
  end
  return redis.call('EXISTS', name) == 0 and 'absent' or 'foreign'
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
local function count_subscribers(channel)
  local reply = redis.pcall('PUBSUB', is_shard_channel(channel) and 'SHARDNUMSUB' or 'NUMSUB', channel)
  return reply.err and -1 or reply[2]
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
local request = parse_release(ARGV)
local record = read_lock_record(name)
local function next_holder(result)
  if result.client == client then
    return result.owner, result.metadata, result.ttl
  end
  return '', '', 0
end
local matches = holds and request.target ~= 'waiter'
if request.target == 'seen' then
  local function parse_token(metadata)
    return string.match(metadata, '^t(%d+)')
  end
  matches = holds and parse_token(record.metadata) == request.expected
elseif request.target == 'foreign' then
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
  local function read_shared_kind(name)
    return has_field(name, 'used') and string.match(short_field(name, 'kind') or '', '^leasehold:(%a)$')
  end
  local function string_fingerprint(key, max_bytes)
    local edge = 4096
    local length, head, tail = optional_call('STRLEN', key), nil, nil
    if type(length) == 'number' and length > max_bytes then
      head, tail = optional_call('GETRANGE', key, 0, edge - 1), optional_call('GETRANGE', key, -edge, -1)
    end
    if type(head) ~= 'string' then
      local value = redis.call('GET', key)
      if #value <= max_bytes then
        return redis.sha1hex(value), string.sub(value, 1, 64)
      end
      length, head, tail = #value, string.sub(value, 1, edge), string.sub(value, -edge)
    end
    return string.format('%.0f bytes %s', length, redis.sha1hex(head .. tail)), string.sub(head, 1, 64)
  end
  local function hash_exceeds(key, bytes)
    local usage = optional_call('MEMORY', 'USAGE', key, 'SAMPLES', '0')
    return type(usage) == 'number' and usage > bytes
  end
  local function hash_fingerprint(key, max_bytes)
    local length = redis.call('HLEN', key)
    local field_count = string.format('%.0f fields', length)
    if length > 256 or hash_exceeds(key, 4 * max_bytes) then
      return field_count, ''
    end
    local all = redis.call('HGETALL', key)
    local values, fields, bytes = {}, {}, 0
    for i = 1, #all, 2 do
      fields[#fields + 1] = all[i]
      values[all[i]] = all[i + 1]
      bytes = bytes + #all[i] + #all[i + 1]
    end
    if bytes > max_bytes then
      return field_count, ''
    end
    local preview = {}
    if length <= 16 then
      for i, field in ipairs(fields) do
        preview[i] = string.sub(field, 1, 64) .. '=' .. string.sub(values[field], 1, 64)
      end
    end
    table.sort(fields)
    local parts = {}
    for i, field in ipairs(fields) do
      parts[i] = string.format('%.0f %.0f ', #field, #values[field]) .. field .. values[field]
    end
    return redis.sha1hex(table.concat(parts)), string.sub(table.concat(preview, ' '), 1, 256)
  end
  local function fingerprint(key, key_type)
    local max_bytes = 32768
    if key_type == 'string' then
      return string_fingerprint(key, max_bytes)
    elseif key_type == 'hash' then
      return hash_fingerprint(key, max_bytes)
    end
    return '', ''
  end
  local key_type, kind = redis.call('TYPE', name).ok, read_shared_kind(name)
  if kind then
    return {'kind', now, kind}
  end
  local expected_type = owner
  matches = key_type == expected_type and found_instead(name, record) == 'foreign'
    and fingerprint(name, key_type) == request.expected
end
if matches then
  local function ms_until(timestamp, now)
    return math.ceil((timestamp - now) / 1000)
  end
  local function time_left(duration, since, now)
    return math.min(tonumber(duration), ms_until(since, now) + duration)
  end
  local function parse_since(metadata)
    return string.match(metadata, ' s(%d+)')
  end
  local function unlink(key)
    if type(optional_call('UNLINK', key)) ~= 'number' then
      redis.call('DEL', key)
    end
  end
  local function format_int(value)
    return string.format('%.0f', value)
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
  local function write_tombstone(ctx, owner, ttl, reply)
    local expires_str = format_int(ctx.now + ttl * 1000)
    redis.call('HSET', ctx.waiters, 'v:' .. owner, reply and reply .. ' ' .. expires_str or expires_str)
    extend_expiry(ctx.waiters, ttl + 60000)
    sweep_waiters(ctx)
  end
  local function record_release(ctx, request)
    local waiters_type = redis.call('TYPE', ctx.waiters).ok
    if waiters_type == 'hash' then
      if request.target == 'own' then
        redis.call('HSET', ctx.waiters, 'prev', request.owner)
      end
      if ctx.kind == 'x' then
        redis.call('HDEL', ctx.waiters, 'g')
      end
    elseif waiters_type ~= 'none' then
      return false, ctx.waiters
    end
    if request.tombstone_ttl and request.target ~= 'foreign' then
      write_tombstone(ctx, request.owner, request.tombstone_ttl)
    end
    local queue_type = redis.call('TYPE', ctx.queue).ok
    if queue_type ~= 'zset' and queue_type ~= 'none' then
      return false, ctx.queue
    end
    return queue_type == 'zset', ''
  end
  local function client_of(owner)
    return string.match(owner, '^[^:]*')
  end
  local function classify_owners(ctx, owners)
    local cache, clients = new_client_cache(ctx, #owners), {}
    for i = 1, #owners do
      clients[i] = client_of(owners[i])
    end
    classify_clients(ctx, cache, clients)
    return cache, clients
  end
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
  local function notify_evicted(ctx, request)
    if request.target == 'seen' and request.channel then
      publish(request.channel, format_message(ctx, 'e', request.owner, request.expected, '0'))
    end
  end
  local delay = 0
  if request.target == 'own' and request.min_hold > 0 then
    delay = math.max(0, time_left(request.min_hold, parse_since(record.metadata) or 0, now))
  end
  if delay > 0 then
    redis.call('HDEL', name, owner)
    redis.call('HSET', name, 'resting', 'r' .. stamp)
    redis.call('PEXPIRE', name, delay)
  elseif request.target == 'foreign' then
    unlink(name)
  else
    redis.call('DEL', name)
  end
  local has_queue, broken = record_release(ctx, request)
  local to_notify = 8
  if redisson_waits or ARGV[9] then
    local function wake_redisson(channel, in_cluster)
      local published = type(redis.pcall('PUBLISH', channel, '0')) == 'number'
      return in_cluster and redis.REDIS_VERSION_NUM and type(redis.pcall('SPUBLISH', channel, '0')) == 'number' or published
    end
    local function wake_fair_waiter(name, in_cluster)
      local head = redis.pcall('LINDEX', redisson_name('redisson_lock_queue:', name), '0')
      return type(head) == 'string' and wake_redisson(redisson_channel(name) .. ':' .. head, in_cluster)
    end
    local function short_field(key, field)
      local length = optional_call('HSTRLEN', key, field)
      if type(length) == 'number' and (length == 0 or length > max_length()) then
        return false
      end
      local value = redis.call('HGET', key, field)
      return value and value ~= '' and #value <= max_length() and value
    end
    local function yield_time()
      return 50
    end
    local function start_yield(ctx)
      local last = tonumber(short_field(ctx.waiters, 'y') or '')
      if last and last <= ctx.now and ctx.now < last + 1000000 then
        return 0
      end
      redis.call('HSET', ctx.waiters, 'g', 'y' .. ctx.stamp, 'y', ctx.stamp)
      extend_expiry(ctx.waiters, 1000)
      return yield_time()
    end
    local woken = wake_redisson(redisson_channel(name), in_cluster) and redisson_waits
    woken = ARGV[9] and wake_fair_waiter(name, in_cluster) or woken
    if woken and delay == 0 and broken == '' then
      delay, to_notify = start_yield(ctx), 512
    end
  end
  local result = {}
  if has_queue and delay > 0 then
    broken = announce_rest(ctx, delay, to_notify) or broken
  elseif has_queue then
    result = hand_over(ctx, nil)
    broken = publish(result.channel, result.message) or broken
  end
  notify_evicted(ctx, request)
  local next_owner, metadata, remaining = next_holder(result)
  return {'released', now, broken, next_owner, metadata, remaining, delay}
end
if request.target ~= 'own' and request.target ~= 'waiter' then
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
  return {'not', now, found_instead(name, record), 0, 0, '', '', 0}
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
local function short_field(key, field)
  local length = optional_call('HSTRLEN', key, field)
  if type(length) == 'number' and (length == 0 or length > max_length()) then
    return false
  end
  local value = redis.call('HGET', key, field)
  return value and value ~= '' and #value <= max_length() and value
end
local function format_int(value)
  return string.format('%.0f', value)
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
local function write_tombstone(ctx, owner, ttl, reply)
  local expires_str = format_int(ctx.now + ttl * 1000)
  redis.call('HSET', ctx.waiters, 'v:' .. owner, reply and reply .. ' ' .. expires_str or expires_str)
  extend_expiry(ctx.waiters, ttl + 60000)
  sweep_waiters(ctx)
end
local function cancel_wait(ctx, request)
  local has_prev = redis.pcall('HEXISTS', ctx.waiters, 'prev')
  if type(has_prev) == 'table' then
    return nil, key_error(ctx.waiters, 'hash', has_prev)
  end
  local previous = has_prev == 1 and short_field(ctx.waiters, 'prev')
  local queued = redis.pcall('ZREM', ctx.queue, request.owner)
  if type(queued) == 'table' then
    return nil, key_error(ctx.queue, 'sorted set', queued)
  end
  redis.call('HDEL', ctx.waiters, 'w:' .. request.owner)
  if request.tombstone_ttl then
    write_tombstone(ctx, request.owner, request.tombstone_ttl)
  end
  return {queued = queued, released_before = previous == request.owner}, nil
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
local function belongs_to(owner, client)
  return string.sub(owner, 1, #client + 1) == client .. ':'
end
local cancelled, failure = cancel_wait(ctx, request)
if failure then
  return failure
end
local released_before = cancelled.released_before or (record.has_prefix and record.owner == owner)
local found = found_instead(name, record)
local next_owner, metadata, remaining = '', '', 0
if found == 'absent' and redis.call('EXISTS', queue) == 1 then
  expire_grant(ctx, short_field(waiters, 'g'))
  local result = hand_over(ctx, nil)
  publish(result.channel, result.message)
  next_owner, metadata, remaining = next_holder(result)
elseif found == 'other' and belongs_to(record.owner, client) then
  next_owner, metadata, remaining = record.owner, record.metadata, redis.call('PTTL', name)
end
return {'not', now, found, cancelled.queued, released_before and 1 or 0, next_owner, metadata, remaining}

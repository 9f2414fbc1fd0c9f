local name, fence, waiters = KEYS[1], KEYS[2], KEYS[4]
local giver, giver_token, owner, lease, tombstone_ttl, fence_ttl, who = unpack(ARGV)
local function server_time()
  local time = redis.call('TIME')
  local stamp = time[1] .. string.sub('00000' .. time[2], -6)
  return tonumber(stamp), stamp
end
local function new_context(keys, kind, client, fence_ttl, now, stamp)
  return {
    name = keys[1], fence = keys[2], queue = keys[3], waiters = keys[4], size = keys[5],
    kind = kind, client = client, fence_ttl = fence_ttl, now = now, stamp = stamp,
  }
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
local function format_int(value)
  return string.format('%.0f', value)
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
local function is_wrong_type(failure)
  return string.find(failure.err, 'WRONGTYPE', 1, true) ~= nil
end
local function key_error(key, expected_type, failure)
  if is_wrong_type(failure) then
    return redis.error_reply('WRONGTYPE ' .. key .. ' is not a ' .. expected_type)
  end
  return failure
end
local function read_tombstone(waiters, owner)
  local tombstone = redis.pcall('HGET', waiters, 'v:' .. owner)
  if type(tombstone) == 'table' then
    return nil, key_error(waiters, 'hash', tombstone)
  end
  return tombstone, nil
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
local function write_tombstone(ctx, owner, ttl, reply)
  local expires_str = format_int(ctx.now + ttl * 1000)
  redis.call('HSET', ctx.waiters, 'v:' .. owner, reply and reply .. ' ' .. expires_str or expires_str)
  extend_expiry(ctx.waiters, ttl + 60000)
  sweep_waiters(ctx)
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
local function parse_token(metadata)
  return string.match(metadata, '^t(%d+)')
end
local function parse_since(metadata)
  return string.match(metadata, ' s(%d+)')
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
require_writable(name)
local tombstone, failure = read_tombstone(waiters, owner)
if failure then
  return failure
end
local record = read_lock_record(name)
local holder = is_held(name, record) and record.owner
local metadata = record.metadata
local current = tonumber(parse_token(metadata) or -1)
if holder == giver and not tombstone and current >= tonumber(giver_token) then
  local token, counter_failure = issue_token(fence, fence_ttl, math.max(now, current + 1))
  if not token then
    return counter_failure
  end
  local stop_request = string.match(metadata, ' q%S*') or ''
  metadata = format_metadata(format_int(token), parse_since(metadata) or stamp, lease) .. stop_request
  write_holder(name, owner, metadata, who, nil)
  redis.call('HDEL', name, giver)
  write_tombstone(new_context(KEYS, 'x', nil, fence_ttl, now, stamp), giver, tombstone_ttl)
  redis.call('HDEL', waiters, 'g')
elseif holder ~= owner then
  return {'no', now, found_instead(name, record)}
end
return {'yes', now, metadata, extend_expiry(name, lease)}

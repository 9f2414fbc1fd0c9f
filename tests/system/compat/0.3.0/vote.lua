local name, fence, waiters, born_key = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local owner, lease, fence_ttl, who, least = ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[5]
local function server_time()
  local time = redis.call('TIME')
  local stamp = time[1] .. string.sub('00000' .. time[2], -6)
  return tonumber(stamp), stamp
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
local function format_int(value)
  return string.format('%.0f', value)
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
local run_id = string.match(redis.call('INFO', 'server'), 'run_id:(%w+)')
local stored = optional_call('GETRANGE', born_key, '0', '127') or redis.pcall('GET', born_key)
if type(stored) == 'table' then
  return stored
end
local stored_run_id, stored_time = string.match(string.sub(stored or '', 1, 128), '^(%w+) (%d+)$')
local born_str = stored_run_id == run_id and stored_time
local least_is_ahead = #stamp == #least and stamp < least
if born_str and least_is_ahead and fence_ttl ~= '0' and redis.call('EXISTS', name, waiters) == 0 then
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
  local function ms_until(timestamp, now)
    return math.ceil((timestamp - now) / 1000)
  end
  local token = tonumber(least)
  if try_clock_token(fence, format_int(fence_ttl + ms_until(token, now)), token, least) then
    local metadata = format_metadata(least, stamp, lease)
    write_holder(name, owner, metadata, who, lease)
    return metadata .. ' b' .. born_str
  end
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
if not born_str then
  born_str = stamp
  redis.call('SET', born_key, (run_id or '') .. ' ' .. born_str)
end
local tombstone = redis.pcall('HGET', waiters, 'v:' .. owner)
if type(tombstone) == 'table' then
  return tombstone
elseif tombstone then
  return {'void', now}
end
local record, kind = read_lock_record(name), read_shared_kind(name)
if kind then
  return {'kind', now, kind}
elseif has_field(name, owner) then
  require_writable(name)
  return {'yes', now, parse_token(record.metadata) or '0', redis.call('PTTL', name), born_str}
elseif redis.call('EXISTS', name) == 1 then
  return {'busy', now, redis.call('PTTL', name), describe_holder(name, record)}
end
local token, failure = issue_token(fence, fence_ttl, math.max(now, tonumber(least)))
if not token then
  return failure
end
write_holder(name, owner, format_metadata(format_int(token), stamp, lease), who, lease)
return {'yes', now, token, lease, born_str}

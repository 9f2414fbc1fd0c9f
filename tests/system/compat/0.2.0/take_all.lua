local lease, fence_ttl, who = ARGV[1], ARGV[2], ARGV[3]
local lock_count = #KEYS / 4
local function server_time()
  local time = redis.call('TIME')
  local stamp = time[1] .. string.sub('00000' .. time[2], -6)
  return tonumber(stamp), stamp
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
local now, stamp = server_time()
local reply, already_held = {'held', now}, 0
for i = 1, lock_count do
  local name, queue, waiters, owner = KEYS[4 * i - 3], KEYS[4 * i - 1], KEYS[4 * i], ARGV[i + 3]
  local tombstone, failure = read_tombstone(waiters, owner)
  if failure then
    return failure
  elseif tombstone then
    return {'void', now}
  end
  if redis.call('EXISTS', name, queue) > 0 then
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
    local function read_lock_fields(name)
      local length = optional_call('HSTRLEN', name, 'owner')
      if type(length) == 'number' then
        if length == 0 or length > max_length() or redis.call('HSTRLEN', name, 'f') > max_length()
          or redis.call('HSTRLEN', name, 'who') > max_length() then
          return {}
        end
        return redis.call('HMGET', name, 'owner', 'f', 'who')
      elseif not (has_field(name, 'owner') and has_field(name, 'f')) then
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
    local function parse_token(metadata)
      return string.match(metadata, '^t(%d+)')
    end
    local record, kind = read_lock_record(name), read_shared_kind(name)
    if kind then
      return {'kind', now, kind, i - 1}
    elseif not has_field(name, owner) then
      local state, holder, metadata, holder_who = describe_holder(name, record)
      return {'busy', now, redis.call('PTTL', name), state, holder, metadata, holder_who, i - 1}
    end
    already_held = already_held + 1
    reply[2 * i + 1], reply[2 * i + 2] = parse_token(record.metadata) or '0', redis.call('PTTL', name)
  elseif redis.call('HEXISTS', waiters, 'g') == 1 then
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
    local remaining = yield_left(short_field(waiters, 'g'), now)
    if remaining then
      return {'busy', now, remaining, '', '', '', '', i - 1}
    end
  end
end
if already_held == lock_count then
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
  require_writable(KEYS[1])
  return reply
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
for i = 1, lock_count do
  local name, fence, owner = KEYS[4 * i - 3], KEYS[4 * i - 2], ARGV[i + 3]
  local token, failure = issue_token(fence, fence_ttl, now)
  if not token then
    for j = 1, i - 1 do
      redis.call('DEL', KEYS[4 * j - 3])
    end
    return failure
  end
  write_holder(name, owner, format_metadata(format_int(token), stamp, lease), who, lease)
  reply[2 * i + 1], reply[2 * i + 2] = token, lease
end
return reply

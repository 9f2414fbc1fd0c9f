local name, fence = KEYS[1], KEYS[2]
local owner, fence_ttl, least = ARGV[1], ARGV[2], ARGV[3]
local function server_time()
  local time = redis.call('TIME')
  local stamp = time[1] .. string.sub('00000' .. time[2], -6)
  return tonumber(stamp), stamp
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
local function is_held(name, record)
  return record.owner and redis.call('HEXISTS', name, record.owner) == 1
end
local function found_instead(name, record)
  if is_held(name, record) then
    return 'other'
  end
  return redis.call('EXISTS', name) == 0 and 'absent' or 'foreign'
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
local function not_holder_reply(name, now)
  require_writable(name)
  return {'no', now, found_instead(name, read_lock_record(name))}
end
local function raise_counter(fence, fence_ttl, now, least)
  local fault
  local count
  do
    local known, allowed = pcall(redis.acl_check_cmd, 'STRLEN', fence)
    local length = (known and allowed or not redis.acl_check_cmd) and redis.pcall('STRLEN', fence)
    count = type(length) == 'number' and length > 16 and 'too long' or redis.pcall('GET', fence) or '0'
  end
  if type(count) == 'table' then
    count, fault = nil, count
    if string.find(fault.err, '^%-?WRONGTYPE ') then
      fault = {err = 'COUNTER ' .. fence .. ' is not a counter'}
    end
  elseif #count > 16 or count ~= '0' and not string.match(count, '^[1-9]%d*$') then
    count, fault = nil, {err = 'COUNTER ' .. fence .. ' is not a counter'}
  elseif tonumber(count) > 9007199254740990 then
    count, fault = nil, {err = 'COUNTER ' .. fence .. ' is out of range'}
  else
    count = tonumber(count)
    local ahead = tonumber(least) - math.max(count, fence_ttl ~= '0' and now or 0)
    if ahead > 10 * 366 * 86400000000 or tonumber(least) > 9007199254740989 then
      count, fault = nil, {err = 'ABSURD mark ' .. least
        .. ': it is ten years ahead of the fence counter and of the server\'s clock'}
    elseif count < tonumber(least) then
      count = tonumber(least)
      if fence_ttl == '0' or fence_ttl == '-1' or redis.pcall('PTTL', fence) == -1 then
        redis.call('SET', fence, least)
      else
        local option, expiry = 'PXAT', math.ceil(math.max(count, now) / 1000) + fence_ttl
        if not redis.REDIS_VERSION_NUM then
          local clock = redis.call('TIME')
          option, expiry = 'PX', math.max(1, expiry - clock[1] * 1000 - math.floor(clock[2] / 1000))
        end
        redis.call('SET', fence, least, option, string.format('%.0f', expiry))
      end
    end
  end
  return count, fault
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
local function issue_token_above(fence, fence_ttl, now, least)
  local count, failure = raise_counter(fence, fence_ttl, now, least)
  if not count then
    return nil, failure
  end
  return issue_token(fence, fence_ttl, now)
end
local now = server_time()
local holds, failure = try_has_field(name, owner)
if not holds then
  return failure or not_holder_reply(name, now)
end
local metadata = redis.call('HGET', name, 'f') or ''
local current, suffix = string.match(metadata, '^t(%d+)(.*)$')
if current and tonumber(current) > tonumber(least) then
  require_writable(name)
else
  local token, counter_failure = issue_token_above(fence, fence_ttl, now, least)
  if not token then
    return counter_failure
  end
  metadata = string.format('t%.0f%s', token, suffix or '')
  redis.call('HSET', name, 'f', metadata)
end
return {'yes', now, metadata, redis.call('PTTL', name)}

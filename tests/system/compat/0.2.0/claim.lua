local name, waiters = KEYS[1], KEYS[2]
local owner, lease, fixed, who = ARGV[1], ARGV[2], ARGV[3] == 'fixed', ARGV[4]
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
local now = server_time()
local holds, failure = try_has_field(name, owner)
if not holds then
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
  return failure or not_holder_reply(name, now)
end
local metadata = redis.call('HGET', name, 'f') or ''
local ttl = lease
if fixed then
  local function ms_until(timestamp, now)
    return math.ceil((timestamp - now) / 1000)
  end
  local function time_left(duration, since, now)
    return math.min(tonumber(duration), ms_until(since, now) + duration)
  end
  local function fixed_lease_left(lease, since, now)
    return math.max(1, time_left(lease, since, now))
  end
  local function parse_since(metadata)
    return string.match(metadata, ' s(%d+)')
  end
  ttl = fixed_lease_left(lease, parse_since(metadata) or now, now)
end
local remaining = extend_expiry(name, ttl)
if who ~= '' then
  redis.call('HSET', name, 'who', who)
else
  redis.call('HSET', name, owner, '1')
end
if waiters then
  redis.pcall('HDEL', waiters, 'g')
end
return {'yes', now, metadata, remaining}

local name, queue, size_key, kind = KEYS[1], KEYS[2], KEYS[3], ARGV[1]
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
local function short_string(key)
  local length = optional_call('STRLEN', key)
  if type(length) == 'number' and (length == 0 or length > max_length()) then
    return false
  end
  local value = redis.pcall('GET', key)
  return type(value) == 'string' and value ~= '' and #value <= max_length() and value
end
local function is_small_record(name)
  return redis.call('HLEN', name) <= 256
end
local function describe_shares(name, size_key, kind, queued)
  local size = kind == 's' and short_string(size_key) or ''
  local fields = is_small_record(name) and redis.call('HGETALL', name) or {}
  return short_field(name, 'used') or '', size, queued, short_field(name, 'size') or '', fields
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
local function is_seen_abandoned(name, now)
  return is_small_record(name) and is_abandoned(name, now)
end
local now = server_time()
local queued = redis.pcall('ZCARD', queue)
queued = type(queued) == 'number' and queued or 0
local stored_kind = read_shared_kind(name)
if stored_kind == kind then
  return {'there', now, describe_shares(name, size_key, kind, queued)}
elseif redis.call('EXISTS', name) == 1 and not (stored_kind and is_seen_abandoned(name, now)) then
  return wrong_kind_reply(name, stored_kind, now)
end
return {'there', now, '', kind == 's' and short_string(size_key) or '', queued, '', {}}

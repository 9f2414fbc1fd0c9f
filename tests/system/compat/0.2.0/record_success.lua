local name, last_key, slot_key = KEYS[1], KEYS[2], KEYS[3]
local owner, who, slot, period_end, retention, keep_last = unpack(ARGV)
local function server_time()
  local time = redis.call('TIME')
  local stamp = time[1] .. string.sub('00000' .. time[2], -6)
  return tonumber(stamp), stamp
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
local function format_int(value)
  return string.format('%.0f', value)
end
local function short_string(key)
  local length = optional_call('STRLEN', key)
  if type(length) == 'number' and (length == 0 or length > max_length()) then
    return false
  end
  local value = redis.pcall('GET', key)
  return type(value) == 'string' and value ~= '' and #value <= max_length() and value
end
local function closed_reply(value, now)
  local slot, stamp, owner, metadata, who = string.match(value, '^leasehold:success (%S+) (%d+) (%S+) ([^|]*)|(.*)$')
  return slot and #stamp <= 17 and {'closed', now, slot, stamp, owner, metadata, who} or nil
end
local function read_success(key, now)
  if redis.call('EXISTS', key) == 0 then
    return nil, nil
  end
  local value = short_string(key)
  if value and closed_reply(value, now) then
    return value, nil
  end
  return nil, {'foreign', now, key}
end
local function format_success(slot, stamp, owner, metadata, who)
  return 'leasehold:success ' .. slot .. ' ' .. stamp .. ' ' .. owner .. ' ' .. metadata .. '|' .. who
end
local now, stamp = server_time()
require_writable(name)
local value, foreign = read_success(slot_key, now)
if value then
  redis.call('SET', slot_key, value, 'KEEPTTL')
  return closed_reply(value, now)
end
foreign = foreign or select(2, read_success(last_key, now))
if foreign then
  return foreign
elseif not has_field(name, owner) then
  return not_holder_reply(name, now)
end
value = format_success(slot, stamp, owner, short_field(name, 'f') or '', who)
local ttl = math.max(0, ms_until(tonumber(period_end), now)) + retention
redis.call('SET', slot_key, value, 'PX', format_int(ttl))
redis.call('SET', last_key, value, 'PX', format_int(math.max(ttl, tonumber(keep_last))))
return closed_reply(value, now)

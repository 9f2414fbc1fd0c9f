local name, queue = KEYS[1], KEYS[2]
local function server_time()
  local time = redis.call('TIME')
  local stamp = time[1] .. string.sub('00000' .. time[2], -6)
  return tonumber(stamp), stamp
end
local function is_wrong_type(failure)
  return string.find(failure.err, 'WRONGTYPE', 1, true) ~= nil
end
local function queue_length(queue)
  local length = redis.pcall('ZCARD', queue)
  if type(length) ~= 'table' then
    return length, nil
  elseif is_wrong_type(length) then
    return 0, nil
  end
  return nil, length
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
local function describe_holder(name, record)
  if is_held(name, record) then
    return 'ours', record.owner, record.metadata, record.who
  elseif record.owner and redis.call('HEXISTS', name, 'resting') == 1 then
    return 'resting', record.owner, record.metadata, record.who
  end
  local key_type = redis.call('TYPE', name).ok
  return key_type == 'none' and '' or key_type, '', '', ''
end
local now = server_time()
local remaining = redis.call('PTTL', name)
local queued, failure = queue_length(queue)
if failure then
  return failure
end
local state, owner, metadata, who = describe_holder(name, read_lock_record(name))
if state == 'ours' or state == 'resting' or state == '' then
  return {now, remaining, queued, state, owner, metadata, who}
end
local function is_small_record(name)
  return redis.call('HLEN', name) <= 256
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
if state == 'hash' and is_seen_abandoned(name, now) then
  return {now, -2, queued, '', '', '', ''}
end
local digest, preview = fingerprint(name, state)
return {now, remaining, queued, state, preview, digest, ''}

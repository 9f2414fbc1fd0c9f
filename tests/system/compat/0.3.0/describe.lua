local name, queue, waiters, size_key = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local max_waiters = tonumber(ARGV[1])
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
local function short_field(key, field)
  local length = optional_call('HSTRLEN', key, field)
  if type(length) == 'number' and (length == 0 or length > max_length()) then
    return false
  end
  local value = redis.call('HGET', key, field)
  return value and value ~= '' and #value <= max_length() and value
end
local function parse_waiter(entry)
  return string.match(entry or '', '^(%d+) (%d+) (%a) (%d+)/?(%d*) (%S+)')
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
local function read_leader_value(name, owner)
  local prefix = 'o' .. owner .. ' '
  local limit = #prefix + max_length()
  local length = optional_call('HSTRLEN', name, 'leader')
  if type(length) == 'number' and (length == 0 or length > limit) then
    return nil
  end
  local field = redis.call('HGET', name, 'leader') or ''
  return #field <= limit and string.sub(field, 1, #prefix) == prefix and string.sub(field, #prefix + 1) or nil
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
local function read_shared_kind(name)
  return has_field(name, 'used') and string.match(short_field(name, 'kind') or '', '^leasehold:(%a)$')
end
local function redisson_name(prefix, name)
  if string.find(name, '{', 1, true) then
    return prefix .. name
  end
  return prefix .. '{' .. name .. '}'
end
local function redisson_channel(name)
  return redisson_name('redisson_lock__channel:', name)
end
local function count_redisson_waiters(name)
  local fair = optional_call('LLEN', redisson_name('redisson_lock_queue:', name))
  local total = type(fair) == 'number' and fair or 0
  for _, verb in ipairs({'NUMSUB', redis.REDIS_VERSION_NUM and 'SHARDNUMSUB'}) do
    local command = {'PUBSUB', verb, redisson_channel(name), redisson_name('redisson_rwlock:', name)}
    local counts = (redis.acl_check_cmd and optional_call or redis.pcall)(unpack(command)) or {}
    total = total + (counts[2] or 0) + (counts[4] or 0)
  end
  return total
end
local now = server_time()
local queued, failure = 0, nil
if queue then
  queued, failure = queue_length(queue)
end
if failure then
  return failure
end
local listed = {}
if queued > 0 and max_waiters > 0 and redis.call('TYPE', waiters).ok == 'hash' then
  local members = redis.call('ZRANGE', queue, 0, max_waiters - 1, 'WITHSCORES')
  for i = 1, #members, 2 do
    local entry = short_field(waiters, 'w:' .. members[i])
    local _, _, kind, share = parse_waiter(entry)
    if kind then
      local who = string.match(entry, '^%S+ %S+ %S+ %S+ %S+ (.*)$')
      listed[#listed + 1] = {members[i], tonumber(members[i + 1]), kind, share, who or ''}
    end
  end
end
local state, owner, metadata, who = describe_holder(name, read_lock_record(name))
local kind = queue and state == 'hash' and read_shared_kind(name)
local contents = {}
if state == 'ours' or state == 'resting' then
  local value = state == 'ours' and read_leader_value(name, owner)
  contents = {state, owner, metadata, who, value and 'v' .. value or ''}
elseif kind then
  local function short_string(key)
    local length = optional_call('STRLEN', key)
    if type(length) == 'number' and (length == 0 or length > max_length()) then
      return false
    end
    local value = redis.pcall('GET', key)
    return type(value) == 'string' and value ~= '' and #value <= max_length() and value
  end
  local function parse_hold(value)
    local state, share, change, extras, expires, token_str, since, lease, who =
      string.match(value or '', '^(%a)(%d+)([^ +]*)(%S*) e(%d+) t(%d+) s(%d+) l(%d+) ?(.*)$')
    return state and {
      state = state, share = share, change = change, extras = extras, expires = tonumber(expires), token = token_str,
      since = since, lease = lease, who = who,
    }
  end
  local function read_holds(name, now)
    local all, holds, expired = redis.call('HGETALL', name), {}, {}
    for i = 1, #all, 2 do
      local hold = parse_hold(all[i + 1])
      if hold then
        hold.owner = all[i]
        local list = hold.expires > now and holds or expired
        list[#list + 1] = hold
      end
    end
    return holds, expired
  end
  local function ms_until(timestamp, now)
    return math.ceil((timestamp - now) / 1000)
  end
  local function format_metadata(token_str, since, lease)
    return 't' .. token_str .. ' s' .. since .. ' l' .. lease
  end
  local function hold_metadata(hold)
    local metadata = format_metadata(hold.token, hold.since, hold.lease)
    return hold.extras == '' and metadata or metadata .. string.gsub(hold.extras, '%+', ' ')
  end
  local function describe_shares(reply, name, size_key, kind, queued, now)
    local start, used = #reply, 0
    reply[start + 1], reply[start + 2], reply[start + 3] = 0, short_string(size_key) or '', queued
    reply[start + 4] = kind and short_field(name, 'size') or ''
    for _, hold in ipairs(kind and read_holds(name, now) or {}) do
      used = used + hold.share
      local length = #reply
      if length < 5000 + start then
        reply[length + 1], reply[length + 2], reply[length + 3] = hold.owner, hold.share, ms_until(hold.expires, now)
        reply[length + 4], reply[length + 5] = hold_metadata(hold), hold.who
      end
    end
    reply[start + 1] = kind == 'l' and tonumber(string.sub(redis.call('HGET', name, 'used'), 2)) or used
    return reply
  end
  contents = describe_shares({'shared', kind}, name, size_key, kind, queued, now)
elseif state ~= '' then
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
  local function redisson_rw_lock(name, key_type)
    local mode = key_type == 'hash' and short_field(name, 'mode')
    if mode ~= 'read' and mode ~= 'write' or redis.call('HLEN', name) > 2048 or hash_exceeds(name, 262144) then
      return '', {}
    end
    local all, fields = redis.call('HGETALL', name), {}
    for i = 1, #all, 2 do
      if all[i] ~= 'mode' then
        fields[#fields + 1] = string.sub(all[i], 1, 80)
      end
    end
    return mode, fields
  end
  local digest, preview = fingerprint(name, state)
  contents = {'foreign', state, preview, digest, redisson_rw_lock(name, state)}
end
local may_wait = contents[1] ~= 'foreign' or state == 'hash'
return {now, redis.call('PTTL', name), queued, listed, may_wait and count_redisson_waiters(name) or 0, contents}

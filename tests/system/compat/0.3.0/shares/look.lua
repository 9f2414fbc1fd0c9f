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
local now = server_time()
local queued = redis.pcall('ZCARD', queue)
local stored_kind = read_shared_kind(name)
if stored_kind ~= kind and redis.call('EXISTS', name) == 1 then
  return wrong_kind_reply(name, stored_kind, now)
end
return describe_shares({'there', now}, name, size_key, stored_kind, type(queued) == 'number' and queued or 0, now)

local function server_time()
  local time = redis.call('TIME')
  local stamp = time[1] .. string.sub('00000' .. time[2], -6)
  return tonumber(stamp), stamp
end
local function parse_hold(value)
  local state, share, change, expires, token_str, since, lease, who =
    string.match(value or '', '^(%a)(%d+)(%S*) e(%d+) t(%d+) s(%d+) l(%d+) ?(.*)$')
  return state and {
    state = state, share = share, change = change, expires = tonumber(expires), token = token_str, since = since,
    lease = lease, who = who,
  }
end
local function ms_until(timestamp, now)
  return math.ceil((timestamp - now) / 1000)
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
local function format_hold(hold)
  return string.format('%s%s%s e%.0f t%s s%s l%s %s',
    hold.state, hold.share, hold.change, hold.expires, hold.token, hold.since, hold.lease, hold.who)
end
local function format_metadata(token_str, since, lease)
  return 't' .. token_str .. ' s' .. since .. ' l' .. lease
end
local function hold_metadata(hold)
  return format_metadata(hold.token, hold.since, hold.lease)
end
local function extend_hold(name, owner, lease, now, fixed, who)
  local values = redis.pcall('HMGET', name, owner)
  local hold = parse_hold(values[1])
  if not hold or hold.expires <= now then
    local function is_wrong_type(failure)
      return string.find(failure.err, 'WRONGTYPE', 1, true) ~= nil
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
    if values.err and not is_wrong_type(values) then
      return {'err', values.err}
    end
    local written = require_writable(name, redis.pcall)
    if type(written) == 'table' then
      return {'err', written.err}
    end
    local absent = read_shared_kind(name) or redis.call('EXISTS', name) == 0
    return {'no', absent and 'absent' or 'foreign'}
  end
  local ttl = lease
  if fixed then
    local function time_left(duration, since, now)
      return math.min(tonumber(duration), ms_until(since, now) + duration)
    end
    local function fixed_lease_left(lease, since, now)
      return math.max(1, time_left(lease, since, now))
    end
    ttl = fixed_lease_left(lease, hold.since, now)
  end
  hold.state, hold.expires, hold.who = 'h', math.max(hold.expires, now + ttl * 1000), who or hold.who
  local remaining = ms_until(hold.expires, now)
  local extended = expire_later(name, remaining, redis.pcall)
  if type(extended) == 'table' then
    return {'err', extended.err}
  elseif extended == 0 then
    local function restore_expiry(key, ttl)
      local remaining = redis.call('PTTL', key)
      if remaining ~= -1 then
        return remaining
      end
      redis.call('PEXPIRE', key, ttl)
      return ttl
    end
    restore_expiry(name, remaining)
  end
  local written = redis.pcall('HSET', name, owner, format_hold(hold))
  if type(written) == 'table' then
    return {'err', written.err}
  end
  return {'yes', hold_metadata(hold), remaining}
end
local now = server_time()
local owner_prefix = ARGV[1] .. ':'
local replies, i = {}, 0
for owner_number in string.gmatch(ARGV[2], '%d+') do
  i = i + 1
  replies[i] = extend_hold(KEYS[i], owner_prefix .. owner_number, ARGV[2 + i] or ARGV[3], now, false, nil)
end
return replies

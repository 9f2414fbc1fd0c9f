local name = KEYS[1]
local owner, reason, channel = unpack(ARGV)
local function server_time()
  local time = redis.call('TIME')
  local stamp = time[1] .. string.sub('00000' .. time[2], -6)
  return tonumber(stamp), stamp
end
local function new_context(keys, kind, client, fence_ttl, now, stamp)
  return {
    name = keys[1], fence = keys[2], queue = keys[3], waiters = keys[4], size = keys[5],
    kind = kind, client = client, fence_ttl = fence_ttl, now = now, stamp = stamp,
  }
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
local function parse_hold(value)
  local state, share, change, extras, expires, token_str, since, lease, who =
    string.match(value or '', '^(%a)(%d+)([^ +]*)(%S*) e(%d+) t(%d+) s(%d+) l(%d+) ?(.*)$')
  return state and {
    state = state, share = share, change = change, extras = extras, expires = tonumber(expires), token = token_str,
    since = since, lease = lease, who = who,
  }
end
local function format_hold(hold)
  return string.format('%s%s%s%s e%.0f t%s s%s l%s %s',
    hold.state, hold.share, hold.change, hold.extras, hold.expires, hold.token, hold.since, hold.lease, hold.who)
end
local function format_message(ctx, kind, owner, token_str, ttl)
  return kind .. ' ' .. owner .. ' ' .. token_str .. ' ' .. ctx.stamp .. ' ' .. ttl
    .. ' ' .. #ctx.name .. ' ' .. ctx.name
end
local function is_shard_channel(channel)
  return string.sub(channel, -1) == '}'
end
local function publish(channel, message)
  if channel and type(redis.pcall(is_shard_channel(channel) and 'SPUBLISH' or 'PUBLISH', channel, message)) == 'table' then
    return channel
  end
  return nil
end
local now, stamp = server_time()
require_writable(name)
if not has_field(name, owner) then
  return 0
end
local hold = parse_hold(redis.call('HGET', name, owner))
local earlier
if hold and hold.expires <= now then
  return 0
elseif hold then
  earlier = string.match(hold.extras, '%+q([^+]*)')
  if not earlier then
    hold.extras = hold.extras .. '+q' .. reason
    redis.call('HSET', name, owner, format_hold(hold))
  end
else
  local metadata = short_field(name, 'f') or ''
  earlier = string.match(metadata, ' q(%S*)')
  if not earlier then
    redis.call('HSET', name, 'f', metadata .. ' q' .. reason)
  end
end
local ctx = new_context(KEYS, nil, nil, nil, now, stamp)
publish(channel, format_message(ctx, 's', owner, '0', '0') .. ' q' .. (earlier or reason))
return 1

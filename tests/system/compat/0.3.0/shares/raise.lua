local name, fence = KEYS[1], KEYS[2]
local owner, fence_ttl, least = ARGV[1], ARGV[2], ARGV[3]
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
local function ms_until(timestamp, now)
  return math.ceil((timestamp - now) / 1000)
end
local function format_int(value)
  return string.format('%.0f', value)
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
local function format_metadata(token_str, since, lease)
  return 't' .. token_str .. ' s' .. since .. ' l' .. lease
end
local function hold_metadata(hold)
  local metadata = format_metadata(hold.token, hold.since, hold.lease)
  return hold.extras == '' and metadata or metadata .. string.gsub(hold.extras, '%+', ' ')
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
local value = redis.pcall('HGET', name, owner)
local hold = type(value) == 'string' and parse_hold(value)
require_writable(name)
if not hold or hold.expires <= now then
  return {'no', now, 'absent'}
end
if tonumber(hold.token) <= tonumber(least) then
  local token, failure = issue_token_above(fence, fence_ttl, now, least)
  if not token then
    return failure
  end
  hold.token = format_int(token)
  redis.call('HSET', name, owner, format_hold(hold))
end
return {'yes', now, hold_metadata(hold), ms_until(hold.expires, now)}

-- Raises the counter to a sequence number that a store has seen, so that the next token is larger.
-- Scripts include this fragment unchanged.
--
-- Inputs:   fence, now, fence_ttl  as in issue.lua
--           least                  the sequence number, as a string
-- Outputs:  count                  the counter's new value, or nil on failure
--           fault                  the error reply on failure
--
-- A number more than ten years ahead of both the counter and the clock is rejected. It is corrupt or
-- comes from another numbering scheme, and accepting it would inflate every later token and could
-- exhaust the range.
-- SET is the first write, so a full or read-only server rejects it before anything has changed.
local fault
-- GET would copy a large unrelated value, so check the length first if the ACL allows it.
-- Redis 6 cannot check the ACL, so there the command is tried.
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
  -- INCR also rejects leading zeros.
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
    -- A counter without an expiry belongs to clients with plain numbering and must not get one.
    if fence_ttl == '0' or fence_ttl == '-1' or redis.pcall('PTTL', fence) == -1 then
      redis.call('SET', fence, least)
    else
      local option, expiry = 'PXAT', math.ceil(math.max(count, now) / 1000) + fence_ttl
      if not redis.REDIS_VERSION_NUM then
        -- As in issue.lua.
        local clock = redis.call('TIME')
        option, expiry = 'PX', math.max(1, expiry - clock[1] * 1000 - math.floor(clock[2] / 1000))
      end
      redis.call('SET', fence, least, option, string.format('%.0f', expiry))
    end
  end
end

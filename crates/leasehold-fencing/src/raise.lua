-- Raises the counter to a number that a store has seen, so that the next token is above it. Spliced
-- into scripts as it stands.
--   reads   fence, now, fence_ttl, as issue.lua does; least (text): the number that was seen
--   leaves  count, where the counter is now; or count = nil and fault: the error to answer
-- A mark ten years ahead of both the counter and the clock is a broken mark, or another numbering's:
-- following it would carry the fault into each later token, up to the end of the numbers.
-- SET is the first write: a full or read-only server refuses it, and nothing has happened then.
local fault
-- GET would copy a long foreign string, so check the length first if the ACL allows it.
local count
do
  local known, allowed = pcall(redis.acl_check_cmd, 'STRLEN', fence)
  local length = known and allowed and redis.pcall('STRLEN', fence)
  count = type(length) == 'number' and length > 16 and 'too long' or redis.pcall('GET', fence) or '0'
end
if type(count) == 'table' then
  count, fault = nil, count
  if string.find(fault.err, '^%-?WRONGTYPE ') then
    fault = {err = 'COUNTER ' .. fence .. ' is not a counter'}
  end
elseif #count > 16 or not string.match(count, '^%d+$') then
  count, fault = nil, {err = 'COUNTER ' .. fence .. ' is not a counter'}
else
  count = tonumber(count)
  local ahead = tonumber(least) - math.max(count, fence_ttl ~= '0' and now or 0)
  if ahead > 10 * 366 * 86400000000 or tonumber(least) > 9007199254740989 then
    count, fault = nil, {err = 'ABSURD mark ' .. least
      .. ': it is ten years ahead of the fence counter and of the server\'s clock'}
  elseif count < tonumber(least) then
    count = tonumber(least)
    -- A counter without an expiry belongs to clients with plain numbering and must not get one.
    if fence_ttl == '0' or redis.pcall('PTTL', fence) == -1 then
      redis.call('SET', fence, least)
    else
      redis.call('SET', fence, least,
        'PXAT', string.format('%.0f', math.ceil(math.max(count, now) / 1000) + fence_ttl))
    end
  end
end

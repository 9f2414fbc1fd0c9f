-- Issues a token: increments the counter and raises it to the server's clock if that is ahead, so
-- tokens keep increasing even if the counter is lost. Scripts include this fragment unchanged.
--
-- Inputs:   fence      the counter's key
--           now        TIME in microseconds, as a number
--           fence_ttl  milliseconds, as a string; '0' selects plain numbering (1, 2, 3, no expiry),
--                      and '-1' clock-based numbering with no expiry
-- Outputs:  token      a number, or nil on failure
--           fault      the error reply on failure. It starts with COUNTER and the key if the
--                      counter is invalid; otherwise it is the server's own error.
--
-- INCR is the first write, so a full or read-only server rejects it before anything has changed.
-- The counter expires fence_ttl after the server's clock reaches the token. By then the clock is
-- above every earlier token. Lua numbers are not exact beyond 2^53, so a token above 2^53 - 2 is
-- rejected as out of range. An invalid counter keeps its value and its expiry.
local fault
local token = redis.pcall('INCR', fence)
if type(token) == 'table' then
  token, fault = nil, token
  if string.find(fault.err, '^%-?WRONGTYPE ') or string.find(fault.err, '^%-?ERR value ')
    or string.find(fault.err, '^%-?ERR increment ') then
    fault = {err = 'COUNTER ' .. fence .. ' cannot be counted up: ' .. fault.err}
  end
elseif token > 9007199254740990 or token < 1 then
  -- Undo the increment with SET, because the ACL need not allow DECR. A number that Lua rounds is
  -- decremented in two parts.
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
    -- The server may be Redis 6.0, which has no PXAT. `now` may be ahead of its clock.
    local clock = redis.call('TIME')
    option, expiry = 'PX', math.max(1, expiry - clock[1] * 1000 - math.floor(clock[2] / 1000))
  end
  redis.call('SET', fence, string.format('%.0f', token), option, string.format('%.0f', expiry))
elseif redis.pcall('PTTL', fence) ~= -1 then
  -- Plain numbering restarts at 1 without its counter, so remove an expiry that another client set.
  redis.call('SET', fence, string.format('%.0f', token))
end

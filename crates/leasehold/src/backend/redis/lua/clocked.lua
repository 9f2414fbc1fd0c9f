-- Shared by take, gather, give and vote: the fast path to a token, which is stamp if the counter is behind it.
--   reads   fence, fence_ttl (not '0'), stamp (TIME in microseconds, a string), now (the same as a number)
--   leaves  clocked: true if the token is stamp; false if the caller must use issue.lua, with the counter unchanged
-- INCR is the first write in take, gather and vote: a full, read-only or cut-off server refuses it. Unlike GET, it rejects a
-- long foreign string without copying it.
local count = redis.pcall('INCR', fence)
local clocked = type(count) == 'number' and count > 0 and count <= now
if clocked then
  redis.call('SET', fence, stamp, 'PX', fence_ttl)
elseif type(count) == 'number' and math.abs(count) < 2 ^ 53 then
  -- Undo the increment. Beyond 2^53 that would not be exact, and issue.lua rejects the counter anyway.
  redis.call('SET', fence, string.format('%.0f', count - 1), 'KEEPTTL')
end

-- Shared by take, gather and give: the daily way to a token, the server's clock, where the counter is behind it. All is
-- text of 16 digits, which compares as its numbers do: to format a number costs as much as a short command.
--   reads   fence, fence_ttl (not '0'), stamp (TIME in microseconds, text)
--   leaves  clocked: the token is stamp; or false, with the counter's value as it was: issue.lua says what is wrong
-- SET comes first in take and gather: a full, read-only or cut-off server refuses it.
local last = redis.pcall('SET', fence, stamp, 'PX', fence_ttl, 'GET')
local clocked = not last
  or (type(last) == 'string' and #last == #stamp and last < stamp and string.find(last, '^[1-9]%d*$') == 1)
if not clocked and type(last) == 'string' then
  redis.call('SET', fence, last, 'PX', fence_ttl)
end

-- Issues a token. `Issuer::issue` in issue/issuer.rs calls it.
--
-- KEYS[1]  the counter
-- ARGV[1]  the call ID
-- ARGV[2]  how long to keep the counter in milliseconds, or '0' for plain numbering
-- Reply:   {call ID, sequence number}, or an error

--@include server_time

local function issue_token(fence, now, fence_ttl)
  --@include issue
  return fault or {ARGV[1], token}
end

return issue_token(KEYS[1], server_time(), ARGV[2])

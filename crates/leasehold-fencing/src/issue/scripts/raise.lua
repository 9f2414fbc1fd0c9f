-- Raises the counter. `Issuer::raise` in issue/issuer.rs calls it.
--
-- KEYS[1]  the counter
-- ARGV[1]  the call ID
-- ARGV[2]  how long to keep the counter in milliseconds, or '0' for plain numbering
-- ARGV[3]  the minimum value
-- Reply:   {call ID, the counter's new value}, or an error

--@include server_time

local function raise_counter(fence, now, fence_ttl, least)
  --@include raise_counter
  return fault or {ARGV[1], count}
end

return raise_counter(KEYS[1], server_time(), ARGV[2], ARGV[3])

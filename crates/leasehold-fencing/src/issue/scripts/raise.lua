-- Raises the counter. `Issuer::raise` in issue/issuer.rs calls it.
--
-- KEYS[1]  the counter
-- ARGV[1]  how long to keep the counter in milliseconds, or '0' for plain numbering
-- ARGV[2]  the minimum value
-- Reply:   the counter's new value, or an error

--@include server_time

local function raise_counter(fence, now, fence_ttl, least)
  --@include raise_counter
  return fault or count
end

return raise_counter(KEYS[1], server_time(), ARGV[1], ARGV[2])

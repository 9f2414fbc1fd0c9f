-- Reads the counter. `Issuer::current` in issue/issuer.rs calls it.
--
-- KEYS[1]  the counter
-- ARGV[1]  the call ID
-- Reply:   {call ID, the counter's text or nil}, or an error

-- The length of the largest 64-bit number in decimal.
local MAX_DIGITS = 20

-- GET would copy a large unrelated value. The ACL does not have to allow STRLEN.
local length = redis.pcall('STRLEN', KEYS[1])
if type(length) == 'number' and length > MAX_DIGITS then
  return {ARGV[1], 'too long'}
end
local text = redis.pcall('GET', KEYS[1])
return type(text) == 'table' and text or {ARGV[1], text}

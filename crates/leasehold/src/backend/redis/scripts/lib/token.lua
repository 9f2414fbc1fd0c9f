-- Fencing tokens. ISSUE and RAISE are the public fragments in `leasehold_fencing::lua`. `fence_ttl` is how
-- long the counter outlives its last token, in ms. With '-1' or '0', it never expires. With '0', tokens count from 1
-- instead of following the server's clock.

-- Returns a new token as a number, or nil and an error reply. The token is at least `now`, unless `fence_ttl` is '0'.
-- Its first write is INCR, which a full or read-only server rejects.
local function issue_token(fence, fence_ttl, now)
  --@include ISSUE
  return token, fault
end

-- Raises the counter to `least`, a string. Returns the counter's value, or nil and an error reply.
local function raise_counter(fence, fence_ttl, now, least)
  --@include RAISE
  return count, fault
end

-- Returns a new token greater than `least`, or nil and an error reply. Its first write is SET or INCR.
local function issue_token_above(fence, fence_ttl, now, least)
  local count, failure = raise_counter(fence, fence_ttl, now, least)
  if not count then
    return nil, failure
  end
  return issue_token(fence, fence_ttl, now)
end

-- The fast path of issue_token, which formats no number. If the counter is behind `now`, sets it to `stamp` (the same
-- time as a string) and returns true: `stamp` is the token. Otherwise restores the counter and returns false.
-- `fence_ttl` must not be '0'.
--
-- Its first write is INCR, which a full or read-only server rejects. Unlike GET, INCR does not copy a long foreign
-- string.
local function try_clock_token(fence, fence_ttl, now, stamp)
  local count = redis.pcall('INCR', fence)
  if type(count) ~= 'number' then
    return false
  elseif count > 0 and count <= now then
    if fence_ttl == '-1' then
      redis.call('SET', fence, stamp)
    else
      redis.call('SET', fence, stamp, 'PX', fence_ttl)
    end
    return true
  end
  -- Undo the increment, as ISSUE does. A number that Lua rounds is decremented in two parts: `low` is its last
  -- nine digits, and `high` the rest.
  --@include format_int
  local previous = format_int(count - 1)
  if math.abs(count) >= 2 ^ 53 then
    local text = redis.call('GET', fence)
    local LOW_DIGITS, LOW_LIMIT = 9, 1e9
    local high = tonumber(string.sub(text, 1, -LOW_DIGITS - 1))
    -- `low` has no sign, so it grows when a negative number is decremented.
    local low = string.sub(text, -LOW_DIGITS) + (count < 0 and 1 or -1)
    local carry = (low < 0 or low == LOW_LIMIT) and 1 or 0
    local padded_low = string.sub('00000000' .. format_int(low % LOW_LIMIT), -LOW_DIGITS)
    previous = format_int(high - carry) .. padded_low
  end
  redis.call('SET', fence, previous, 'KEEPTTL')
  return false
end

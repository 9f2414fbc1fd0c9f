-- Fencing tokens. ISSUE and RAISE are the public fragments in `leasehold_fencing::lua`.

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
    redis.call('SET', fence, stamp, 'PX', fence_ttl)
    return true
  elseif math.abs(count) < 2 ^ 53 then
    -- Undo the increment. Beyond 2^53 that would not be exact, and issue_token rejects the counter anyway.
    --@include format_int
    redis.call('SET', fence, format_int(count - 1), 'KEEPTTL')
  end
  return false
end

-- The record of a success, which is a string at the key of its slot and at the key of the last success:
--   leasehold:success <slot> <time, us> <owner> t<token> s<since, us> l<lease, ms>[ a<attempt>][ w<tag>]|<who>
-- codec::slot::parse_success decodes it.

-- `stamp` is the time as a string. The first attempt has no number. `tag` may be nil.
local function format_success(slot, stamp, owner, metadata, attempt, tag, who)
  if attempt > 1 then
    metadata = metadata .. ' a' .. attempt
  end
  if tag then
    metadata = metadata .. ' w' .. tag
  end
  return 'leasehold:success ' .. slot .. ' ' .. stamp .. ' ' .. owner .. ' ' .. metadata .. '|' .. who
end

-- Returns the number of the attempt that succeeded, or nil if `value` is not a record. A record's time has at most 17
-- digits, so that a client can always display it.
local function parse_success(value)
  local stamp, metadata = string.match(value, '^leasehold:success %S+ (%d+) %S+ ([^|]*)|')
  return stamp and #stamp <= 17 and tonumber(string.match(metadata, ' a(%d+)') or 1) or nil
end

-- Returns the record at `key`, or nil if the key is absent. For any other value, the second result is true.
local function read_success(key)
  if redis.call('EXISTS', key) == 0 then
    return nil, false
  end
  local value = short_string(key)
  if value and parse_success(value) then
    return value, false
  end
  return nil, true
end

-- The record of a success, which is a string at the key of its slot and at the key of the last success:
--   leasehold:success <slot> <time, us> <owner> t<token> s<since, us> l<lease, ms>|<who>

-- `stamp` is the time as a string.
local function format_success(slot, stamp, owner, metadata, who)
  return 'leasehold:success ' .. slot .. ' ' .. stamp .. ' ' .. owner .. ' ' .. metadata .. '|' .. who
end

-- Returns the reply for a closed slot, or nil if `value` is not a record. Its time has at most 17 digits, so that a
-- client can always display it.
local function closed_reply(value, now)
  local slot, stamp, owner, metadata, who = string.match(value, '^leasehold:success (%S+) (%d+) (%S+) ([^|]*)|(.*)$')
  return slot and #stamp <= 17 and {'closed', now, slot, stamp, owner, metadata, who} or nil
end

-- Returns the record at `key`, or nil if the key is absent. For any other value, the second result is the reply.
local function read_success(key, now)
  if redis.call('EXISTS', key) == 0 then
    return nil, nil
  end
  local value = short_string(key)
  if value and closed_reply(value, now) then
    return value, nil
  end
  return nil, {'foreign', now, key}
end

-- Asks the holder of any kind of hold to finish. The request becomes part of the hold's metadata, so every renewal
-- returns it and it ends with the hold. A hold keeps its first request.
--
-- Rust  codec::request::Encoder::request_stop
-- KEYS  name
-- ARGV  owner, reason (percent-encoded), the channel of the owner's client
-- Reply
--   1, or 0 if the owner has no hold
-- First write
--   PEXPIRE, which a full server accepts.
local name = KEYS[1]
local owner, reason, channel = unpack(ARGV)

--@include server_time new_context require_writable has_field short_field parse_hold format_hold format_message publish
local now, stamp = server_time()
require_writable(name)
if not has_field(name, owner) then
  return 0
end

local hold = parse_hold(redis.call('HGET', name, owner))
local earlier
if hold and hold.expires <= now then
  return 0
elseif hold then
  earlier = string.match(hold.extras, '%+q([^+]*)')
  if not earlier then
    hold.extras = hold.extras .. '+q' .. reason
    redis.call('HSET', name, owner, format_hold(hold))
  end
else
  local metadata = short_field(name, 'f') or ''
  earlier = string.match(metadata, ' q(%S*)')
  if not earlier then
    redis.call('HSET', name, 'f', metadata .. ' q' .. reason)
  end
end
local ctx = new_context(KEYS, nil, nil, nil, now, stamp)
publish(channel, format_message(ctx, 's', owner, '0', '0') .. ' q' .. (earlier or reason))
return 1

-- Extends exclusive holds of one client, and never shortens one. An error on one key does not affect the others.
--
-- Rust  codec::request::renew, codec::reply::renew
-- KEYS  the name of each lock
-- ARGV  client, the owners' numbers as one string, and the lease (ms), either once for all locks or once for each.
--       A lease with a leading + has grown, and replaces the one in the metadata.
-- Replies
--   a string with one line of metadata per lock, if all were extended to the lease
--   otherwise a list with one of these per lock:
--     metadata, as a string         extended to the lease
--     yes metadata remaining        held for at least the lease
--     no found                      found is absent, other or foreign
--     err message
-- First write
--   PEXPIRE, which a full server accepts.
--@include expire_later
local client, owner_numbers, first_lease = ARGV[1], ARGV[2], ARGV[3]
local ARGS_BEFORE_LEASES = 2
local owner_prefix = client .. ':'
local replies, i, all_extended = {}, 0, true
for owner_number in string.gmatch(owner_numbers, '%d+') do
  i = i + 1
  local name, owner, lease = KEYS[i], owner_prefix .. owner_number, ARGV[ARGS_BEFORE_LEASES + i] or first_lease
  local grown = string.match(lease, '^%+(%d+)')
  lease = grown or lease
  -- Check the owner before reading f, because a foreign hash may have a field f of any size.
  local holds = redis.pcall('HEXISTS', name, owner)
  local extended = false
  if holds == 1 then
    local metadata = redis.call('HGET', name, 'f') or ''
    extended = expire_later(name, lease, redis.pcall)
    if grown and type(extended) ~= 'table' and string.match(metadata, ' l(%d+)') ~= grown then
      metadata = string.gsub(metadata, ' l%d+', ' l' .. grown, 1)
      redis.call('HSET', name, 'f', metadata)
    end
    if extended == 1 then
      -- Fast path. A table per lock would cost both the server and the client more.
      replies[i] = metadata
      all_extended = all_extended and not string.find(metadata, '\n', 1, true)
    elseif extended == 0 then
      --@include restore_expiry
      -- A renewal always writes, because WAIT covers only the writes of its own connection.
      redis.call('HSET', name, owner, '1')
      replies[i] = {'yes', metadata, restore_expiry(name, lease)}
    else
      replies[i] = {'err', extended.err}
    end
  else
    --@include is_wrong_type require_writable found_instead read_lock_record
    local outcome = holds ~= 0 and not is_wrong_type(holds) and holds or require_writable(name, redis.pcall)
    if type(outcome) == 'table' then
      replies[i] = {'err', outcome.err}
    else
      replies[i] = {'no', found_instead(name, read_lock_record(name))}
    end
  end
  all_extended = all_extended and extended == 1
end
return all_extended and table.concat(replies, '\n') or replies

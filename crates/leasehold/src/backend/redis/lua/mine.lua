-- Shared by claim and raise: reads the hold, and answers no unless it is the asking owner's. Expects the
-- key name, owner and now; leaves stored, the record's field f.
local owned = redis.pcall('HEXISTS', name, owner)
if type(owned) == 'table' and not string.find(owned.err, 'WRONGTYPE', 1, true) then
  return owned
end
if owned ~= 1 then
  --@splice bounded
  -- A write, though without effect on any kind of key: a replica that lags must not answer no.
  redis.call('PEXPIRE', name, 1, 'GT')
  local found = 'foreign'
  local whose = read_holder(name)[1]
  if whose and redis.call('HEXISTS', name, string.sub(whose, 2)) == 1 then
    found = 'other'
  elseif redis.call('EXISTS', name) == 0 then
    found = 'absent'
  end
  return {'no', now, found}
end
local stored = redis.call('HGET', name, 'f') or ''

-- Reports the state of several exclusive locks, with the value that each holder has proclaimed.
--
-- Rust  codec::request::observe, codec::reply::observe
-- KEYS  name, queue and waiters of each lock
-- ARGV  none
-- Replies
--   a list with one entry per lock: the reply of inspect.lua, followed by
--     kind     the letter of another kind of primitive that uses the name, or ''
--     value    v<value> if the holder has proclaimed one, or ''
-- First write
--   None, so a full server or a replica also runs it.
--@include server_time queue_length read_lock_record describe_holder read_leader_value
local now = server_time()
local replies = {}
for first = 1, #KEYS, 3 do
  local name, queue, waiters = KEYS[first], KEYS[first + 1], KEYS[first + 2]
  local remaining = redis.call('PTTL', name)
  local queued, failure = queue_length(queue)
  if failure then
    return failure
  end

  local state, owner, metadata, who = '', '', '', ''
  if remaining ~= -2 then
    state, owner, metadata, who = describe_holder(name, read_lock_record(name))
  end
  if state == 'hash' then
    --@include is_seen_abandoned
    state = is_seen_abandoned(name, now) and '' or state
  end
  local kind, value = nil, nil
  if state == 'ours' then
    value = read_leader_value(name, owner)
  elseif state == '' and queued > 0 then
    --@include conflicting_waiter_kind
    kind = conflicting_waiter_kind({queue = queue, waiters = waiters, kind = 'x'}, redis.pcall)
  elseif state ~= '' and state ~= 'resting' then
    --@include read_shared_kind fingerprint
    kind = read_shared_kind(name)
    -- A foreign value has its preview and fingerprint in the places of the owner and the metadata.
    local digest, preview = fingerprint(name, state)
    owner, metadata = preview, digest
  end
  replies[#replies + 1] = {now, remaining, queued, state, owner, metadata, who, kind or '', value and 'v' .. value or ''}
end
return replies

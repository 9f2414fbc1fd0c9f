-- Reports what a key contains, whatever its kind, and who waits for it.
--
-- Rust  codec::describe
-- KEYS  name and, if the key can belong to a lock of this library, queue, waiters and size
-- ARGV  the most waiters to list, and the owner after which to start ('' or no longer queued: at the head)
-- Reply
--   {now, remaining, queued, waiters, redisson_waiters, contents}
--   waiters   owner, ticket, kind, share and who of each listed waiter
--   contents  one of these lists:
--     {}                                           the key is absent
--     ours | resting, owner, metadata, who, value  value is v<value> if the holder has proclaimed one, or ''
--     shared, kind, then the fields of describe_shares
--     foreign, type, preview, fingerprint, then the results of redisson_rw_lock
-- First write
--   None, so a full server or a replica also runs it.
local name, queue, waiters, size_key = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local max_waiters, after = tonumber(ARGV[1]), ARGV[2]

--@include server_time queue_length short_field parse_waiter read_lock_record describe_holder read_leader_value
--@include read_shared_kind count_redisson_waiters
local now = server_time()
local queued, failure = 0, nil
if queue then
  queued, failure = queue_length(queue)
end
if failure then
  return failure
end

local listed = {}
if queued > 0 and max_waiters > 0 and redis.call('TYPE', waiters).ok == 'hash' then
  local start = (after ~= '' and redis.call('ZRANK', queue, after) or -1) + 1
  local members = redis.call('ZRANGE', queue, start, start + max_waiters - 1, 'WITHSCORES')
  for i = 1, #members, 2 do
    local owner, ticket = members[i], members[i + 1]
    local entry = short_field(waiters, 'w:' .. owner)
    local _, _, kind, share = parse_waiter(entry)
    if kind then
      -- <lease> <claim time> <kind> <share> <client> <who>
      local who = string.match(entry, '^%S+ %S+ %S+ %S+ %S+ (.*)$')
      listed[#listed + 1] = {owner, tonumber(ticket), kind, share, who or ''}
    end
  end
end

local state, owner, metadata, who = describe_holder(name, read_lock_record(name))
local kind = queue and state == 'hash' and read_shared_kind(name)
local contents = {}
if state == 'ours' or state == 'resting' then
  local value = state == 'ours' and read_leader_value(name, owner)
  contents = {state, owner, metadata, who, value and 'v' .. value or ''}
elseif kind then
  --@include describe_shares
  contents = {'shared', kind, describe_shares(name, size_key, kind, queued)}
elseif state ~= '' then
  --@include fingerprint redisson_rw_lock
  local digest, preview = fingerprint(name, state)
  contents = {'foreign', state, preview, digest, redisson_rw_lock(name, state)}
end
-- Redisson fails on a key that is not a hash, and does not wait.
local is_foreign = contents[1] == 'foreign'
local may_wait = not is_foreign or state == 'hash'
return {now, redis.call('PTTL', name), queued, listed, may_wait and count_redisson_waiters(name) or 0, contents}

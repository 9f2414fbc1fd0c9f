-- Acquires a lock on one server of a quorum, and never queues. A repeated request gets the same token and extends
-- nothing.
--
-- Rust  codec::request::Encoder::vote, codec::reply::vote
-- KEYS  name, fence, waiters, born (holds `<run ID> <us>`: when this server process was first asked for a vote)
-- ARGV  owner, lease (ms), fence_ttl (ms), who, least (the smallest acceptable token)
-- Replies
--   `<metadata> b<born>`, as a string   acquired on the fast path, for the full lease
--   yes now token remaining born
--   busy now remaining HOLDER           HOLDER is the four results of describe_holder
--   void now                            the owner has a tombstone
--   kind now letter                     another kind uses the name
--   The server may have lost holds from before `born`. The client decides whether that is long enough ago.
-- First write
--   SET of born if the server is new, or else INCR. A full server rejects both. For a repeated request PEXPIRE, which
--   it accepts. The HDEL of an abandoned shared record comes before INCR.
local name, fence, waiters, born_key = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local owner, lease, fence_ttl, who, least = ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[5]

--@include server_time optional_call format_int format_metadata write_holder
local now, stamp = server_time()

-- A flush deletes the born key. A restart or failover may restore it with data older than the last votes, so the key
-- also names the process. The run ID comes from the server, because the request may have been built for its previous
-- process. A server that reports no run ID counts as new at every vote.
local run_id = string.match(redis.call('INFO', 'server'), 'run_id:(%w+)')
-- GET would copy all of a long foreign string. The range is in strings, which need no formatting.
local MAX_LENGTH, LAST_BYTE = 128, '127'
local stored = optional_call('GETRANGE', born_key, '0', LAST_BYTE) or redis.pcall('GET', born_key)
if type(stored) == 'table' then
  return stored
end
local stored_run_id, stored_time = string.match(string.sub(stored or '', 1, MAX_LENGTH), '^(%w+) (%d+)$')
local born_str = stored_run_id == run_id and stored_time

-- Fast path: there is no holder, no client has waited recently, and the token can be `least`. Timestamps of equal
-- length compare correctly as strings.
local least_is_ahead = #stamp == #least and stamp < least
if born_str and least_is_ahead and fence_ttl ~= '0' and redis.call('EXISTS', name, waiters) == 0 then
  --@include try_clock_token ms_until
  -- The token is ahead of this server's clock, and the counter must live until the clock has passed it.
  local token = tonumber(least)
  if try_clock_token(fence, format_int(fence_ttl + ms_until(token, now)), token, least) then
    local metadata = format_metadata(least, stamp, lease)
    write_holder(name, owner, metadata, who, lease)
    return metadata .. ' b' .. born_str
  end
end

--@include read_lock_record read_shared_kind has_field require_writable parse_token describe_holder issue_token
if not born_str then
  born_str = stamp
  redis.call('SET', born_key, (run_id or '') .. ' ' .. born_str)
end
local tombstone = redis.pcall('HGET', waiters, 'v:' .. owner)
if type(tombstone) == 'table' then
  return tombstone
elseif tombstone then
  return {'void', now}
end

local record, kind = read_lock_record(name), read_shared_kind(name)
if kind then
  --@include delete_abandoned
  if not delete_abandoned(name, now) then
    return {'kind', now, kind}
  end
elseif has_field(name, owner) then
  require_writable(name)
  return {'yes', now, parse_token(record.metadata) or '0', redis.call('PTTL', name), born_str}
elseif redis.call('EXISTS', name) == 1 then
  return {'busy', now, redis.call('PTTL', name), describe_holder(name, record)}
end

-- All servers share one token, so it is ahead of this server's clock if another server's clock is.
local token, failure = issue_token(fence, fence_ttl, math.max(now, tonumber(least)))
if not token then
  return failure
end
write_holder(name, owner, format_metadata(format_int(token), stamp, lease), who, lease)
return {'yes', now, token, lease, born_str}

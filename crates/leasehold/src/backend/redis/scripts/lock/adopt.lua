-- Gives a handed-off exclusive hold a new owner and a new token. Like a renewal, it extends the hold to the lease,
-- also when the request is repeated. It shortens the hold only to the cap, and only while it changes the owner.
--
-- Rust  codec::request::Encoder::adopt, codec::reply::ownership
-- KEYS  name, fence, queue, waiters
-- ARGV  giver (the previous owner), the giver's token, owner, lease (ms), tombstone_ttl (ms), fence_ttl (ms), who,
--       cap (ms, or 0 for none)
-- Replies
--   yes now metadata remaining
--   no now found                    found is absent, other or foreign
-- First write
--   PEXPIRE, which a full server accepts. Work that is handed off must not lose its lock for lack of memory.
local name, fence, waiters = KEYS[1], KEYS[2], KEYS[4]
local giver, giver_token, owner, lease, tombstone_ttl, fence_ttl, who, cap = unpack(ARGV)

--@include server_time new_context require_writable extend_expiry format_int issue_token read_tombstone write_tombstone
--@include read_lock_record is_held found_instead parse_token parse_since format_metadata write_holder
local now, stamp = server_time()
require_writable(name)
local tombstone, failure = read_tombstone(waiters, owner)
if failure then
  return failure
end

local record = read_lock_record(name)
local holder = is_held(name, record) and record.owner
local metadata = record.metadata
-- The token may exceed the giver's, if a raise was in flight during the hand-off.
local current = tonumber(parse_token(metadata) or -1)
if holder == giver and not tombstone and current >= tonumber(giver_token) then
  -- The hold may have outlasted the counter, so the new token must also exceed the current one.
  local token, counter_failure = issue_token(fence, fence_ttl, math.max(now, current + 1))
  if not token then
    return counter_failure
  end
  -- Keep the start time and any request to stop, because the hold continues.
  local stop_request = string.match(metadata, ' q%S*') or ''
  metadata = format_metadata(format_int(token), parse_since(metadata) or stamp, lease) .. stop_request
  local exceeds_cap = cap ~= '0' and redis.call('PTTL', name) > tonumber(cap)
  write_holder(name, owner, metadata, who, exceeds_cap and cap)
  redis.call('HDEL', name, giver)
  -- A late copy of the giver's acquire request must not get the lock after this hold ends.
  write_tombstone(new_context(KEYS, 'x', nil, fence_ttl, now, stamp), giver, tombstone_ttl)
  redis.call('HDEL', waiters, 'g')
elseif holder ~= owner then
  return {'no', now, found_instead(name, record)}
end
return {'yes', now, metadata, extend_expiry(name, lease)}

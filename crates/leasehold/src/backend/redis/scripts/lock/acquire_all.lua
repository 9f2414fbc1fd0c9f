-- Acquires several exclusive locks or none of them, and never queues. A repeated request that already holds them all
-- gets the same tokens and extends nothing.
--
-- Rust  codec::request::Encoder::acquire_all, codec::reply::acquire_all
-- KEYS  name, fence, queue and waiters of each lock
-- ARGV  lease (ms), fence_ttl (ms), who, and the owner for each lock
-- Replies
--   held now, then token and remaining for each lock
--   busy now remaining HOLDER index     about the first unavailable lock. The index counts from 0.
--   void now                            an owner has a tombstone
--   kind now letter index               another kind uses the name
--   HOLDER is the four results of describe_holder.
-- First write
--   INCR, which a full server rejects. For a repeated request or a busy lock PEXPIRE, which it accepts.
--   The HDEL of an abandoned shared record comes before these.
local lease, fence_ttl, who = ARGV[1], ARGV[2], ARGV[3]
-- The positions within the keys of one lock.
local NAME, FENCE, QUEUE, WAITERS = 1, 2, 3, 4
local KEYS_PER_LOCK, ARGS_BEFORE_OWNERS = 4, 3
local lock_count = #KEYS / KEYS_PER_LOCK

--@include server_time read_tombstone
local now, stamp = server_time()
local reply, already_held = {'held', now}, 0
for number = 1, lock_count do
  local index = number - 1
  local offset = index * KEYS_PER_LOCK
  local name, queue, waiters = KEYS[offset + NAME], KEYS[offset + QUEUE], KEYS[offset + WAITERS]
  local owner = ARGV[ARGS_BEFORE_OWNERS + number]
  local tombstone, failure = read_tombstone(waiters, owner)
  if failure then
    return failure
  elseif tombstone then
    return {'void', now}
  end
  local existing_keys = redis.call('EXISTS', name, queue)
  if existing_keys > 0 then
    --@include delete_abandoned
    existing_keys = existing_keys - (delete_abandoned(name, now) and 1 or 0)
  end
  if existing_keys > 0 then
    --@include read_lock_record read_shared_kind has_field describe_holder parse_token
    local record, kind = read_lock_record(name), read_shared_kind(name)
    if kind then
      return {'kind', now, kind, index}
    elseif not has_field(name, owner) then
      --@include require_writable
      require_writable(name)
      local state, holder, metadata, holder_who = describe_holder(name, record)
      return {'busy', now, redis.call('PTTL', name), state, holder, metadata, holder_who, index}
    end
    already_held = already_held + 1
    local token_at, remaining_at = 2 * number + 1, 2 * number + 2
    reply[token_at], reply[remaining_at] = parse_token(record.metadata) or '0', redis.call('PTTL', name)
  elseif redis.call('HEXISTS', waiters, 'g') == 1 then
    --@include short_field yield_left
    local remaining = yield_left(short_field(waiters, 'g'), now)
    if remaining then
      local state, holder, metadata, holder_who = '', '', '', ''
      return {'busy', now, remaining, state, holder, metadata, holder_who, index}
    end
  end
end
if already_held == lock_count then
  --@include require_writable
  require_writable(KEYS[NAME])
  return reply
end

--@include issue_token format_int format_metadata write_holder
for i = 1, lock_count do
  local offset = (i - 1) * KEYS_PER_LOCK
  local name, fence, owner = KEYS[offset + NAME], KEYS[offset + FENCE], ARGV[ARGS_BEFORE_OWNERS + i]
  local token, failure = issue_token(fence, fence_ttl, now)
  if not token then
    -- Release the locks acquired so far.
    --@include delete_lock_fields keep_foreign_fields
    for j = 1, i - 1 do
      local acquired = KEYS[(j - 1) * KEYS_PER_LOCK + NAME]
      delete_lock_fields(acquired, ARGV[ARGS_BEFORE_OWNERS + j])
      keep_foreign_fields(acquired)
    end
    return failure
  end
  write_holder(name, owner, format_metadata(format_int(token), stamp, lease), who, lease)
  local token_at, remaining_at = 2 * i + 1, 2 * i + 2
  reply[token_at], reply[remaining_at] = token, lease
end
return reply

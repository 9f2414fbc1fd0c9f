-- Reports the holders of a shared kind and the length of its queue.
--
-- Rust  codec::request::inspect_shared, codec::reply::inspect_shared
-- KEYS  name, queue, size
-- ARGV  kind
-- Replies
--   there now, then the fields of describe_shares
--   kind now letter                 another kind or a foreign value uses the name
-- First write
--   None, so a full server or a replica also runs it.
local name, queue, size_key, kind = KEYS[1], KEYS[2], KEYS[3], ARGV[1]

--@include server_time read_shared_kind wrong_kind_reply describe_shares is_seen_abandoned short_string
local now = server_time()
local queued = redis.pcall('ZCARD', queue)
queued = type(queued) == 'number' and queued or 0
local stored_kind = read_shared_kind(name)
if stored_kind == kind then
  return {'there', now, describe_shares(name, size_key, kind, queued)}
elseif redis.call('EXISTS', name) == 1 and not (stored_kind and is_seen_abandoned(name, now)) then
  return wrong_kind_reply(name, stored_kind, now)
end
local size = kind == 's' and short_string(size_key) or ''
local used, requested, record = '', '', {}
return {'there', now, used, size, queued, requested, record}

-- Reports the holders of a shared kind and the length of its queue.
--
-- KEYS  name, queue, size
-- ARGV  kind
-- Replies
--   there now used size waiters requested, then owner, share, remaining, metadata and who for up to 1,000 holders
--                                   size is '' if none was set; requested is the record's size field, or ''
--   kind now letter                 another kind or a foreign value uses the name
-- First write
--   None, so a full server or a replica also runs it.
local name, queue, size_key, kind = KEYS[1], KEYS[2], KEYS[3], ARGV[1]

--@include server_time ms_until short_string short_field read_shared_kind wrong_kind_reply read_holds hold_metadata
local now = server_time()
local queued = redis.pcall('ZCARD', queue)
local stored_kind = read_shared_kind(name)
if stored_kind ~= kind and redis.call('EXISTS', name) == 1 then
  return wrong_kind_reply(name, stored_kind, now)
end

local reply = {'there', now, 0, short_string(size_key) or '', type(queued) == 'number' and queued or 0}
reply[6] = stored_kind and short_field(name, 'size') or ''
local used = 0
for _, hold in ipairs(stored_kind and read_holds(name, now) or {}) do
  used = used + hold.share
  local length = #reply
  if length < 5000 then
    reply[length + 1], reply[length + 2], reply[length + 3] = hold.owner, hold.share, ms_until(hold.expires, now)
    reply[length + 4], reply[length + 5] = hold_metadata(hold), hold.who
  end
end
-- A latch has a count but no holders.
reply[3] = kind == 'l' and tonumber(string.sub(redis.call('HGET', name, 'used') or 'u0', 2)) or used
return reply

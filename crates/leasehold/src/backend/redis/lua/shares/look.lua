#!lua flags=no-writes
-- look, for shared holds: what there is, and who has how much of it. Changes nothing.
--   KEYS  name queue size
--   ARGV  kind
--   ->    us used set waiters owner share remaining facts who  ... (at most 1,000 holders; set '': no size was set)
--         kind us letter                                           as in take
local name, queue, kind = KEYS[1], KEYS[2], ARGV[1]
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local waiters = redis.pcall('ZCARD', queue)
waiters = type(waiters) == 'number' and waiters or 0
--@splice bounded
local letter = read_kind(name)
if letter ~= kind and redis.call('EXISTS', name) == 1 then
  letter = letter or string.sub(read_holder(name)[1] or '', 1, 1) == 'o' and 'x'
  return {'kind', now, letter or redis.call('TYPE', name).ok}
end
local set = short_string(KEYS[3])
local answer = {'there', now, 0, type(set) == 'string' and set or '', waiters}
local used = 0
local all = letter and redis.call('HGETALL', name) or {}
for i = 1, #all, 2 do
  local share, ends, issued, since, lease, who =
    string.match(all[i + 1], '^%a(%d+)%S* e(%d+) t(%d+) s(%d+) l(%d+) ?(.*)$')
  if ends and tonumber(ends) > now then
    used = used + share
    if #answer < 5000 then
      local at = #answer
      answer[at + 1], answer[at + 2], answer[at + 3] = all[i], share, math.ceil((ends - now) / 1000)
      answer[at + 4], answer[at + 5] = 't' .. issued .. ' s' .. since .. ' l' .. lease, who
    end
  end
end
-- A latch has no holders.
answer[3] = kind == 'l' and tonumber(string.sub(redis.call('HGET', name, 'used') or 'u0', 2)) or used
return answer

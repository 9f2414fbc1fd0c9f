#!lua flags=no-writes
local name, queue, kind = KEYS[1], KEYS[2], ARGV[1]
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local waiters = redis.pcall('ZCARD', queue)
waiters = type(waiters) == 'number' and waiters or 0
local fact = redis.pcall('HMGET', name, 'kind', 'used', 'owner')
if fact.err and not string.find(fact.err, 'WRONGTYPE', 1, true) then
  return fact
elseif fact.err or (fact[1] ~= 'leasehold:' .. kind and redis.call('EXISTS', name) == 1) then
  local letter = string.match(not fact.err and fact[1] or '', '^leasehold:(%a)$')
    or (not fact.err and string.sub(fact[3] or '', 1, 1) == 'o' and 'x')
  return {'kind', now, letter or redis.call('TYPE', name).ok}
end
local set = redis.pcall('GET', KEYS[3])
local answer = {'there', now, 0, type(set) == 'string' and set or '', waiters}
local used = 0
local all = fact[1] and redis.call('HGETALL', name) or {}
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
answer[3] = kind == 'l' and tonumber(string.sub(fact[2] or 'u0', 2)) or used
return answer

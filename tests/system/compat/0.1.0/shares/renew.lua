local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local function lengthen(name, owner, ttl, fixed, by)
  local value = redis.pcall('HMGET', name, owner, 'kind')
  if value.err and not string.find(value.err, 'WRONGTYPE', 1, true) then
    return {'err', value.err}
  end
  local share, ends, issued, since, asked, who =
    string.match(not value.err and value[1] or '', '^%a(%S+) e(%d+) t(%d+) s(%d+) l(%d+) ?(.*)$')
  if not share or tonumber(ends) <= now then
    local done = redis.pcall('PEXPIRE', name, 1, 'GT')
    if type(done) == 'table' then
      return {'err', done.err}
    end
    local ours = not value.err and (string.find(value[2] or '', '^leasehold:') or redis.call('EXISTS', name) == 0)
    return {'no', ours and 'absent' or 'foreign'}
  end
  if fixed then
    ttl = math.max(1, math.min(tonumber(ttl), math.ceil((since - now) / 1000) + ttl))
  end
  ends = math.max(tonumber(ends), now + ttl * 1000)
  local remaining = math.ceil((ends - now) / 1000)
  local done = redis.pcall('PEXPIRE', name, remaining, 'GT')
  if done == 0 and redis.call('PTTL', name) == -1 then
    redis.call('PEXPIRE', name, remaining)
  elseif type(done) == 'table' then
    return {'err', done.err}
  end
  done = redis.pcall('HSET', name, owner,
    string.format('h%s e%.0f t%s s%s l%s %s', share, ends, issued, since, asked, by or who))
  if type(done) == 'table' then
    return {'err', done.err}
  end
  return {'yes', 't' .. issued .. ' s' .. since .. ' l' .. asked, remaining}
end
local client = ARGV[1] .. ':'
local answers, i = {}, 0
for number in string.gmatch(ARGV[2], '%d+') do
  i = i + 1
  answers[i] = lengthen(KEYS[i], client .. number, ARGV[2 + i] or ARGV[3])
end
return answers

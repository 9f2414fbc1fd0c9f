-- Shared by claim and renew of shared holds: moves a hold's end to now + ttl, if that is later. Expects now.
--   ->  {yes facts remaining} | {no found} | {err text}
-- A hold that is over is never revived, also while its record still stands: what it had may be somebody else's.
local function lengthen(name, owner, ttl, fixed, by)
  local value = redis.pcall('HMGET', name, owner)
  if value.err and not string.find(value.err, 'WRONGTYPE', 1, true) then
    return {'err', value.err}
  end
  local share, ends, issued, since, asked, who =
    string.match(not value.err and value[1] or '', '^%a(%S+) e(%d+) t(%d+) s(%d+) l(%d+) ?(.*)$')
  if not share or tonumber(ends) <= now then
    -- A write, though without effect on any kind of key: a replica that lags must not answer no.
    local done = redis.pcall('PEXPIRE', name, 1, 'GT')
    if type(done) == 'table' then
      return {'err', done.err}
    end
    --@splice bounded
    local ours = read_kind(name) or redis.call('EXISTS', name) == 0
    return {'no', ours and 'absent' or 'foreign'}
  end
  if fixed then
    ttl = math.max(1, math.min(tonumber(ttl), math.ceil((since - now) / 1000) + ttl))
  end
  ends = math.max(tonumber(ends), now + ttl * 1000)
  local remaining = math.ceil((ends - now) / 1000)
  -- First write: PEXPIRE, which a full server serves, and everything behind it.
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

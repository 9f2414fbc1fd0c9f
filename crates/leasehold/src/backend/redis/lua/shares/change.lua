-- change: gives a hold another share, or changes how much there is; then serves whoever fits now.
--   KEYS  name fence queue waiters size
--   ARGV  client, fence_ttl, owner, what, amount, of, life (ms; '0': for ever), kind, nth (of a share's changes)
--         share: the owner's hold has `amount` of `of` from now on
--         size:  there are `amount` for everyone, whatever clients were told; '': as each of them was told
--         set:   a latch is closed with `amount` to count, unless it is closed already
--         down:  a latch is counted down by `amount`; absent, it was open
--   ->    yes us more grants left      (share: ms that remain; size: -; else what is left to count)
--         busy us more grants left     (share: others have too much of it; set: it is closed)
--         no  us more grants found     (share: not yours any more)
-- Each has its effect once, also when a copy of the request comes late: a share keeps the number of its last change, and
-- the others leave a tombstone of their owner, which is good for one change.
local name, fence, queue, waiters, sized = KEYS[1], KEYS[2], KEYS[3], KEYS[4], KEYS[5]
local client, fence_ttl, owner, what, of, life, kind = ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[6], ARGV[7], ARGV[8]
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
--@splice common
--@splice judge
--@splice state
--@splice serve

local refusal = read()
if refusal then
  return refusal
end
local told = redis.pcall('HGET', waiters, 'v:' .. owner)
if type(told) == 'table' then
  return refused(waiters, 'hash', told)
end

-- `word`: what a copy of the request is to be answered.
local function bury(word)
  redis.call('HSET', waiters, 'v:' .. owner, word .. ' ' .. number(now + 60000000))
  keep(waiters, 120000)
  sweep()
end

local function answer(word, left)
  local done = redis.call('EXISTS', queue) == 1 and serve() or {channels = {}}
  local reply = {word, now, done.more and 1 or 0, mention(done, few(256)), left}
  tell_all(done)
  return reply
end

if what == 'share' then
  local value, nth = redis.call('HGET', name, owner), tonumber(ARGV[9])
  local how, share, ends, issued, since, asked, who = parse(value)
  -- First write, without effect.
  redis.call('PEXPIRE', name, 1, 'GT')
  if not how then
    return {'no', now, 0, '', 'absent'}
  end
  local left = math.ceil((ends - now) / 1000)
  local last = tonumber(string.match(value, '^%a%d+/(%d+)') or 0)
  if nth == last and share == ARGV[5] then
    return answer('yes', left)
  elseif nth <= last then
    -- Another one came behind it, or it was refused before.
    return {'busy', now, 0, '', left}
  end
  -- Less can always be had, also of what has been made too small.
  local fits = tonumber(ARGV[5]) <= tonumber(share) or used - share + ARGV[5] <= size_for(of)
  if fits then
    used, how, share = used - share + ARGV[5], 'h', ARGV[5]
  end
  redis.call('HSET', name, 'used', 'u' .. number(used), owner,
    string.format('%s%s/%s e%s t%s s%s l%s %s', how, share, ARGV[9], ends, issued, since, asked, who))
  return fits and answer('yes', left) or {'busy', now, 0, '', left}
elseif what == 'size' and told then
  return answer('yes', 0)
elseif what == 'size' then
  if ARGV[5] == '' then
    unlink(sized)
    set = false
  else
    local existing = redis.call('TYPE', sized).ok
    if existing ~= 'none' and existing ~= 'string' then
      -- SET would free a foreign collection element by element.
      unlink(sized)
    end
    redis.call('SET', sized, ARGV[5])
    set = tonumber(ARGV[5])
  end
  bury('yes')
  return answer('yes', 0)
end

local closed = used > 0
if told and string.find(told, '^busy') then
  return {'busy', now, 0, '', used}
elseif told then
  return answer('yes', used)
elseif what == 'set' and closed then
  -- Without effect, and first: a full server answers this too.
  redis.call('PEXPIRE', name, 1, 'GT')
  bury('busy')
  return {'busy', now, 0, '', used}
end
-- The tombstone first: HSET is refused by a full server, with nothing counted.
bury('yes')
if what == 'set' then
  used = tonumber(ARGV[5])
else
  used = math.max(0, used - ARGV[5])
end
if used == 0 then
  redis.call('DEL', name)
else
  redis.call('HSET', name, 'kind', 'leasehold:' .. kind, 'used', 'u' .. number(used))
  if not closed then
    born = now
    redis.call('HSET', name, 'born', 'b' .. number(now))
  end
  if life ~= '0' then
    redis.call('PEXPIRE', name, life)
  end
end
return answer('yes', used)

-- Shared by take and pass: who is next, and giving it a lock that nobody holds. Runs behind a first
-- write of the script that includes it. Expects what common.lua expects, and stamp.
--
-- next_waiter(self) -> winner, wish, its client, its channel (nil: the caller's own, or one that polls);
--                      or nil, undecided
-- hand_over(self) -> grant or nil, undecided; only when N is absent or was just deleted
--   self       the calling owner if it waits: it wins if the walk is cut off before it
--   grant      {owner, facts, ttl (ms, text), channel (nil: nobody is to be told by a message),
--              message}; the caller sends the message as its very last command
--              or {owner = nil, channel, message, fault}: the counter is broken, N stays free
--   undecided  the walk was cut off, and nobody was fit so far

--@splice judge

local function next_waiter(self)
  -- The caller is here: fit, and told by its reply.
  local verdicts, channels, judged = {[client] = 'fit'}, {}, 0
  local winner, wish, late, late_wish
  local drop, cut = {}, false
  -- The first alone, then many at once: nearly always the first is fit.
  local from, width = 0, 1
  while not winner and not cut do
    local owners = redis.call('ZRANGE', queue, from, from + width - 1)
    if #owners == 0 then
      break
    end
    local fields = {}
    for i = 1, #owners do
      fields[i] = 'w:' .. owners[i]
    end
    local wishes = redis.call('HMGET', waiters, unpack(fields))
    local whose, fresh = {}, {}
    for i = 1, #owners do
      -- By the owner's name, which begins with it: a pattern over the wish costs a third of the walk.
      local colon = wishes[i] and string.find(owners[i], ':', 1, true)
      local one = colon and string.sub(owners[i], 1, colon - 1)
      whose[i] = one
      if one and verdicts[one] == nil and judged < 512 then
        judged = judged + 1
        fresh[#fresh + 1] = one
        verdicts[one] = false
      end
    end
    if #fresh > 0 then
      judge(fresh, verdicts, channels)
    end
    for i = 1, #owners do
      local verdict = whose[i] and verdicts[whose[i]]
      if whose[i] and not verdict then
        cut = true
        break
      elseif verdict == 'fit' then
        winner, wish = owners[i], wishes[i]
        break
      elseif verdict == 'late' and not late then
        late, late_wish = owners[i], wishes[i]
      elseif not verdict or verdict == 'gone' then
        drop[#drop + 1] = owners[i]
      end
    end
    from = from + #owners
    width = 64
    cut = cut or (from >= 4096 and redis.call('ZCARD', queue) > from)
  end
  if #drop > 0 then
    redis.call('ZREM', queue, unpack(drop))
    for i = 1, #drop do
      drop[i] = 'w:' .. drop[i]
    end
    redis.call('HDEL', waiters, unpack(drop))
  end
  if not winner then
    winner, wish = late, late_wish
  end
  if not winner and cut and self then
    winner, wish = self, redis.call('HGET', waiters, 'w:' .. self)
  end
  if not winner then
    return nil, cut
  end
  local whose = string.match(wish, '^%d+ %d+ %a %S+ (%S+)')
  return winner, wish, whose, channels[whose]
end

local function hand_over(self)
  local winner, wish, whose, channel = next_waiter(self)
  if not winner then
    return nil, wish
  end
  local lease, claim = string.match(wish, '^(%d+) (%d+) x')
  if not lease then
    -- A waiter of another kind, whose record the server has lost: its own next look serves it.
    return nil, false
  end
  local noted = {}
  --@splice give
  if not issued then
    -- No holder is ever written without a token, and a release never fails because of the counter:
    -- N stays free, the waiter keeps its place, and its own take meets the error.
    return {
      channel = channel,
      message = 'c ' .. winner .. ' 0 ' .. number(now) .. ' 0 ' .. number(#name) .. ' ' .. name,
      fault = trouble,
    }
  end
  return {
    owner = winner,
    client = whose,
    token = issued,
    facts = facts,
    ttl = ttl,
    channel = channel,
    message = uncounted and message .. ' ?' or message,
  }
end

-- Tells the winner, last of all and by pcall: a denied channel must not turn a hand-over that
-- happened into an error. Answers the channel that was denied.
local function tell(grant)
  if grant and grant.channel and type(redis.pcall('PUBLISH', grant.channel, grant.message)) == 'table' then
    return grant.channel
  end
end

-- Shared by the two takes: a waiter's place in the queue, and its wish. Expects what common.lua expects, and
-- owner, lease, claim, mode, ticket, life, gone (of crowd.lua); score (its place now), old_wish, wants (kind and share), and absent
-- (nobody holds anything, so that this script will serve the queue). Leaves ticket and missing.
local missing = 0
if mode == 'wait' then
  if ticket == '0' then
    ticket = score
  elseif not score then
    missing = 1
  end
  if not ticket then
    local last = redis.call('ZRANGE', queue, -1, -1, 'WITHSCORES')[2]
    ticket = number(math.max((tonumber(last) or 0) + 1, now))
  end
  if score ~= ticket then
    -- At a barrier it may have been moved behind a party since. Elsewhere a late request may have entered it anew.
    redis.call('ZADD', queue, string.sub(wants, 1, 1) == 'b' and 'GT' or 'CH', ticket, owner)
    if not (absent or score) then
      keep(queue, life)
    end
  end
  -- Before the queue is served, which reads it.
  local wish = lease .. ' ' .. claim .. ' ' .. wants .. ' ' .. client
  if wish ~= old_wish then
    redis.call('HSET', waiters, 'w:' .. owner, wish)
  end
  if absent then
    keep(waiters, life)
  end
  if #gone > 0 then
    redis.call('ZREM', queue, unpack(gone))
    for i = 1, #gone do
      gone[i] = 'w:' .. gone[i]
    end
    redis.call('HDEL', waiters, unpack(gone))
  end
end

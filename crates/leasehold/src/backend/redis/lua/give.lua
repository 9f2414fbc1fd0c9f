-- Shared by pass and hand_over: writes a lock that nobody holds for its next waiter. Runs behind a first write.
--   reads   the keys name, fence, queue, waiters; stamp (TIME in microseconds, text), now, fence_ttl; winner, and the
--           lease and claim of its wish; noted: fields and values to write into W by the way
--   leaves  issued (the token, text), facts, ttl (ms, text), and the message that tells the winner; or issued = nil and
--           trouble (the error), with nothing written
-- The next holder waits for every line of this, on a server that may have slept: so as few commands as can be, and
-- texts where a number would have to be formatted.
local issued, trouble
if fence_ttl ~= '0' then
  --@splice clocked
  issued = clocked and stamp
end
if not issued then
  --@splice issue
  issued, trouble = token and string.format('%.0f', token), fault
end
local facts, ttl, message
if issued then
  ttl = (#claim < #lease or #claim == #lease and claim < lease) and claim or lease
  facts = 't' .. issued .. ' s' .. stamp .. ' l' .. lease
  redis.call('HSET', name, winner, '1', 'owner', 'o' .. winner, 'f', facts)
  redis.call('PEXPIRE', name, ttl)
  redis.call('ZREM', queue, winner)
  -- g before the wish goes: an emptied W would come back without its expiry.
  redis.call('HSET', waiters, 'g', winner .. ' ' .. issued, unpack(noted))
  redis.call('HDEL', waiters, 'w:' .. winner)
  message = 'g ' .. winner .. ' ' .. issued .. ' ' .. stamp .. ' ' .. ttl .. ' ' .. #name .. ' ' .. name
end

-- Shared by the two takes: when this client will have looked again, by the server's clock. A duration travels,
-- no clock. Expects remaining (ms that were told), check_max, client, reach, channel and life.
local rest = math.min(tonumber(remaining), check_max)
if rest < 0 then
  rest = check_max
end
redis.call('HSET', waiters, 'c:' .. client, number(now + rest * 1125 + 300000) .. ' ' .. reach .. ' ' .. channel)
keep(waiters, life)
sweep()

-- Shared by the two takes: whether as many wait as this owner allows. Whoever could not be served does not count:
-- its client is gone, or hears nothing. Of a long queue the first 512 are looked at. Writes nothing, so that a full
-- server still refuses a new waiter; its first write is followed by the removal of those who are gone. Expects what
-- judge.lua expects, and queue and client.
local gone = {}

local function crowded(most)
  local waiting = redis.call('ZCARD', queue)
  if waiting < most then
    return false
  end
  local owners = redis.call('ZRANGE', queue, 0, 511)
  local verdicts, whose, clients = {[client] = 'fit'}, {}, {}
  for i = 1, #owners do
    whose[i] = string.match(owners[i], '^[^:]*')
    if verdicts[whose[i]] == nil then
      verdicts[whose[i]] = false
      clients[#clients + 1] = whose[i]
    end
  end
  if #clients > 0 then
    judge(clients, verdicts, {})
  end
  for i = 1, #owners do
    local verdict = verdicts[whose[i]]
    if verdict == 'gone' then
      gone[#gone + 1] = owners[i]
    end
    if verdict == 'gone' or verdict == 'dead' then
      waiting = waiting - 1
    end
  end
  return waiting >= most
end

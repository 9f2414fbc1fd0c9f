-- Shared by hand_over and shares: who of the waiting clients can be served. Expects the key waiters, and now.

-- Whether the subscribers may not be counted: whom this server tells may then listen to another one.
local uncounted = false

-- One verdict for each client: 'fit', 'late' (fit, but it did not check when it had promised to),
-- 'dead' (nobody would hear the message: passed over, keeps its place), 'gone' (dead and overdue by
-- a minute: its ticket brings it back). Many at once: two commands for all of them.
--
-- A client that polls (reach p) has no subscriber and gets no message: it lives while it keeps its promise
-- to look. Its channel stays nil.
local function judge(clients, verdicts, channels)
  local fields = {}
  for i = 1, #clients do
    fields[i] = 'c:' .. clients[i]
  end
  local signs = redis.call('HMGET', waiters, unpack(fields))
  local known, promises, reaches, asked = {}, {}, {}, {}
  for i = 1, #clients do
    local promise, reach, channel = string.match(signs[i] or '', '^(%d+) (%a) (.*)$')
    if promise then
      local at = #known + 1
      known[at], promises[at], reaches[at], asked[at] = clients[i], tonumber(promise), reach, channel
    else
      verdicts[clients[i]] = 'gone'
    end
  end
  if #known == 0 then
    return
  end
  -- NUMSUB and not the count that PUBLISH answers: a pattern subscriber of a monitoring tool is
  -- nobody's life sign, and it must be known before the writes.
  local seen = redis.pcall('PUBSUB', 'NUMSUB', unpack(asked))
  uncounted = uncounted or seen.err ~= nil
  for at = 1, #known do
    local count = seen.err and -1 or seen[2 * at]
    local late, polls = promises[at] <= now, reaches[at] == 'p'
    local verdict = late and 'late' or 'fit'
    if count < 1 and promises[at] + 60000000 <= now then
      verdict = 'gone'
    elseif (reaches[at] == 'c' and count == 0) or (polls and late) then
      verdict = 'dead'
    end
    verdicts[known[at]] = verdict
    if not polls then
      channels[known[at]] = asked[at]
    end
  end
end

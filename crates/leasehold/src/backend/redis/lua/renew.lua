-- renew: lengthens holds of one client, never shortens them. A batch: each name has its own answer.
--   KEYS  name ...
--   ARGV  client, the numbers of its owners as one text, lease (ms): one for all names, or one for each
--   ->    a text, a line for each name: its facts. All are yours, for the lease that was asked for
--         or for each name one of:
--           facts, a text: yours, for the lease that was asked for
--           {yes facts remaining asked}: yours, for longer than that
--           {no found (absent | other | foreign)}
--           {err text}: this name's own error, which does not fail its neighbours
-- `asked` is 0: room for a request to release.
local client = ARGV[1] .. ':'
local answers, i, alike = {}, 0, true
for number in string.gmatch(ARGV[2], '%d+') do
  i = i + 1
  local name, owner, lease = KEYS[i], client .. number, ARGV[2 + i] or ARGV[3]
  -- Checked before f is read: a foreign hash may have a field f of any size.
  local owned = redis.pcall('HEXISTS', name, owner)
  local done = false
  if owned == 1 then
    local facts = redis.call('HGET', name, 'f') or ''
    -- First write: PEXPIRE, which a full server serves. 0: longer already, or no expiry at all.
    done = redis.pcall('PEXPIRE', name, lease, 'GT')
    if done == 1 then
      -- The daily answer, and the short one: a table for each name would cost both sides more.
      answers[i] = facts
      alike = alike and not string.find(answers[i], '\n', 1, true)
    elseif done == 0 then
      local remaining = redis.call('PTTL', name)
      if remaining == -1 then
        redis.call('PEXPIRE', name, lease)
        remaining = lease
      end
      answers[i] = {'yes', facts, remaining, 0}
    else
      answers[i] = {'err', done.err}
    end
  elseif owned ~= 0 and not string.find(owned.err, 'WRONGTYPE', 1, true) then
    answers[i] = {'err', owned.err}
  else
    --@splice bounded
    -- A write without effect: only a server that takes writes may say no, which is final.
    local written = redis.pcall('PEXPIRE', name, 1, 'GT')
    local whose = read_holder(name)[1]
    if type(written) == 'table' then
      answers[i] = {'err', written.err}
    elseif whose and redis.call('HEXISTS', name, string.sub(whose, 2)) == 1 then
      answers[i] = {'no', 'other'}
    else
      answers[i] = {'no', redis.call('EXISTS', name) == 0 and 'absent' or 'foreign'}
    end
  end
  alike = alike and done == 1
end
return alike and table.concat(answers, '\n') or answers

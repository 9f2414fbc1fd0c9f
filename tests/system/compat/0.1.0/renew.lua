local client = ARGV[1] .. ':'
local answers, i, alike = {}, 0, true
for number in string.gmatch(ARGV[2], '%d+') do
  i = i + 1
  local name, owner, lease = KEYS[i], client .. number, ARGV[2 + i] or ARGV[3]
  local mine = redis.pcall('HMGET', name, owner, 'f')
  local done = false
  if mine[1] then
    done = redis.pcall('PEXPIRE', name, lease, 'GT')
    if done == 1 then
      answers[i] = mine[2] or ''
      alike = alike and not string.find(answers[i], '\n', 1, true)
    elseif done == 0 then
      local remaining = redis.call('PTTL', name)
      if remaining == -1 then
        redis.call('PEXPIRE', name, lease)
        remaining = lease
      end
      answers[i] = {'yes', mine[2] or '', remaining, 0}
    else
      answers[i] = {'err', done.err}
    end
  elseif mine.err and not string.find(mine.err, 'WRONGTYPE', 1, true) then
    answers[i] = {'err', mine.err}
  else
    local written = redis.pcall('PEXPIRE', name, 1, 'GT')
    local whose = not mine.err and redis.call('HGET', name, 'owner')
    if type(written) == 'table' then
      answers[i] = {'err', written.err}
    elseif mine.err then
      answers[i] = {'no', 'foreign'}
    elseif whose and redis.call('HEXISTS', name, string.sub(whose, 2)) == 1 then
      answers[i] = {'no', 'other'}
    else
      answers[i] = {'no', redis.call('EXISTS', name) == 0 and 'absent' or 'foreign'}
    end
  end
  alike = alike and done == 1
end
return alike and table.concat(answers, '\n') or answers

-- renew, for shared holds: each has its own end, in the record that all of a name share.
--   KEYS, ARGV, ->   as the lock's renew, with an answer for each name
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
--@splice lengthen
local client = ARGV[1] .. ':'
local answers, i = {}, 0
for number in string.gmatch(ARGV[2], '%d+') do
  i = i + 1
  answers[i] = lengthen(KEYS[i], client .. number, ARGV[2 + i] or ARGV[3])
end
return answers

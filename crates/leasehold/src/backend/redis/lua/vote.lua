-- vote: one server's part of a lock on many. Takes it for the owner if it is free here, and never enqueues.
--   KEYS  name fence waiters born (`<process> <us>`: which process of the server was first asked, and when)
--   ARGV  owner, lease (ms), fence_ttl (ms), who, least (the smallest number that the token may have)
--   ->    yes   us token remaining born
--         or a text: the facts of the hold, and b<born>: yes, for the lease that was asked for
--         busy  us remaining kind owner facts who
--         void  us | kind us letter        (as in take)
-- born, in a reply: since when this process has this data. Whether that is long enough is for the caller to say: what
-- was forgotten may still be held. A repeated request answers the same, and extends nothing.
local name, fence, waiters, born = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local owner, lease, fence_ttl, who, least = ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[5]
local time = redis.call('TIME')
-- By the data: a server that was flushed has forgotten as much as one that was restarted. And by the process: what a
-- restart or a fail-over brings back may be older than the last votes. The server is asked which one it is, and not the
-- client: its request may have been written for the process before this one. Who does not say is new at every vote.
local process = string.match(redis.call('INFO', 'server'), 'run_id:(%w+)')
-- GET would copy all of a long foreign string.
local known, allowed = pcall(redis.acl_check_cmd, 'GETRANGE', born, '0', '127')
local first
if known and allowed then
  first = redis.pcall('GETRANGE', born, '0', '127')
else
  first = redis.pcall('GET', born)
end
if type(first) == 'string' then
  local whose, since = string.match(string.sub(first, 1, 128), '^(%w+) (%d+)$')
  first = whose == process and since
end

-- The daily path, before anything else is even defined: nobody holds, nobody waits or waited. All numbers are texts
-- of 16 digits here, and compare as such: to format one costs as much as a command.
if type(first) == 'string' and redis.call('EXISTS', name, waiters) == 0 then
  local us = time[1] .. string.sub('00000' .. time[2], -6)
  if #us == #least and us < least and fence_ttl ~= '0' then
    -- First write. Refused by a full, read-only or cut-off server, before any effect.
    -- The token is ahead of this server's clock, and the counter must live until the clock has passed it.
    local stamp, now = least, tonumber(least)
    local fence_ttl = string.format('%.0f', fence_ttl + math.ceil((now - us) / 1000))
    --@splice clocked
    if clocked then
      local facts = 't' .. least .. ' s' .. us .. ' l' .. lease
      redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', facts, 'who', who)
      redis.call('PEXPIRE', name, lease)
      return facts .. ' b' .. first
    end
  end
end

--@splice bounded
local at = time[1] * 1000000 + time[2]
if type(first) == 'table' then
  return first
elseif not first then
  first = string.format('%.0f', at)
  redis.call('SET', born, (process or '') .. ' ' .. first)
end
local buried = redis.pcall('HGET', waiters, 'v:' .. owner)
if type(buried) == 'table' then
  return buried
elseif buried then
  return {'void', at}
end
local mine, letter = read_holder(name), read_kind(name)
if letter then
  return {'kind', at, letter}
elseif has_field(name, owner) then
  -- Without a write a replica that lags would answer this. GT: no effect.
  redis.call('PEXPIRE', name, 1, 'GT')
  return {'yes', at, string.match(mine[2] or '', '^t(%d+)') or '0', redis.call('PTTL', name), first}
elseif redis.call('EXISTS', name) == 1 then
  local whose = mine[1] and string.sub(mine[1], 2)
  local kind = whose and (redis.call('HEXISTS', name, whose) == 1 and 'ours'
    or redis.call('HEXISTS', name, 'resting') == 1 and 'resting') or redis.call('TYPE', name).ok
  local ours = kind == 'ours' or kind == 'resting'
  return {
    'busy', at, redis.call('PTTL', name), kind, ours and whose or '', ours and mine[2] or '', ours and mine[3] or '',
  }
end
-- Ahead of this server's clock where another's is: the token is one for all of them.
local now = math.max(at, tonumber(least))
-- First write, unless this server was new: INCR. Refused by a full, read-only or cut-off server.
--@splice issue
if not token then
  return fault
end
redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner,
  'f', string.format('t%.0f s%.0f l%s', token, at, lease), 'who', who)
redis.call('PEXPIRE', name, lease)
return {'yes', at, token, lease, first}

#!lua flags=no-writes
local name, queue = KEYS[1], KEYS[2]
local function fingerprint(kind)
  if kind == 'string' then
    return redis.sha1hex(redis.call('GET', name))
  elseif kind == 'hash' then
    local all = redis.call('HGETALL', name)
    local value, fields = {}, {}
    for i = 1, #all, 2 do
      fields[#fields + 1] = all[i]
      value[all[i]] = all[i + 1]
    end
    table.sort(fields)
    local parts = {}
    for i = 1, #fields do
      local field = fields[i]
      parts[i] = string.format('%.0f %.0f ', #field, #value[field]) .. field .. value[field]
    end
    return redis.sha1hex(table.concat(parts))
  end
  return ''
end
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local remaining = redis.call('PTTL', name)
local waiters = redis.pcall('ZCARD', queue)
if type(waiters) == 'table' then
  if not string.find(waiters.err, 'WRONGTYPE', 1, true) then
    return waiters
  end
  waiters = 0
end
local facts = redis.pcall('HMGET', name, 'owner', 'f', 'who', 'resting')
if facts.err and not string.find(facts.err, 'WRONGTYPE', 1, true) then
  return facts
end
if not facts.err and facts[1] then
  local owner = string.sub(facts[1], 2)
  local held = redis.call('HEXISTS', name, owner) == 1
  if held or facts[4] then
    return {now, remaining, waiters, held and 'ours' or 'resting', owner, facts[2] or '', facts[3] or ''}
  end
end
local kind = redis.call('TYPE', name).ok
if kind == 'none' then
  return {now, remaining, waiters, '', '', '', ''}
end
local shown = ''
if kind == 'string' then
  shown = string.sub(redis.call('GET', name), 1, 64)
elseif kind == 'hash' and redis.call('HLEN', name) <= 16 then
  local all = redis.call('HGETALL', name)
  for i = 1, #all, 2 do
    shown = shown .. (i > 1 and ' ' or '') .. string.sub(all[i], 1, 64) .. '=' .. string.sub(all[i + 1], 1, 64)
  end
  shown = string.sub(shown, 1, 256)
end
return {now, remaining, waiters, kind, shown, fingerprint(kind), ''}

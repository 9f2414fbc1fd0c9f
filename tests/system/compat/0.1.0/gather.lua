local fence_ttl, takes = ARGV[1], tonumber(ARGV[2])
local releases = (#KEYS - 4 * takes) / 3
local fences, asks = 3 * takes + 2 * releases, 2 + takes + releases
local time = redis.call('TIME')
local stamp = time[1] .. string.sub('00000' .. time[2], -6)
local quiet = redis.call('EXISTS', unpack(KEYS, 1, fences)) == 0
local answers, taken = {stamp}, {}
local lease, who, alike = ARGV[asks + 1], ARGV[asks + 2], #ARGV == asks + 2
local begun = 't' .. stamp .. ' s' .. stamp .. ' l'
local facts = begun .. (lease or '')
for i = 1, takes do
  local name, owner, answer = KEYS[3 * i - 2], ARGV[2 + i], 'n'
  if not taken[name] and (quiet or redis.call('EXISTS', name, KEYS[3 * i - 1], KEYS[3 * i]) == 0) then
    local fence = KEYS[fences + i]
local last = redis.pcall('SET', fence, stamp, 'PX', fence_ttl, 'GET')
local clocked = not last
  or (type(last) == 'string' and #last == #stamp and last < stamp and string.find(last, '^[1-9]%d*$') == 1)
if not clocked and type(last) == 'string' then
  redis.call('SET', fence, last, 'PX', fence_ttl)
end
    if clocked then
      if not alike then
        lease, who = ARGV[asks + 2 * i - 1], ARGV[asks + 2 * i]
        facts = begun .. lease
      end
if who == '' then
  redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', facts)
else
  redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', facts, 'who', who)
end
redis.call('PEXPIRE', name, lease)
      taken[name], answer = true, 'y'
    end
  end
  answers[i + 1] = answer
end
local ended = {}
for i = 1, releases do
  local name, owner = KEYS[fences + takes + i], ARGV[2 + takes + i]
  local at = 3 * takes + 2 * i
  local plain = redis.pcall('HEXISTS', name, owner) == 1
    and (quiet or redis.call('EXISTS', KEYS[at - 1], KEYS[at]) == 0)
  if plain then
    ended[#ended + 1] = name
  end
  answers[takes + i + 1] = plain and 'y' or 'n'
end
if #ended > 0 then
  redis.call('DEL', unpack(ended))
end
return table.concat(answers)

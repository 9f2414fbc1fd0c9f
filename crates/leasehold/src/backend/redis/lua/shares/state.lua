-- Shared by the scripts of shared holds: what stands at the name, without what is over. Expects the keys name,
-- queue, waiters, sized (the size that was set for a semaphore), and now, kind (a letter).
--
-- The record is a hash like the lock's: `kind` = leasehold:<letter>, `used` = u<sum of the shares>, `first` =
-- e<µs, before which no hold ends>, and for each owner
--   h<share>[/<number of its last change>] e<end, µs> t<token> s<since, µs> l<lease, ms> <who>
-- with g for h while it is a grant that nobody has claimed. A latch has no owners: `used` is its count, and
-- `born` = b<µs> tells one latch from the next of its name.
local used, first, born = 0, nil, 0

local function parse(value)
  return string.match(value or '', '^(%a)(%d+)%S* e(%d+) t(%d+) s(%d+) l(%d+) ?(.*)$')
end

-- Reads all holds and takes out those that are over. One script pays for many: before `first` none is. Not for a
-- latch, which has no holds and no `first`: it would be gone.
local function census()
  local all = redis.call('HGETALL', name)
  local over, holds, blamed, before = {}, {}, {}, first
  used, first = 0, nil
  for i = 1, #all, 2 do
    local how, share, ends, issued, since, lease, who = parse(all[i + 1])
    if ends and tonumber(ends) <= now then
      over[#over + 1] = all[i]
      if how == 'g' then
        blamed[string.match(all[i], '^[^:]*')] = all[i]
      end
    elseif ends then
      used = used + share
      first = math.min(first or ends, ends)
      holds[#holds + 1] = {
        owner = all[i], how = how, share = tonumber(share), ends = tonumber(ends), token = issued,
        facts = 't' .. issued .. ' s' .. since .. ' l' .. lease, who = who,
      }
    end
  end
  -- HDEL and DEL come before all else: a full server allows them, and then the rest.
  for i = 1, #over, 1000 do
    redis.call('HDEL', name, unpack(over, i, math.min(i + 999, #over)))
  end
  if #holds == 0 then
    redis.call('DEL', name)
  elseif #over > 0 then
    redis.call('HSET', name, 'used', 'u' .. number(used), 'first', 'e' .. number(first))
  elseif first ~= before then
    -- All were renewed. By pcall: a full server refuses it, and the next script counts again.
    redis.pcall('HSET', name, 'first', 'e' .. number(first))
  end
  -- A hold ends and is released whatever type W has.
  if next(blamed) and redis.call('TYPE', waiters).ok == 'hash' then
    for _, grant in pairs(blamed) do
      blame(grant)
    end
  end
  return holds
end

-- All holds where there are at most so many, else none of them. A latch has none.
local function few(most)
  return first and redis.call('HLEN', name) <= most + 3 and census() or {}
end

-- Whose name it is. Answers what the script is to answer if it is not this kind's.
-- `held`: the caller's owner has a field in the record, so the record is ours and needs no size check.
local function read(held)
  local letter = not held and read_kind(name)
  local fact = (held or letter == kind) and redis.call('HMGET', name, 'kind', 'used', 'first', 'born')
  if fact and fact[1] == 'leasehold:' .. kind then
    used = tonumber(string.sub(fact[2] or '', 2)) or 0
    first = tonumber(string.sub(fact[3] or '', 2))
    born = tonumber(string.sub(fact[4] or '', 2)) or 0
    if first and first <= now then
      census()
    end
  elseif redis.call('EXISTS', name) == 1 then
    -- The lock's own record has an `owner` fact, held or resting.
    letter = letter or read_kind(name) or string.sub(read_holder(name)[1] or '', 1, 1) == 'o' and 'x'
    return {'kind', now, letter or redis.call('TYPE', name).ok}
  else
    -- Nobody holds anything, but somebody may wait: for the same thing?
    local head = redis.pcall('ZRANGE', queue, '0', '0')
    head = not head.err and head[1]
    local wish = head and redis.pcall('HGET', waiters, 'w:' .. head)
    local letter = type(wish) == 'string' and string.match(wish, '^%d+ %d+ (%a) ')
    if letter and letter ~= kind then
      return {'kind', now, letter}
    end
  end
end

-- How much there is for whoever counts on `of`: a size that was set holds for everyone.
local set
local function size_for(of)
  if set == nil then
    set = kind == 's' and short_string(sized)
    set = type(set) == 'string' and tonumber(set)
  end
  return set or tonumber(of)
end

-- Functions that check a token against a mark.
--
-- The mark is the token's string form, a space, and the ID of the claim that raised it. If the mark is
-- lost and another task claims again with the same token, the ID shows that earlier reads are invalid.
--
-- A mark is a string, or the only field of a hash. No `volatile-*` policy evicts such a hash, because the expiry is
-- the field's and not the key's. A mark keeps the form in which it was created.
local MARK_FIELD = 'leasehold:mark'

-- Returns whether the server knows a command, and confirms that the ACL allows it. Redis 6 cannot check the ACL.
local function is_allowed(...)
  local known, allowed = pcall(redis.acl_check_cmd, ...)
  return known and allowed
end

-- Runs a command that the ACL does not have to allow. Returns its reply, or false or an error if it is not allowed.
local function call_if_allowed(command, key)
  return (not redis.acl_check_cmd or is_allowed(command, key)) and redis.pcall(command, key)
end

-- Returns the ACL rules that the user lacks for a mark in a hash, or nil if the server has no expiry for fields.
local function missing_hash_rules(key)
  -- The check fails for a command that the server does not know.
  if not pcall(redis.acl_check_cmd, 'HPTTL', key, 'FIELDS', '1', MARK_FIELD) then
    return nil
  end
  local rules = ''
  for _, command in ipairs({
    {'TYPE'},
    {'HLEN'},
    {'HGET', MARK_FIELD},
    {'HSET', MARK_FIELD, ''},
    {'HPEXPIRE', '1', 'FIELDS', '1', MARK_FIELD},
    -- Only release 0.16.0 uses it, but that refuses the mark without it.
    {'HPERSIST', 'FIELDS', '1', MARK_FIELD},
    {'HPTTL', 'FIELDS', '1', MARK_FIELD},
  }) do
    if not is_allowed(command[1], key, unpack(command, 2)) then
      rules = rules .. ' +' .. string.lower(command[1])
    end
  end
  return rules
end

-- Returns the text of a mark in a hash, or false if it has expired. Raises WRONGTYPE if the hash holds other data.
local function read_field(key)
  local function refuse()
    -- Servers differ in how they report an error that a script raises.
    return redis.call('GET', key)
  end

  -- A later denial could leave the mark without its expiry, or fail a call whose command has run.
  local rules = missing_hash_rules(key)
  if not rules then
    return refuse()
  elseif rules ~= '' then
    error({err = 'NOPERM the key of the mark is a hash, which the user may not use; nothing has run, so add the ACL rules'
      .. rules .. ' and repeat the call'})
  end
  if redis.call('HLEN', key) > 1 then
    return refuse()
  end
  local text = redis.call('HGET', key, MARK_FIELD)
  if not text then
    -- HLEN counts an expired field until the server removes it. HKEYS, unlike HGETALL, copies no large value.
    local contents = call_if_allowed('HKEYS', key) or redis.call('HGETALL', key)
    return next(contents) ~= nil and refuse()
  end
  return text
end

-- Returns the mark at `key`, nil if there is none, or false if it is invalid. The second result is true for a mark in a
-- hash.
local function read_mark(key, max_length)
  -- A GET that fails would also show the type, but the server counts it as an error.
  local in_hash = is_allowed('TYPE', key) and redis.call('TYPE', key).ok == 'hash'
  local text
  if in_hash then
    text = read_field(key)
  else
    -- GET would copy a large unrelated value, so check the length first.
    local length = call_if_allowed('STRLEN', key)
    if type(length) == 'number' and length > max_length then
      return false
    end
    text = redis.call('GET', key)
  end
  if not text then
    return nil
  end
  local resource, sequence, holder, claim_id = string.match(text, '^([^@]*)@(%d+):(%x+) ?(%x*)$')
  if not resource or #sequence > 19 or #holder ~= 32 then
    return false
  end
  return {resource = resource, sequence = sequence, holder = holder, claim_id = claim_id}, in_hash
end

-- Sets the expiry of a mark's field, or removes it if `ttl` is '0'.
local function set_field_expiry(key, ttl)
  -- An expiry of the key would expose the mark to eviction. PERSIST also lets a full server accept the next write.
  call_if_allowed('PERSIST', key)
  if ttl ~= '0' then
    redis.call('HPEXPIRE', key, ttl, 'FIELDS', '1', MARK_FIELD)
  else
    -- Before 8.12, Redis loses the field if its append-only file replays HPERSIST after the old expiry.
    redis.call('HSET', key, MARK_FIELD, redis.call('HGET', key, MARK_FIELD))
  end
end

-- Keeps a mark that is in use from expiring.
local function keep_mark(key, ttl, in_hash)
  if in_hash and (ttl ~= '0' or redis.call('HPTTL', key, 'FIELDS', '1', MARK_FIELD)[1] >= 0) then
    set_field_expiry(key, ttl)
  elseif ttl ~= '0' then
    redis.call('PEXPIRE', key, ttl)
  else
    -- Another client may have given the key an expiry, which this one would never renew. PERSIST counts as a write, after
    -- which a full server accepts any command of the script, so it runs only when needed.
    local remaining = call_if_allowed('PTTL', key)
    local has_expiry = type(remaining) == 'number' and remaining >= 0
    if has_expiry and call_if_allowed('PERSIST', key) ~= 1 and not in_hash then
      -- The ACL need not allow PERSIST.
      redis.pcall('SET', key, redis.call('GET', key))
    end
  end
end

local function write_mark(key, token, ttl, in_hash)
  local text = token.resource .. '@' .. token.sequence .. ':' .. token.holder .. ' ' .. token.claim_id
  if in_hash then
    -- HSET removes the field's expiry.
    redis.call('HSET', key, MARK_FIELD, text)
    keep_mark(key, ttl, in_hash)
  elseif ttl == '0' then
    redis.call('SET', key, text)
  else
    redis.call('SET', key, text, 'PX', ttl)
  end
end

-- Returns 'newer', 'same' or 'refused'.
--
-- A token's sequence is at most 2^53 - 1, so it is exact as a Lua number. A corrupt mark above that is
-- still larger after rounding. Numbers are never converted back to strings.
local function compare(token, mark)
  local ours, stored = tonumber(token.sequence), tonumber(mark.sequence)
  if ours > stored then
    return 'newer'
  end
  return ours == stored and token.holder == mark.holder and 'same' or 'refused'
end

-- Returns the token's claim, or nil and the rejection reply. The caller must call `write_mark` if the claim is new, and
-- `keep_mark` otherwise. A claim `is_first` if it has found no mark.
-- A token without a claim ID matches every claim of that token. `is_missing` saves the read if the key does not exist.
local function check_token(key, token, may_claim, is_missing)
  local mark, in_hash
  if not is_missing then
    mark, in_hash = read_mark(key, #token.resource + 65536)
  end
  if mark == false then
    return nil, {'broken'}
  end
  if mark and mark.resource ~= token.resource then
    return nil, {'other'}
  end
  local verdict = mark and compare(token, mark) or 'newer'
  if verdict == 'refused' then
    return nil, {'refused', mark.sequence, mark.holder}
  end
  if not may_claim and (verdict == 'newer' or mark.claim_id ~= (token.claim_id or mark.claim_id)) then
    return nil, {'forgotten'}
  end
  if verdict == 'newer' then
    return {id = token.claim_id, is_new = true, is_first = not mark, in_hash = in_hash}
  end
  return {id = mark.claim_id, in_hash = in_hash}
end

-- Functions that check a token against a mark.
--
-- The mark is the token's string form, a space, and the ID of the claim that raised it. If the mark is
-- lost and another task claims again with the same token, the ID shows that earlier reads are invalid.

-- Runs a command that the ACL does not have to allow. Returns its reply, or false or an error if it is not allowed.
local function call_if_allowed(command, key)
  -- Redis 6 cannot check the ACL, so there the command is tried.
  local known, allowed = pcall(redis.acl_check_cmd, command, key)
  return (known and allowed or not redis.acl_check_cmd) and redis.pcall(command, key)
end

-- Returns the mark at `key`, nil if there is none, or false if it is invalid.
local function read_mark(key, max_length)
  -- GET would copy a large unrelated value, so check the length first.
  local length = call_if_allowed('STRLEN', key)
  if type(length) == 'number' and length > max_length then
    return false
  end
  local text = redis.call('GET', key)
  if not text then
    return nil
  end
  local resource, sequence, holder, claim_id = string.match(text, '^([^@]*)@(%d+):(%x+) ?(%x*)$')
  if not resource or #sequence > 19 or #holder ~= 32 then
    return false
  end
  return {resource = resource, sequence = sequence, holder = holder, claim_id = claim_id}
end

local function write_mark(key, token, ttl)
  local text = token.resource .. '@' .. token.sequence .. ':' .. token.holder .. ' ' .. token.claim_id
  if ttl == '0' then
    redis.call('SET', key, text)
  else
    redis.call('SET', key, text, 'PX', ttl)
  end
end

-- Keeps a mark that is in use from expiring.
local function keep_mark(key, ttl)
  if ttl ~= '0' then
    redis.call('PEXPIRE', key, ttl)
    return
  end
  -- Another client may have set an expiry, which this one would never renew. PERSIST counts as a write, after which a
  -- full server accepts any command of the script, so it runs only when needed.
  local remaining = call_if_allowed('PTTL', key)
  if type(remaining) == 'number' and remaining >= 0 then
    call_if_allowed('PERSIST', key)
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
-- `keep_mark` otherwise.
-- A token without a claim ID matches every claim of that token. `is_missing` saves the read if the key does not exist.
local function check_token(key, token, may_claim, is_missing)
  local mark
  if not is_missing then
    mark = read_mark(key, #token.resource + 65536)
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
    return {id = token.claim_id, is_new = true}
  end
  return {id = mark.claim_id, is_new = false}
end

-- The record of an exclusive lock, which is a hash with these fields:
--   <owner>  1, as in Redisson. It is deleted when the hold ends.
--   owner    o<owner>
--   f        the metadata: t<token> s<since, us> l<lease, ms>[ q<reason>], where the last item is a request to stop
--   who      the holder's process, host and label
--   mode     leasehold. Redisson's read-write lock would enter any hash that lacks this field.
--   resting  r<us>, if the lock was released before its minimum hold time and stays taken until then
--   leader   o<owner> <value>, if the holder is the leader of an election
-- delete_lock_fields and has_foreign_fields must know every field that a held record can have.

-- All arguments are strings. codec::fields::metadata_item reads the items.
local function format_metadata(token_str, since, lease)
  return 't' .. token_str .. ' s' .. since .. ' l' .. lease
end

-- Returns the token as a string, or nil.
local function parse_token(metadata)
  return string.match(metadata, '^t(%d+)')
end

-- Returns the start of the hold as a string, or nil.
local function parse_since(metadata)
  return string.match(metadata, ' s(%d+)')
end

-- Stores `owner` as the holder. If `who` or `ttl` is false or nil, that field or the expiry is left as it is.
local function write_holder(name, owner, metadata, who, ttl)
  if who then
    redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', metadata, 'mode', 'leasehold', 'who', who)
  else
    redis.call('HSET', name, owner, '1', 'owner', 'o' .. owner, 'f', metadata, 'mode', 'leasehold')
  end
  if ttl then
    redis.call('PEXPIRE', name, ttl)
  end
end

-- Deletes the fields of a record that `owner` holds. The key remains if another program has added fields to it.
local function delete_lock_fields(name, owner)
  redis.call('HDEL', name, owner, 'owner', 'f', 'mode', 'who', 'leader')
end

-- Returns whether another program has added fields to a record that `owner` holds.
local function has_foreign_fields(name, owner)
  local others = redis.call('HLEN', name)
  for _, field in ipairs({owner, 'owner', 'f', 'mode', 'who', 'leader'}) do
    others = others - redis.call('HEXISTS', name, field)
  end
  return others > 0
end

-- Runs after the fields of a record were deleted. Returns whether other fields remain, and keeps them from expiring
-- with the lease. engine::state::waitlist::foreign_data_error recognises the expiry that replaces a denied PERSIST.
local function keep_foreign_fields(name)
  if redis.call('EXISTS', name) == 0 then
    return false
  end
  --@include optional_call
  if type(optional_call('PERSIST', name)) ~= 'number' then
    local HUNDRED_YEARS = '3155760000000'
    redis.call('PEXPIRE', name, HUNDRED_YEARS)
  end
  return true
end

-- Undoes enough of delete_lock_fields that lock/release.lua still finds the hold. A script whose reply cannot report
-- foreign fields leaves the release to that script.
local function defer_release(name, owner)
  redis.call('HSET', name, owner, '1')
end

-- Returns the fields owner, f and who as a list, which is empty if the key cannot be a lock record.
local function read_lock_fields(name)
  local length = optional_call('HSTRLEN', name, 'owner')
  if type(length) == 'number' then
    if length == 0 or length > max_length() or redis.call('HSTRLEN', name, 'f') > max_length()
      or redis.call('HSTRLEN', name, 'who') > max_length() then
      return {}
    end
    return redis.call('HMGET', name, 'owner', 'f', 'who')
  end
  --@include has_field
  if not (has_field(name, 'owner') and has_field(name, 'f')) then
    return {}
  end
  local fields = redis.call('HMGET', name, 'owner', 'f', 'who')
  local owner, metadata, who = fields[1], fields[2], fields[3]
  return math.max(#owner, #metadata, #(who or '')) <= max_length() and fields or {}
end

-- Reads a key of any type and returns {owner, has_prefix, metadata, who}. `owner` is nil if the key cannot be a lock
-- record. `has_prefix` says whether the owner field begins with o, as it does in every record of this library.
local function read_lock_record(name)
  local fields = read_lock_fields(name)
  local owner, metadata, who = fields[1], fields[2], fields[3]
  return {
    owner = owner and string.sub(owner, #'o' + 1),
    has_prefix = string.sub(owner or '', 1, #'o') == 'o',
    metadata = metadata or '',
    who = who or '',
  }
end

-- Returns the kind of the shared record at `name`, if there is one. Such a record always has the field `used`.
local function read_shared_kind(name)
  return has_field(name, 'used') and string.match(short_field(name, 'kind') or '', '^leasehold:(%a)$')
end

-- A foreign hash may have a field named `owner`, so a holder must also have its own field.
local function is_held(name, record)
  return record.owner and redis.call('HEXISTS', name, record.owner) == 1
end

-- Returns the four reply fields that describe a holder: state, owner, metadata and who. The state is 'ours' (held),
-- 'resting', the type of a foreign value, or '' if the key is absent. codec::fields::Fields::holder reads them.
local function describe_holder(name, record)
  if is_held(name, record) then
    return 'ours', record.owner, record.metadata, record.who
  elseif record.owner and redis.call('HEXISTS', name, 'resting') == 1 then
    return 'resting', record.owner, record.metadata, record.who
  end
  local key_type = redis.call('TYPE', name).ok
  return key_type == 'none' and '' or key_type, '', '', ''
end

-- Returns what is at `name` instead of the caller's hold: 'other' (another holder), 'absent' or 'foreign'.
local function found_instead(name, record)
  if is_held(name, record) then
    return 'other'
  end
  return redis.call('EXISTS', name) == 0 and 'absent' or 'foreign'
end

-- Returns the reply for a caller that does not hold the lock.
local function not_holder_reply(name, now)
  require_writable(name)
  return {'no', now, found_instead(name, read_lock_record(name))}
end

-- Returns the value that `owner` has proclaimed, or nil. The field outlasts an adoption, so it names its owner.
local function read_leader_value(name, owner)
  local prefix = 'o' .. owner .. ' '
  local limit = #prefix + max_length()
  local length = optional_call('HSTRLEN', name, 'leader')
  if type(length) == 'number' and (length == 0 or length > limit) then
    return nil
  end
  local field = redis.call('HGET', name, 'leader') or ''
  return #field <= limit and string.sub(field, 1, #prefix) == prefix and string.sub(field, #prefix + 1) or nil
end

-- Reads of keys that may hold a foreign value of any size. A script blocks the server while it copies a value, so these
-- functions check the size first. Where the user's ACL does not allow that, they read the value once and return the same
-- result.

-- Longer than any field or string that this library writes to the keys read here.
local MAX_LENGTH = 1024

-- Runs a command that the ACL does not have to allow. Returns nil if it is denied or unknown. Checking first keeps
-- denials out of the server's ACL log.
local function optional_call(...)
  local known, allowed = pcall(redis.acl_check_cmd, ...)
  if known and allowed then
    return redis.pcall(...)
  end
  return nil
end

-- HEXISTS, but false for a key of another type.
local function has_field(key, field)
  local found = redis.pcall('HEXISTS', key, field)
  if type(found) == 'table' and not string.find(found.err, 'WRONGTYPE', 1, true) then
    error(found)
  end
  return found == 1
end

-- HGET, but false for a value that is empty or too long. The key must be a hash or absent.
local function short_field(key, field)
  local length = optional_call('HSTRLEN', key, field)
  if type(length) == 'number' and (length == 0 or length > MAX_LENGTH) then
    return false
  end
  local value = redis.call('HGET', key, field)
  return value and value ~= '' and #value <= MAX_LENGTH and value
end

-- GET by redis.pcall, but false for a value that is empty or too long.
local function short_string(key)
  local length = optional_call('STRLEN', key)
  if type(length) == 'number' and (length == 0 or length > MAX_LENGTH) then
    return false
  end
  local value = redis.pcall('GET', key)
  return (type(value) ~= 'string' or value ~= '' and #value <= MAX_LENGTH) and value
end

-- Returns the fields owner, f and who of a lock record as a list, which is empty if the key cannot be such a record.
local function read_holder(key)
  local length = optional_call('HSTRLEN', key, 'owner')
  if type(length) == 'number' then
    if length == 0 or length > MAX_LENGTH or redis.call('HSTRLEN', key, 'f') > MAX_LENGTH
      or redis.call('HSTRLEN', key, 'who') > MAX_LENGTH then
      return {}
    end
    return redis.call('HMGET', key, 'owner', 'f', 'who')
  elseif not (has_field(key, 'owner') and has_field(key, 'f')) then
    return {}
  end
  local fields = redis.call('HMGET', key, 'owner', 'f', 'who')
  return math.max(#fields[1], #fields[2], #(fields[3] or '')) <= MAX_LENGTH and fields or {}
end

-- Returns the letter of the shared kind whose record is at the key, if any. Such a record always has the field used.
local function read_kind(key)
  return has_field(key, 'used') and string.match(short_field(key, 'kind') or '', '^leasehold:(%a)$')
end

-- Returns whether a hash is known to take more than `bytes` of memory. Visits every field, so check HLEN first. No other
-- command detects a long field name without copying it.
local function hash_exceeds(key, bytes)
  local usage = optional_call('MEMORY', 'USAGE', key, 'SAMPLES', '0')
  return type(usage) == 'number' and usage > bytes
end

-- Deletes a key. UNLINK frees a large value on a background thread.
local function unlink(key)
  if type(optional_call('UNLINK', key)) ~= 'number' then
    redis.call('DEL', key)
  end
end

local function expire_later(key, ttl, call)
  if redis.REDIS_VERSION_NUM then
    return call('PEXPIRE', key, ttl, 'GT')
  end
  local remaining = call('PTTL', key)
  if type(remaining) == 'table' then
    return remaining
  elseif remaining >= 0 and remaining < tonumber(ttl) then
    return call('PEXPIRE', key, ttl)
  end
  local function require_writable(key, call)
    call = call or redis.call
    if redis.REDIS_VERSION_NUM then
      return call('PEXPIRE', key, 1, 'GT')
    end
    local command = {'HDEL', key, 'leasehold:no such field'}
    local reply = redis.pcall(unpack(command))
    if type(reply) == 'table' and not string.find(reply.err, 'WRONGTYPE', 1, true) then
      return call(unpack(command))
    end
    return 0
  end
  return require_writable(key, call)
end
local owner_prefix = ARGV[1] .. ':'
local replies, i, all_extended = {}, 0, true
for owner_number in string.gmatch(ARGV[2], '%d+') do
  i = i + 1
  local name, owner, lease = KEYS[i], owner_prefix .. owner_number, ARGV[2 + i] or ARGV[3]
  local holds = redis.pcall('HEXISTS', name, owner)
  local extended = false
  if holds == 1 then
    local metadata = redis.call('HGET', name, 'f') or ''
    extended = expire_later(name, lease, redis.pcall)
    if extended == 1 then
      replies[i] = metadata
      all_extended = all_extended and not string.find(metadata, '\n', 1, true)
    elseif extended == 0 then
      local function restore_expiry(key, ttl)
        local remaining = redis.call('PTTL', key)
        if remaining ~= -1 then
          return remaining
        end
        redis.call('PEXPIRE', key, ttl)
        return ttl
      end
      redis.call('HSET', name, owner, '1')
      replies[i] = {'yes', metadata, restore_expiry(name, lease), 0}
    else
      replies[i] = {'err', extended.err}
    end
  else
    local function is_wrong_type(failure)
      return string.find(failure.err, 'WRONGTYPE', 1, true) ~= nil
    end
    local function require_writable(key, call)
      call = call or redis.call
      if redis.REDIS_VERSION_NUM then
        return call('PEXPIRE', key, 1, 'GT')
      end
      local command = {'HDEL', key, 'leasehold:no such field'}
      local reply = redis.pcall(unpack(command))
      if type(reply) == 'table' and not string.find(reply.err, 'WRONGTYPE', 1, true) then
        return call(unpack(command))
      end
      return 0
    end
    local function is_held(name, record)
      return record.owner and redis.call('HEXISTS', name, record.owner) == 1
    end
    local function found_instead(name, record)
      if is_held(name, record) then
        return 'other'
      end
      return redis.call('EXISTS', name) == 0 and 'absent' or 'foreign'
    end
    local function optional_call(...)
      if not redis.acl_check_cmd then
        local reply = redis.pcall(...)
        return type(reply) ~= 'table' and reply or nil
      end
      local known, allowed = pcall(redis.acl_check_cmd, ...)
      if known and allowed then
        return redis.pcall(...)
      end
      return nil
    end
    local function max_length()
      return 1024
    end
    local function try_has_field(key, field)
      local found = redis.pcall('HEXISTS', key, field)
      if type(found) == 'table' and not is_wrong_type(found) then
        return false, found
      end
      return found == 1, nil
    end
    local function has_field(key, field)
      local found, failure = try_has_field(key, field)
      if failure then
        redis.call('HEXISTS', key, field)
      end
      return found
    end
    local function read_lock_fields(name)
      local length = optional_call('HSTRLEN', name, 'owner')
      if type(length) == 'number' then
        if length == 0 or length > max_length() or redis.call('HSTRLEN', name, 'f') > max_length()
          or redis.call('HSTRLEN', name, 'who') > max_length() then
          return {}
        end
        return redis.call('HMGET', name, 'owner', 'f', 'who')
      elseif not (has_field(name, 'owner') and has_field(name, 'f')) then
        return {}
      end
      local fields = redis.call('HMGET', name, 'owner', 'f', 'who')
      return math.max(#fields[1], #fields[2], #(fields[3] or '')) <= max_length() and fields or {}
    end
    local function read_lock_record(name)
      local fields = read_lock_fields(name)
      return {
        owner = fields[1] and string.sub(fields[1], 2),
        has_prefix = string.sub(fields[1] or '', 1, 1) == 'o',
        metadata = fields[2] or '',
        who = fields[3] or '',
      }
    end
    local outcome = holds ~= 0 and not is_wrong_type(holds) and holds or require_writable(name, redis.pcall)
    if type(outcome) == 'table' then
      replies[i] = {'err', outcome.err}
    else
      replies[i] = {'no', found_instead(name, read_lock_record(name))}
    end
  end
  all_extended = all_extended and extended == 1
end
return all_extended and table.concat(replies, '\n') or replies

local function server_time()
  local time = redis.call('TIME')
  local stamp = time[1] .. string.sub('00000' .. time[2], -6)
  return tonumber(stamp), stamp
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
local function short_string(key)
  local length = optional_call('STRLEN', key)
  if type(length) == 'number' and (length == 0 or length > max_length()) then
    return false
  end
  local value = redis.pcall('GET', key)
  return type(value) == 'string' and value ~= '' and #value <= max_length() and value
end
local function parse_success(value)
  local stamp, metadata = string.match(value, '^leasehold:success %S+ (%d+) %S+ ([^|]*)|')
  return stamp and #stamp <= 17 and tonumber(string.match(metadata, ' a(%d+)') or 1) or nil
end
local function read_success(key)
  if redis.call('EXISTS', key) == 0 then
    return nil, false
  end
  local value = short_string(key)
  if value and parse_success(value) then
    return value, false
  end
  return nil, true
end
local function is_wrong_type(failure)
  return string.find(failure.err, 'WRONGTYPE', 1, true) ~= nil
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
local function job_fields()
  return {'leasehold:job', 'running', 'failure', 'error', 'exit', 'failing', 'success', 'next_run', 'missed'}
end
local function read_job_record(key)
  if not has_field(key, 'leasehold:job') then
    return redis.call('EXISTS', key) == 0 and {} or nil
  end
  local names, record = job_fields(), {}
  for i, value in ipairs(redis.call('HMGET', key, unpack(names))) do
    record[names[i]] = value or nil
  end
  return record
end
local function read_records(keys, now)
  local values = {}
  for i = 2, #keys do
    local foreign
    if i == 2 or i == 4 then
      values[i], foreign = read_success(keys[i])
    else
      values[i] = read_job_record(keys[i])
      foreign = not values[i]
    end
    if foreign then
      return nil, {'foreign', now, keys[i]}
    end
  end
  return {last_success = values[2], job = values[3], success = values[4], attempts = values[5] or {}}, nil
end
local function short_field(key, field)
  local length = optional_call('HSTRLEN', key, field)
  if type(length) == 'number' and (length == 0 or length > max_length()) then
    return false
  end
  local value = redis.call('HGET', key, field)
  return value and value ~= '' and #value <= max_length() and value
end
local function parse_attempt(attempt)
  local time, number, owner, id, slot = string.match(attempt or '', '^(%d+) (%d+) (%S+) (%d+) (%S+) ')
  return time and {time = tonumber(time), number = tonumber(number), owner = owner, id = id, slot = slot} or nil
end
local function parse_hold(value)
  local state, share, change, extras, expires, token_str, since, lease, who =
    string.match(value or '', '^(%a)(%d+)([^ +]*)(%S*) e(%d+) t(%d+) s(%d+) l(%d+) ?(.*)$')
  return state and {
    state = state, share = share, change = change, extras = extras, expires = tonumber(expires), token = token_str,
    since = since, lease = lease, who = who,
  }
end
local function format_metadata(token_str, since, lease)
  return 't' .. token_str .. ' s' .. since .. ' l' .. lease
end
local function worker_metadata(name, owner, now)
  if not has_field(name, owner) then
    return nil
  end
  local hold = parse_hold(short_field(name, owner))
  if hold then
    return hold.expires > now and format_metadata(hold.token, hold.since, hold.lease) or nil
  end
  return (string.gsub(short_field(name, 'f') or '', ' q%S*', ''))
end
local function records_reply(name, records, now)
  local holder = has_field(name, 'owner') and short_field(name, 'owner')
  local running = parse_attempt(records.job.running or records.attempts.running)
  holder = holder and string.sub(holder, 2) or running and running.owner
  local metadata = holder and worker_metadata(name, holder, now)
  local reply = {
    'records', now, metadata and holder or '', metadata or '',
    records.last_success or '', records.success or '',
  }
  for _, record in ipairs({records.attempts, records.job}) do
    for _, field in ipairs(job_fields()) do
      table.insert(reply, record[field] or '')
    end
  end
  return reply
end
local now = server_time()
local records, foreign = read_records(KEYS, now)
if foreign then
  return foreign
end
redis.call('DEL', KEYS[2], KEYS[3])
return records_reply(KEYS[1], records, now)

local name, job_key, attempts_key = KEYS[1], KEYS[3], KEYS[5]
local owner, who, slot, id, force, limit, delay, deadline, next_run, missed = unpack(ARGV)
local function server_time()
  local time = redis.call('TIME')
  local stamp = time[1] .. string.sub('00000' .. time[2], -6)
  return tonumber(stamp), stamp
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
local function parse_hold(value)
  local state, share, change, extras, expires, token_str, since, lease, who =
    string.match(value or '', '^(%a)(%d+)([^ +]*)(%S*) e(%d+) t(%d+) s(%d+) l(%d+) ?(.*)$')
  return state and {
    state = state, share = share, change = change, extras = extras, expires = tonumber(expires), token = token_str,
    since = since, lease = lease, who = who,
  }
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
local function short_field(key, field)
  local length = optional_call('HSTRLEN', key, field)
  if type(length) == 'number' and (length == 0 or length > max_length()) then
    return false
  end
  local value = redis.call('HGET', key, field)
  return value and value ~= '' and #value <= max_length() and value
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
local function is_held(name, record)
  return record.owner and redis.call('HEXISTS', name, record.owner) == 1
end
local function found_instead(name, record)
  if is_held(name, record) then
    return 'other'
  end
  return redis.call('EXISTS', name) == 0 and 'absent' or 'foreign'
end
local function read_lock_fields(name)
  local length = optional_call('HSTRLEN', name, 'owner')
  if type(length) == 'number' then
    if length == 0 or length > max_length() or redis.call('HSTRLEN', name, 'f') > max_length()
      or redis.call('HSTRLEN', name, 'who') > max_length() then
      return {}
    end
    return redis.call('HMGET', name, 'owner', 'f', 'who')
  end
  if not (has_field(name, 'owner') and has_field(name, 'f')) then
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
local function not_holder_reply(name, now)
  require_writable(name)
  return {'no', now, found_instead(name, read_lock_record(name))}
end
local function format_int(value)
  return string.format('%.0f', value)
end
local function parse_success(value)
  local stamp, metadata = string.match(value, '^leasehold:success %S+ (%d+) %S+ ([^|]*)|')
  return stamp and #stamp <= 17 and tonumber(string.match(metadata, ' a(%d+)') or 1) or nil
end
local function short_string(key)
  local length = optional_call('STRLEN', key)
  if type(length) == 'number' and (length == 0 or length > max_length()) then
    return false
  end
  local value = redis.pcall('GET', key)
  return type(value) == 'string' and value ~= '' and #value <= max_length() and value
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
local function parse_attempt(attempt)
  local time, number, owner, id, slot = string.match(attempt or '', '^(%d+) (%d+) (%S+) (%d+) (%S+) ')
  return time and {time = tonumber(time), number = tonumber(number), owner = owner, id = id, slot = slot} or nil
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
local function ms_until(timestamp, now)
  return math.ceil((timestamp - now) / 1000)
end
local function lifetime(from, keep, now)
  return math.max(0, ms_until(tonumber(from), now)) + keep
end
local function call_in_chunks(command, key, members)
  for i = 1, #members, 1000 do
    redis.call(command, key, unpack(members, i, math.min(i + 999, #members)))
  end
end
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
  return require_writable(key, call)
end
local function restore_expiry(key, ttl)
  local remaining = redis.call('PTTL', key)
  if remaining ~= -1 then
    return remaining
  end
  redis.call('PEXPIRE', key, ttl)
  return ttl
end
local function extend_expiry(key, ttl)
  if expire_later(key, ttl, redis.call) == 1 then
    return ttl
  end
  return restore_expiry(key, ttl)
end
local function write_job_record(key, record, ttl)
  record['leasehold:job'] = '1'
  local present, absent = {}, {}
  for _, field in ipairs(job_fields()) do
    if record[field] then
      table.insert(present, field)
      table.insert(present, record[field])
    else
      table.insert(absent, field)
    end
  end
  redis.call('HSET', key, unpack(present))
  call_in_chunks('HDEL', key, absent)
  extend_expiry(key, format_int(ttl))
end
local function parse_next_run(next_run, now)
  local fingerprint, start, due = string.match(next_run or '', '^(%S+) (%d+) (%d+) ')
  if not fingerprint or tonumber(start) > now + 30000000 then
    return nil, nil
  end
  return fingerprint, tonumber(due)
end
local function slot_span(slot)
  local start, length = string.match(slot, '^period=(%d+)%+(%d+)$')
  if start then
    return start * 1000, (start + length) * 1000 - 1
  end
  local year, month, day, hour, minute, second =
    string.match(slot, '^slot=(%d%d%d%d)%-(%d%d)%-(%d%d)T(%d%d)%%3A(%d%d)%%3A(%d%d%.?%d*)Z$')
  if not year then
    return nil, nil
  end
  year, month = year + math.floor((month - 3) / 12), (month - 3) % 12
  local leap_days = math.floor(year / 4) - math.floor(year / 100) + math.floor(year / 400)
  local days_since_1970 = year * 365 + leap_days + math.floor((month * 153 + 2) / 5) + day - 719469
  local time = (((days_since_1970 * 24 + hour) * 60 + minute) * 60 + second) * 1000000
  return time, time
end
local function due_span(slot, time)
  local first, last = slot_span(slot)
  if not first or first > time + 30000000 then
    return nil, nil
  end
  return first, last
end
local function keeps_failure(record, slot, time)
  local failure = record.failing and parse_attempt(record.failure)
  local failed = failure and due_span(failure.slot, math.min(failure.time, time))
  local _, last = due_span(slot, time)
  return failed and (not last or last < failed)
end
local function fail_running(record, attempt)
  local own = parse_attempt(attempt)
  if not keeps_failure(record, own.slot, own.time) then
    record.failure, record.error, record.exit, record.failing = attempt, nil, nil, '1'
  end
  record.running = nil
end
local now, stamp = server_time()
require_writable(name)
local metadata = worker_metadata(name, owner, now)
local records, foreign = read_records(KEYS, now)
if foreign then
  return foreign
elseif records.success and force == '0' then
  return records_reply(name, records, now)
elseif not metadata then
  return not_holder_reply(name, now)
end
local attempts, job = records.attempts, records.job
local running = parse_attempt(attempts.running)
local is_repeated = running and running.owner == owner and running.id == id
if not is_repeated then
  local previous = running or parse_attempt(attempts.failure)
  local must_wait = previous and (previous.number >= tonumber(limit) or math.max(0, now - previous.time) < delay * 1000)
  if force == '0' and (must_wait or now >= tonumber(deadline)) then
    return records_reply(name, records, now)
  end
  local count = previous and previous.number or records.success and parse_success(records.success) or 0
  local attempt = table.concat({stamp, format_int(count + 1), owner, id, slot, metadata .. '|' .. who}, ' ')
  for _, record in ipairs({attempts, job}) do
    local abandoned = parse_attempt(record.running)
    if abandoned and abandoned.owner ~= owner then
      fail_running(record, record.running)
    end
    record.running = attempt
  end
  local fingerprint, due = parse_next_run(next_run, now)
  local known_fingerprint, known_due = parse_next_run(job.next_run, now)
  if fingerprint and (fingerprint ~= known_fingerprint or due > known_due) then
    job.next_run = next_run
    if fingerprint == known_fingerprint and tonumber(string.match(missed, '^%d+') or '') == known_due then
      job.missed = missed
    end
  end
end
write_job_record(attempts_key, attempts, lifetime(ARGV[11], ARGV[12], now))
write_job_record(job_key, job, lifetime(ARGV[13], ARGV[14], now))
return records_reply(name, records, now)

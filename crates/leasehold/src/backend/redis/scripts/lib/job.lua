-- The records of a job and of a slot's attempts. Both are hashes with these fields:
--   leasehold:job  1, which tells the record from a foreign hash
--   running        the attempt that has not reported a result
--   failure        the latest attempt that failed, except as lib/job_failure.lua describes
--   error, exit    its description and exit code, if it reported them
--   failing        1, until a success clears it
-- An attempt is <time, us> <number> <owner> <ID> <slot> t<token> s<since, us> l<lease, ms>|<who>. Its time is that of
-- its start, or of the failure that it reported. Before the bar it can also have r<delay, ms> if a retry is allowed, e1
-- if it is the last attempt or e2 if it was asked to stop, and p1 if a loop started it. When a retry is granted, g<number>
-- replaces r and e; see job/retry_slot.lua. An attempt that was handed over has g<number - 1> h1 in their place, which a
-- client that ignores h reads as a retry that was granted after the previous attempt.
--
-- The record of a job also has these fields:
--   success        the latest success
--   next_run       <fingerprint> <start of the latest slot, us> <due, us> <overdue, us> <zone> <schedule>
--   offsets        <start of the latest slot, us> <due, us>, and the UTC offset of each, s
--   missed         <first occurrence, us> <last occurrence, us> <count>
--   created        when the record was created, us
--   lost, counted  the number of lost runs, and the latest failed slot that it includes
--   uses           lines of <fingerprint> <loop or call> <first use, us> <last use, us> <end, us> <zone> <schedule>
--   pause          <start, us> <end, us; 0 for none> <reason>
--
-- codec::slot encodes the calls of the scripts for jobs, and decodes their replies.
--
-- Every script for jobs has these keys. The name comes first, because a proxy routes by it.
--   KEYS  name, last success, job and, if the request has a slot, the slot's success and the slot's attempts
-- Their arguments are pairs of a name and a value. An argument that is false or has no value is left out. These are common:
--   owner, who            the lock's holder, and its description or ''
--   slot                  the slot's ID
--   force                 the attempt ignores the slot's rules
--   nested                the holder is running another attempt, so the script writes only the slot's records
--   next_run              the caller's values for the fields next_run and offsets, as two lines, unless the slot is named
--   loop_time             if the caller is a loop, how long it counts as alive (ms)
--   slot_from, slot_keep  the slot's record is kept for slot_keep (ms) after now, or after slot_from (us) if that is later
--   job_from, job_keep    the same for the job's record
-- They also share their replies. An absent value is ''.
--   records now holder metadata last_success success <attempts> <job>
--                       where <attempts> and <job> are 1 or '', followed by the fields in the order above
--   no now found        the owner does not hold the lock
--   foreign now key     the key holds another value

local function read_named_args()
  local request = {}
  for i = 1, #ARGV, 2 do
    request[ARGV[i]] = ARGV[i + 1]
  end
  return request
end

-- codec::slot::job_record reads the fields of a reply in this order.
local function job_fields()
  return {
    'leasehold:job', 'running', 'failure', 'error', 'exit', 'failing',
    'success', 'next_run', 'offsets', 'missed', 'created', 'lost', 'counted', 'uses', 'pause',
  }
end

-- Returns the fields of a record by name, or nil if the key holds another value. An absent key has no fields.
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

-- Returns the records at `keys`. If a key holds a foreign value, the second result is the reply.
local function read_records(keys, now)
  local LAST_SUCCESS, JOB, SUCCESS, ATTEMPTS = 2, 3, 4, 5
  local values = {}
  for i = LAST_SUCCESS, #keys do
    local foreign
    if i == LAST_SUCCESS or i == SUCCESS then
      values[i], foreign = read_success(keys[i])
    else
      values[i] = read_job_record(keys[i])
      foreign = not values[i]
    end
    if foreign then
      return nil, {'foreign', now, keys[i]}
    end
  end
  return {
    last_success = values[LAST_SUCCESS], job = values[JOB],
    success = values[SUCCESS], attempts = values[ATTEMPTS] or {},
  }, nil
end

-- Returns the records in which the attempt of `request` is stored.
local function records_of_attempt(request, records)
  return request.nested and {records.attempts} or {records.attempts, records.job}
end

-- Returns t<token> s<since> l<lease> if `owner` holds the lock or the read-write lock at `name`, and nil otherwise.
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
  -- A read-write lock does not name its writer, so look for the owner of the latest attempt.
  local running = parse_attempt(records.job.running or records.attempts.running)
  holder = holder and string.sub(holder, #'o' + 1) or running and running.owner
  local metadata = holder and worker_metadata(name, holder, now)
  local reply = {
    'records', now, metadata and holder or '', metadata or '', metadata and short_field(name, 'who') or '',
    records.last_success or '', records.success or '',
  }
  for _, record in ipairs({records.attempts, records.job}) do
    for _, field in ipairs(job_fields()) do
      table.insert(reply, record[field] or '')
    end
  end
  return reply
end

-- Returns the milliseconds for which a record is kept: `keep` after `now`, or after `from` if that is later.
local function lifetime(from, keep, now)
  return math.max(0, ms_until(tonumber(from), now)) + keep
end

-- Replaces the record at `key`, and leaves its expiry as it is.
local function write_job_fields(key, record)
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
end

-- Replaces the record at `key`, and keeps it for at least `ttl` ms.
local function write_job_record(key, record, ttl)
  write_job_fields(key, record)
  extend_expiry(key, format_int(ttl))
end

local function write_job(key, job, ttl, now)
  job.created = job.created or format_int(now)
  write_job_record(key, job, ttl)
end

-- Returns the parts of an attempt, or nil if there is none. codec::slot::parse_attempt reads the same format:
--   <time> <number> <owner> <ID> <slot> <metadata>|<who>
local function parse_attempt(attempt)
  local time, number, owner, id, slot, metadata = string.match(attempt or '', '^(%d+) (%d+) (%S+) (%d+) (%S+) ([^|]*)')
  local granted_after = time and string.match(metadata, ' g(%d+)')
  local is_handed_over = time and string.find(metadata, ' h1')
  -- The number of attempts that the slot has used.
  local count = time and tonumber(granted_after or number)
  return time and {
    time = tonumber(time), number = is_handed_over and count + 1 or count, count = count,
    owner = owner, id = id, slot = slot, is_handed_over = is_handed_over,
    is_last = string.find(metadata, ' e%d'), is_stopped = string.find(metadata, ' e2'),
    is_granted = granted_after, by_loop = string.find(metadata, ' p1'), delay = string.match(metadata, ' r(%d+)'),
  } or nil
end

-- Replaces the item r or e in an attempt's metadata with e2, or the items of a hand-over.
local function mark_stopped(attempt)
  local head = '^(%d+ %d+ %S+ %d+ %S+ [^|]-)'
  local marked = string.gsub(attempt, head .. ' [re]%d+', '%1 e2')
  return (string.gsub(marked, head .. ' g%d+ h1', '%1 e2'))
end

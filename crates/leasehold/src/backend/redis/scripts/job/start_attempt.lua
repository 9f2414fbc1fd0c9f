-- Counts an attempt of the lock's holder, if the slot's rules allow one. lib/job.lua describes the keys and replies.
--
-- ARGV  owner, who ('' if anonymous), slot ID, attempt ID, force (0 or 1), limit of attempts, delay after a failure (ms),
--       deadline (us), next_run or '', missed occurrences or '', and the lifetimes (from, us; keep, ms) of the
--       attempts and of the job
-- First write
--   PEXPIRE, which a full server accepts and a replica rejects.
local name, job_key, attempts_key = KEYS[1], KEYS[3], KEYS[5]
local owner, who, slot, id, force, limit, delay, deadline, next_run, missed = unpack(ARGV)

--@include server_time require_writable worker_metadata not_holder_reply format_int parse_success
--@include read_records records_reply lifetime write_job_record parse_attempt parse_next_run fail_running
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
    -- The client found these before it waited for the lock, and another attempt may have started since.
    if fingerprint == known_fingerprint and tonumber(string.match(missed, '^%d+') or '') == known_due then
      job.missed = missed
    end
  end
end
-- A repeated request also writes, because WAIT covers only the writes of its own connection.
write_job_record(attempts_key, attempts, lifetime(ARGV[11], ARGV[12], now))
write_job_record(job_key, job, lifetime(ARGV[13], ARGV[14], now))
return records_reply(name, records, now)

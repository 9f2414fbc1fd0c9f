-- Ends an attempt as a failure. It needs no lock, because losing the lock is one way to fail. lib/job.lua describes the
-- keys and replies.
--
-- Named arguments
--   nested, slot_from, slot_keep, job_from, job_keep
--   attempt    the attempt without its time; its number is 0 if the work could not start
--   error      the description of the failure
--   exit_code  if the work was a program
-- First write
--   PEXPIRE, which a full server accepts.
local name, job_key, attempts_key = KEYS[1], KEYS[3], KEYS[5]

--@include server_time require_writable read_records records_reply lifetime write_job_record parse_attempt fail_running
--@include read_named_args write_job count_failure note_loop mark_stopped previous_attempt records_of_attempt
local request = read_named_args()
local now, stamp = server_time()
require_writable(name)
local records, foreign = read_records(KEYS, now)
if foreign then
  return foreign
end

local attempt = stamp .. ' ' .. request.attempt
local own = parse_attempt(attempt)
local function is_own(stored)
  local other = parse_attempt(stored)
  return other and other.owner == own.owner and other.id == own.id and other.number == own.number
end

local was_running = is_own(records.attempts.running)
if was_running then
  attempt = parse_attempt(records.attempts.running).is_stopped and mark_stopped(attempt) or attempt
end
-- No attempt has started in the slot: the work could not start, or the server has lost the start. Other clients may
-- have written a new record of the job since.
local previous = previous_attempt(records)
local is_unknown = not records.success and (not previous or previous.number == 0)
if is_unknown and not request.nested then
  -- A start would have counted the failure that this one replaces.
  count_failure(records.job, own.slot, now)
end
for _, record in ipairs(records_of_attempt(request, records)) do
  if is_own(record.running) or not next(record) then
    fail_running(record, attempt)
  elseif is_unknown then
    local running = record.running
    fail_running(record, attempt)
    record.running = running
  end
  -- If the next attempt has already started, it has stored this one as a failure without a result.
  if is_own(record.failure) then
    record.error = request.error
    record.exit = request.exit_code
  end
end
write_job_record(attempts_key, records.attempts, lifetime(request.slot_from, request.slot_keep, now))
if request.nested then
  return records_reply(name, records, now)
end

if was_running then
  note_loop(records.job, own, now)
end
count_failure(records.job, own.slot, now)
write_job(job_key, records.job, lifetime(request.job_from, request.job_keep, now), now)
return records_reply(name, records, now)

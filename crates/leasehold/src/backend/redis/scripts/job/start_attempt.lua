-- Counts an attempt of the lock's holder, if the slot's rules allow one. lib/job.lua describes the keys, the common
-- arguments and the replies.
--
-- Named arguments
--   owner, who, slot, force, nested, next_run, loop_time, slot_from, slot_keep, job_from, job_keep
--   id            tells a repeated request from another attempt of the same owner
--   max_attempts  the caller's limit of attempts
--   delay         the least time after a failure (ms)
--   default_delay the user has not chosen the delay
--   deadline      from this time (us), a success may have expired unseen
--   occurrence    the time of the slot (us), if it is an occurrence of a schedule
--   missed        the occurrences without an attempt before this one, if any, like the field of that name
-- First write
--   PEXPIRE, which a full server accepts and a replica rejects.
local name, job_key, attempts_key = KEYS[1], KEYS[3], KEYS[5]

--@include read_named_args server_time require_writable worker_metadata not_holder_reply read_records records_reply
--@include lifetime write_job_record write_job parse_attempt may_start begin_attempt count_failure start_on_schedule
local request = read_named_args()
local now, stamp = server_time()
require_writable(name)
local metadata = worker_metadata(name, request.owner, now)
local records, foreign = read_records(KEYS, now)
if foreign then
  return foreign
elseif records.success and not request.force then
  return records_reply(name, records, now)
elseif not metadata then
  return not_holder_reply(name, now)
end

local running = parse_attempt(records.attempts.running)
local is_repeated = running and running.owner == request.owner and running.id == request.id
if not is_repeated then
  if not may_start(request, records, now) then
    return records_reply(name, records, now)
  end
  begin_attempt(request, records, metadata, stamp)
end
-- A repeated request also writes, because WAIT covers only the writes of its own connection.
write_job_record(attempts_key, records.attempts, lifetime(request.slot_from, request.slot_keep, now))
if request.nested then
  return records_reply(name, records, now)
end

if not is_repeated then
  count_failure(records.job, request.slot, now)
  start_on_schedule(records.job, request, now)
end
write_job(job_key, records.job, lifetime(request.job_from, request.job_keep, now), now)
return records_reply(name, records, now)

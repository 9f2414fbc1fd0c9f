-- Pauses or resumes a job that has a record, and replies with the records as they were. lib/job.lua describes the keys
-- and replies.
--
-- Named arguments
--   job_keep    how long to keep the job's record (ms)
--   resumes     ends the pause, and ignores the other arguments
--   duration    the length of the pause (ms), unless it has no limit
--   reason
--   is_overdue  the caller has found the job overdue
-- First write
--   PEXPIRE, which a full server accepts.
local name, job_key = KEYS[1], KEYS[3]

--@include read_named_args server_time require_writable read_records records_reply lifetime write_job format_int
--@include pause_span format_pause add_pause parse_next_run
local request = read_named_args()
local now = server_time()
require_writable(name)
local records, foreign = read_records(KEYS, now)
if foreign then
  return foreign
end

local job = records.job
local reply = records_reply(name, records, now)
if request.resumes then
  local since, ends, reason = pause_span(job)
  if now < ends then
    -- The field stays, because the occurrences within the pause must not run later.
    redis.call('HSET', job_key, 'pause', format_pause(math.min(since, now), now, reason))
    local _, due = parse_next_run(job.next_run, now)
    redis.call('PEXPIRE', job_key, format_int(lifetime(due or 0, request.job_keep, now)))
  end
elseif next(job) or records.last_success then
  add_pause(job, request, now)
  write_job(job_key, job, tonumber(request.job_keep), now)
end
return reply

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

--@include server_time require_writable read_records records_reply lifetime write_job format_int pause_span
--@include read_named_args parse_next_run count_lost
local request = read_named_args()
local now, stamp = server_time()
require_writable(KEYS[1])
local records, foreign = read_records(KEYS, now)
if foreign then
  return foreign
end

local job = records.job
local reply = records_reply(KEYS[1], records, now)
local since, ends = pause_span(job)
since = now < ends and format_int(math.min(since, now)) or stamp
if not request.resumes and (next(job) or records.last_success) then
  -- The pause hides that the job is overdue.
  if request.is_overdue and ends <= now then
    count_lost(job, 1)
  end
  job.pause = table.concat({since, request.duration and format_int(now + request.duration * 1000) or '0', request.reason}, ' ')
  write_job(KEYS[3], job, tonumber(request.job_keep), now)
elseif request.resumes and now < ends then
  -- The field stays, because the occurrences within the pause must not run later.
  redis.call('HSET', KEYS[3], 'pause', since .. ' ' .. stamp .. ' ')
  local _, due = parse_next_run(job.next_run, now)
  redis.call('PEXPIRE', KEYS[3], format_int(lifetime(due or 0, request.job_keep, now)))
end
return reply

-- Records that a caller uses a schedule. job_records/rules/schedule.rs states the rule, and lib/job.lua describes the
-- keys, the common arguments and the replies.
--
-- Named arguments
--   next_run, loop_time, job_from, job_keep
--   replaces  the caller's schedule replaces another one
--   pause     the field of that name, to restore if the server has lost it
-- First write
--   HSET, which a full server rejects.
local name, job_key = KEYS[1], KEYS[3]

--@include server_time read_records records_reply lifetime write_job parse_attempt worker_metadata
--@include read_named_args parse_next_run set_next_run note_use
local request = read_named_args()
local next_run = request.next_run
local now = server_time()
local records, foreign = read_records(KEYS, now)
if foreign then
  return foreign
end

local job = records.job
local fingerprint, _, start = parse_next_run(next_run, now)
local known_fingerprint, known_due = parse_next_run(job.next_run, now)
local running = parse_attempt(job.running)
-- A loop sends nothing during its run, so it could not restore its schedule.
local must_yield = request.loop_time and running and running.by_loop and worker_metadata(name, running.owner, now)
if fingerprint and fingerprint == known_fingerprint then
  -- A caller with another schedule may have started the slot that is due.
  if start == known_due and (records.success or next(records.attempts)) then
    set_next_run(job, next_run, now)
  end
elseif fingerprint and request.replaces and not (known_fingerprint and must_yield) then
  set_next_run(job, next_run, now)
end
note_use(job, next_run, request.loop_time, now)
job.pause = job.pause or request.pause
write_job(job_key, job, lifetime(request.job_from, request.job_keep, now), now)
return records_reply(name, records, now)

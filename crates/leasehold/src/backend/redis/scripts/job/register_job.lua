-- Records that a caller uses a schedule. job_records/rules/schedule.rs states the rule, and lib/job.lua describes the
-- keys, the common arguments and the replies.
--
-- Named arguments
--   next_run, loop_time, job_from, job_keep
--   replaces  the caller's schedule replaces another one
--   missed    the occurrences of that other schedule without an attempt, like the field of that name
--   pause     the field of that name, to restore if the server has lost it
--   success   the slot's success, to restore if the server has lost it
--   slot_from, slot_keep, keep_last  with success, as in job/record_success.lua
-- First write
--   SET or HSET, which a full server rejects.
local name, last_key, job_key, slot_key, attempts_key = unpack(KEYS)

--@include server_time read_records records_reply lifetime write_job parse_attempt worker_metadata
--@include read_named_args parse_next_run set_next_run note_use format_int keeps_failure count_lost
local request = read_named_args()
local next_run = request.next_run
local now = server_time()
local records, foreign = read_records(KEYS, now)
if foreign then
  return foreign
end

local job = records.job

-- Restores the slot's success, unless another attempt holds the lock. Returns whether it has.
local function restore_success(value)
  local slot, stamp, owner = string.match(value, '^%S+ (%S+) (%d+) (%S+)')
  local finished = tonumber(stamp)
  local attempt = parse_attempt(job.running)
  if attempt and attempt.owner ~= owner and worker_metadata(name, attempt.owner, now) then
    return false
  end
  local ttl = lifetime(request.slot_from, request.slot_keep, now)
  redis.call('SET', slot_key, value, 'PX', format_int(ttl))
  redis.call('DEL', attempts_key)
  records.success, records.attempts = value, {}
  -- What has happened since the success stays in the job's records.
  if tonumber(string.match(records.last_success or '', '^%S+ %S+ (%d+)') or 0) <= finished then
    redis.call('SET', last_key, value, 'PX', format_int(math.max(ttl, tonumber(request.keep_last))))
    records.last_success, job.success = value, value
  end
  if attempt and attempt.time <= finished then
    job.running = nil
  end
  local failure = parse_attempt(job.failure)
  if failure and failure.time <= finished and not keeps_failure(job, slot, now) then
    job.failing = nil
  end
  return true
end

local is_restored = request.success and not records.success and restore_success(request.success)
local fingerprint, _, start = parse_next_run(next_run, now)
local known_fingerprint, known_due = parse_next_run(job.next_run, now)
local running = parse_attempt(job.running)
-- A loop sends nothing during its run, so it could not restore its schedule.
local must_yield = request.loop_time and running and running.by_loop and worker_metadata(name, running.owner, now)
if fingerprint and fingerprint == known_fingerprint then
  -- A caller with another schedule may have started the slot that is due.
  local has_started = start == known_due and (records.success or next(records.attempts))
  if has_started or is_restored and start > known_due then
    set_next_run(job, next_run, now)
  end
elseif fingerprint and request.replaces and not (known_fingerprint and must_yield) then
  set_next_run(job, next_run, now)
  local first, count = string.match(request.missed or '', '^(%d+) %d+ (%d+)$')
  -- Otherwise a host with the other schedule has started some of them since the caller's read.
  if first and known_due and tonumber(first) >= known_due then
    job.missed = request.missed
    count_lost(job, count)
  end
end
note_use(job, next_run, request.loop_time, now)
job.pause = job.pause or request.pause
write_job(job_key, job, lifetime(request.job_from, request.job_keep, now), now)
return records_reply(name, records, now)

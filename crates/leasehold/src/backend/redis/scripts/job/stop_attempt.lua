-- Marks an owner's running attempt as stopped, so that it is not repeated even if the owner reports no result.
-- lib/job.lua describes the keys and replies.
--
-- Named arguments
--   owner
-- First write
--   PEXPIRE, which a full server accepts.
local name, job_key, attempts_key = KEYS[1], KEYS[3], KEYS[5]

--@include read_named_args server_time require_writable read_records records_reply parse_attempt mark_stopped
local request = read_named_args()
local now = server_time()
require_writable(name)
local records, foreign = read_records(KEYS, now)
if foreign then
  return foreign
end
local running = parse_attempt(records.attempts.running)
if running and running.owner == request.owner then
  local attempt = mark_stopped(records.attempts.running)
  redis.call('HSET', attempts_key, 'running', attempt)
  if records.job.running == records.attempts.running then
    redis.call('HSET', job_key, 'running', attempt)
    records.job.running = attempt
  end
  records.attempts.running = attempt
end
return records_reply(name, records, now)

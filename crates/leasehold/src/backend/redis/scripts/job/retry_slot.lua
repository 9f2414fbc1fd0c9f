-- Grants one more attempt after a failed one, if that is still the latest in its slot and the slot is open. A repeated
-- request therefore grants no second one. lib/job.lua describes the keys and replies.
--
-- Named arguments
--   owner, id, number  the failed attempt
-- First write
--   PEXPIRE, which a full server accepts.
local name, job_key, attempts_key = KEYS[1], KEYS[3], KEYS[5]

--@include read_named_args server_time require_writable read_records records_reply parse_attempt previous_attempt
--@include fail_running count_failure write_job_fields
local request = read_named_args()
local now = server_time()
require_writable(name)
local records, foreign = read_records(KEYS, now)
if foreign then
  return foreign
end

local function is_requested(attempt)
  return attempt and attempt.owner == request.owner and attempt.id == request.id
    and attempt.number == tonumber(request.number)
end

-- Marks the failure in `record`, and stores `number` where its number was.
local function grant(record, number)
  if is_requested(parse_attempt(record.failure)) then
    -- <time> <number> <owner> <ID> <slot> <metadata>|<who>. The identity is the owner, the ID and the slot.
    local time, identity, metadata, who = string.match(record.failure, '^(%d+) %d+ (%S+ %d+ %S+) ([^|]*)(.*)$')
    local items = string.gsub(metadata, ' [regh]%d+', '') .. ' g' .. request.number
    record.failure = table.concat({time, number, identity, items .. who}, ' ')
  end
end

local failed = previous_attempt(records)
-- A hand-over has allowed another attempt already.
if records.success or not is_requested(failed) or failed.is_handed_over then
  return records_reply(name, records, now)
end
for _, record in ipairs({records.attempts, records.job}) do
  -- The attempt has crashed. The caller has seen that its owner no longer holds the lock.
  if is_requested(parse_attempt(record.running)) then
    fail_running(record, record.running)
  end
end
count_failure(records.job, failed.slot, now)
grant(records.attempts, '0')
write_job_fields(attempts_key, records.attempts)
if next(records.job) then
  grant(records.job, request.number)
  write_job_fields(job_key, records.job)
end
return records_reply(name, records, now)

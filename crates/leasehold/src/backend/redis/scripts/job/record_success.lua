-- Closes a slot for the holder of the lock, and replaces the last success. The first record of a slot stays, unless the
-- holder has forced another attempt. lib/job.lua describes the keys and replies.
--
-- Named arguments
--   owner, who, slot, force, nested, slot_from, slot_keep, job_from, job_keep
--   keep_last  the least lifetime of the last success (ms)
--   tag        a number to store with the success, if any
-- First write
--   PEXPIRE, which a full server accepts. Work that has succeeded must not run again for lack of memory.
local name, last_key, job_key, slot_key, attempts_key = unpack(KEYS)

--@include read_named_args server_time require_writable worker_metadata not_holder_reply format_int format_success
--@include read_records records_reply lifetime write_job parse_attempt keeps_failure count_failure note_loop
local request = read_named_args()
local owner, slot = request.owner, request.slot
local now, stamp = server_time()
require_writable(name)
local metadata = worker_metadata(name, owner, now)
local records, foreign = read_records(KEYS, now)
if foreign then
  return foreign
end
local running = parse_attempt(records.attempts.running)
local number = running and running.owner == owner and running.number
if records.success and not number then
  -- A repeated request also writes, because WAIT covers only the writes of its own connection.
  redis.call('SET', slot_key, records.success, 'KEEPTTL')
  return records_reply(name, records, now)
elseif not metadata then
  return not_holder_reply(name, now)
end

local value = format_success(slot, stamp, owner, metadata, number or 1, request.tag, request.who)
local ttl = lifetime(request.slot_from, request.slot_keep, now)
if request.force then
  -- An occurrence that is rerun by its name must stay closed until the next one.
  ttl = math.max(ttl, redis.call('PTTL', slot_key), redis.call('PTTL', attempts_key))
end
redis.call('SET', slot_key, value, 'PX', format_int(ttl))
redis.call('DEL', attempts_key)
records.success, records.attempts = value, {}
if request.nested then
  return records_reply(name, records, now)
end

redis.call('SET', last_key, value, 'PX', format_int(math.max(ttl, tonumber(request.keep_last))))
records.last_success = value
local job = records.job
count_failure(job, slot, now)
note_loop(job, running, now)
job.running = nil
job.success = value
if not keeps_failure(job, slot, now) then
  job.failing = nil
end
write_job(job_key, job, lifetime(request.job_from, request.job_keep, now), now)
return records_reply(name, records, now)

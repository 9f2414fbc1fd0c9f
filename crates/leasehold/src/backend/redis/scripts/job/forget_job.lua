-- Deletes the record of a job and its last success, and replies with what they were. lib/job.lua describes the keys and
-- replies.
--
-- First write
--   DEL, which a full server accepts.
local name, last_key, job_key = KEYS[1], KEYS[2], KEYS[3]

--@include server_time read_records records_reply
local now = server_time()
local records, foreign = read_records(KEYS, now)
if foreign then
  return foreign
end
redis.call('DEL', last_key, job_key)
return records_reply(name, records, now)

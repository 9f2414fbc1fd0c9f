-- Reads the records of a job and of one of its slots. lib/job.lua describes the keys and replies.
--
-- First write
--   None.
local name = KEYS[1]

--@include server_time read_records records_reply
local now = server_time()
local records, foreign = read_records(KEYS, now)
return foreign or records_reply(name, records, now)

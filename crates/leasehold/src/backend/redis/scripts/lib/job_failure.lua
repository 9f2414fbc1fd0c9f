-- Updates the failure in a job's record. After an occurrence or a period has failed, only the same slot or a later one
-- that is due can clear or replace the failure. Otherwise a manual run of another slot would hide it.
-- `Attempts::keeps_failure` has the same rule.

-- Returns the first and the last microsecond of a period, or of a slot whose name is a time. Returns nil for other
-- names.
local function slot_span(slot)
  local start, length = string.match(slot, '^period=(%d+)%+(%d+)$')
  if start then
    return start * 1000, (start + length) * 1000 - 1
  end
  local year, month, day, hour, minute, second =
    string.match(slot, '^slot=(%d%d%d%d)%-(%d%d)%-(%d%d)T(%d%d)%%3A(%d%d)%%3A(%d%d%.?%d*)Z$')
  if not year then
    return nil, nil
  end
  -- Count years from March, so that a leap day is the last day of its year.
  year, month = year + math.floor((month - 3) / 12), (month - 3) % 12
  local leap_days = math.floor(year / 4) - math.floor(year / 100) + math.floor(year / 400)
  -- Five months from March have 153 days, and 1970-01-01 is day 719469 of this count.
  local days_since_1970 = year * 365 + leap_days + math.floor((month * 153 + 2) / 5) + day - 719469
  local time = (((days_since_1970 * 24 + hour) * 60 + minute) * 60 + second) * 1000000
  return time, time
end

-- Returns the span of `slot` if the slot is due at `time`. A start may be 30 s early.
local function due_span(slot, time)
  local first, last = slot_span(slot)
  if not first or first > time + 30000000 then
    return nil, nil
  end
  return first, last
end

-- Returns whether a result for `slot` at `time` leaves the failure in `record` as it is.
local function keeps_failure(record, slot, time)
  local failure = record.failing and parse_attempt(record.failure)
  -- The failure has the later time if the clock was set back.
  local failed = failure and due_span(failure.slot, math.min(failure.time, time))
  local _, last = due_span(slot, time)
  return failed and (not last or last < failed)
end

-- Ends the running attempt in `record` as a failure without a description. `attempt` is the value to store.
local function fail_running(record, attempt)
  local own = parse_attempt(attempt)
  if not keeps_failure(record, own.slot, own.time) then
    record.failure, record.error, record.exit, record.failing = attempt, nil, nil, '1'
  end
  record.running = nil
end

local function count_lost(job, count)
  job.lost = format_int((job.lost or 0) + count)
end

-- Counts the job's failure as a lost run if it had no attempt left, or if the job moves on to `slot`.
-- job_records/rules/lost_runs.rs states the rule.
local function count_failure(job, slot, now)
  local failure = job.failing and parse_attempt(job.failure)
  if not failure then
    return
  end
  local time = slot_span(failure.slot)
  local has_moved_on = time and failure.slot ~= slot and not keeps_failure(job, slot, now)
  local first_missed, last_missed = string.match(job.missed or '', '^(%d+) (%d+) ')
  local was_missed = time and first_missed and tonumber(first_missed) <= time and time <= tonumber(last_missed)
  local is_counted = was_missed or job.counted == failure.slot
  if (failure.is_last or has_moved_on) and not is_counted then
    job.counted = failure.slot
    count_lost(job, 1)
  end
end

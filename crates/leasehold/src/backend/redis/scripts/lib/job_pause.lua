-- What a pause skips. job_records/rules/pause.rs states the rule.

-- Returns the start and the end of the job's latest pause, or zeros if it has had none.
local function pause_span(job)
  local since, ends = string.match(job.pause or '', '^(%d+) (%d+) ')
  return tonumber(since or 0), ends == '0' and math.huge or tonumber(ends or 0)
end

-- Returns whether the job's pause skips a slot at `now`. `occurrence` is the slot's time, or nil if it has no schedule.
local function is_skipped_by_pause(job, occurrence, now)
  local since, ends = pause_span(job)
  if now < ends then
    return true
  elseif not occurrence or occurrence >= ends then
    return false
  end
  local _, _, latest_start = parse_next_run(job.next_run, now)
  local is_within = since <= occurrence
  local has_not_started = latest_start and latest_start < occurrence
  return is_within or has_not_started
end

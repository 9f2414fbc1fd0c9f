-- What a pause skips. job_records/rules/pause.rs states the rule.

-- Returns the start, the end and the reason of the job's latest pause. The times are zero if it has had none.
local function pause_span(job)
  local since, ends, reason = string.match(job.pause or '', '^(%d+) (%d+) (.*)$')
  return tonumber(since or 0), ends == '0' and math.huge or tonumber(ends or 0), reason
end

local function format_pause(since, ends, reason)
  return format_int(since) .. ' ' .. (ends == math.huge and '0' or format_int(ends)) .. ' ' .. reason
end

-- Pauses the job, or combines the request with the current pause. job/pause_job.lua describes `request`.
local function add_pause(job, request, now)
  local requested_end = request.duration and now + request.duration * 1000 or math.huge
  local since, ends, reason = pause_span(job)
  if ends <= now then
    if request.is_overdue then
      count_lost(job, 1)
    end
    job.pause = format_pause(now, requested_end, request.reason)
    return
  end
  if reason == '' or (requested_end > ends and request.reason ~= '') then
    reason = request.reason
  end
  -- The pause starts in the future if the clock was set back.
  job.pause = format_pause(math.min(since, now), math.max(ends, requested_end), reason)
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

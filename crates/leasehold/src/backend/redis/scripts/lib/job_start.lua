-- When an attempt may start. job_records/rules/start.rs states the rule, and job/start_attempt.lua describes `request`.

local function previous_attempt(records)
  return parse_attempt(records.attempts.running) or parse_attempt(records.attempts.failure)
end

-- Returns whether the lock's holder may start an attempt in an open slot.
local function may_start(request, records, now)
  if request.force then
    return true
  end
  local occurrence = request.occurrence and tonumber(request.occurrence)
  if is_skipped_by_pause(records.job, occurrence, now) or now >= tonumber(request.deadline) then
    return false
  end
  local previous = previous_attempt(records)
  if not previous or previous.number == 0 or previous.is_granted then
    return true
  end
  local has_attempts_left = previous.number < tonumber(request.max_attempts)
  local delay = request.delay
  if request.default_delay then
    local has_result = not records.attempts.running and records.attempts.error
    delay = has_result and math.min(delay, previous.delay or delay) or 0
  end
  local has_waited = math.max(0, now - previous.time) >= delay * 1000
  return not previous.is_stopped and has_attempts_left and has_waited
end

-- Makes a new attempt the running one in its records. `metadata` is that of the caller's hold.
local function begin_attempt(request, records, metadata, stamp)
  local previous = previous_attempt(records)
  local count = previous and previous.count or records.success and parse_success(records.success) or 0
  -- A forced attempt is retried only if it takes the place of a retry that was due anyway.
  local is_regular = not request.force or previous and not previous.is_last
  local may_retry = is_regular and count + 1 < tonumber(request.max_attempts)
  local items = metadata .. (may_retry and ' r' .. request.delay or ' e1') .. (request.loop_time and ' p1' or '')
  local parts = {stamp, format_int(count + 1), request.owner, request.id, request.slot, items .. '|' .. request.who}
  for _, record in ipairs(records_of_attempt(request, records)) do
    local abandoned = parse_attempt(record.running)
    if abandoned and abandoned.owner ~= request.owner then
      fail_running(record, record.running)
    end
    record.running = table.concat(parts, ' ')
  end
end

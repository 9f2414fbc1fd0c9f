-- Whose schedule a job's record keeps. job_records/rules/schedule.rs states the rule, and lib/job.lua describes the
-- fields.

-- Returns the fingerprint in a next_run field, when the job is due, and the start of its latest slot. Returns nil if
-- there is none, or if that slot is more than 30 s away, because the clock was set back or a caller chose a future slot.
--   <fingerprint> <start> <due> <overdue> <zone> <schedule>
local function parse_next_run(next_run, now)
  local fingerprint, start, due = string.match(next_run or '', '^(%S+) (%d+) (%d+) ')
  if not fingerprint or tonumber(start) > now + 30000000 then
    return nil, nil, nil
  end
  return fingerprint, tonumber(due), tonumber(start)
end

-- Replaces the job's next run. `NextRun::is_void` explains why that can count as a lost run.
-- `next_run` has the two lines of codec::slot::format_next_run.
local function set_next_run(job, next_run, now)
  local start, due = string.match(job.next_run or '', '^%S+ (%d+) (%d+) ')
  if start and start - now > math.max(due - start, 30000000) then
    count_lost(job, 1)
  end
  local value, offsets = string.match(next_run, '^(.*)\n(.*)$')
  job.next_run, job.offsets = value, offsets ~= '' and offsets or nil
end

-- Records that a caller uses the schedule in `next_run`, and keeps the four latest uses that have not ended.
-- `loop_time` is how long a loop counts as alive (ms), or nil for any other caller.
-- codec::slot::parse_use reads each line:
--   <fingerprint> <loop or call> <first use> <last use> <end> <zone> <schedule>
local function note_use(job, next_run, loop_time, now)
  local fingerprint, overdue, text = string.match(next_run, '^(%S+) %d+ %d+ (%d+) ([^\n]*)')
  local ten_minutes = 600000000
  local own = fingerprint .. (loop_time and ' loop' or ' call')
  local own_end = loop_time and now + loop_time * 1000 or math.max(now, overdue) + ten_minutes
  local since = format_int(now)
  local lines = {}
  for line, user, first, last, ends in string.gmatch(job.uses or '', '((%S+ %a+) (%d+) (%d+) (%d+) [^\n]*)') do
    local is_current = tonumber(last) <= now and now < tonumber(ends)
    if is_current and user == own then
      since = first
    elseif is_current and #lines < 3 then
      table.insert(lines, line)
    end
  end
  table.insert(lines, 1, table.concat({own, since, format_int(now), format_int(own_end), text}, ' '))
  job.uses = table.concat(lines, '\n')
end

-- Counts the loop that has started `attempt` as alive again. It sends nothing during its run.
local function note_loop(job, attempt, now)
  if attempt and attempt.by_loop and job.next_run then
    note_use(job, job.next_run, '120000', now)
  end
end

-- Moves the job's next run past the slot that is starting, and counts the slots that were missed.
local function advance_schedule(job, next_run, missed, now)
  local fingerprint, due, start = parse_next_run(next_run, now)
  local _, known_due, known_start = parse_next_run(job.next_run, now)
  if start <= known_start then
    return
  end
  set_next_run(job, next_run, now)
  local first, last, count = string.match(missed or '', '^(%d+) (%d+) (%d+)$')
  local _, pause_end = pause_span(job)
  if first and tonumber(first) >= known_due then
    job.missed = missed
    count_lost(job, count)
  elseif first and tonumber(last) >= known_due then
    -- The client found these before it waited for the lock, and some of them have started since.
    count_lost(job, 1)
  elseif string.find(fingerprint, '^period=') and start > math.max(known_due, pause_end) then
    count_lost(job, math.floor((start - math.max(known_due, pause_end)) / (due - start)))
  end
end

-- Updates the schedule when an attempt starts. job/start_attempt.lua describes `request`.
local function start_on_schedule(job, request, now)
  local fingerprint = parse_next_run(request.next_run, now)
  if not fingerprint then
    return
  end
  if not request.force then
    note_use(job, request.next_run, request.loop_time, now)
  end
  local known_fingerprint = parse_next_run(job.next_run, now)
  if not known_fingerprint then
    set_next_run(job, request.next_run, now)
  elseif fingerprint == known_fingerprint then
    advance_schedule(job, request.next_run, request.missed, now)
  else
    local has_loop = string.find(job.uses or '', known_fingerprint .. ' loop', 1, true)
    if not request.force and (request.loop_time or not has_loop) then
      set_next_run(job, request.next_run, now)
    end
  end
end

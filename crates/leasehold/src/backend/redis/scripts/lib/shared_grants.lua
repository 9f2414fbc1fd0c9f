-- Reports shared grants to their clients: in the reply, in a message, or in these fields of the waiters hash:
--   m:<client>  the mailbox of a polling client, with ' <owner> <token> <end, us>' for each grant
--   o:<owner>   until when (us) the owner is known to have passed a barrier
-- Replies and messages list grants as '<owner> <token> <ttl, ms>', separated by spaces. Latch and barrier waiters get
-- no hold, and their token is 0. codec::message::grants decodes such a list.

local function format_grant(owner, token, time)
  return owner .. ' ' .. format_int(token or 0) .. ' ' .. format_int(time)
end

-- Lists the grants that a hand-over made to `client`, except to the owner `except`.
local function list_new_grants(outcome, client, except)
  local grants = {}
  for _, waiter in ipairs(outcome.served) do
    if waiter.client == client and waiter.owner ~= except then
      grants[#grants + 1] = format_grant(waiter.owner, waiter.token, waiter.ttl)
    end
  end
  return table.concat(grants, ' ')
end

-- Lists the calling client's grants, except to the owner `except`. If `holds` (from holds_if_few) is not empty, the
-- list includes earlier unclaimed grants, in case their message or reply was lost.
local function list_caller_grants(ctx, outcome, holds, except)
  if #holds == 0 then
    return list_new_grants(outcome, ctx.client, except)
  end
  local grants = {}
  for _, hold in ipairs(holds) do
    if hold.state == 'g' and hold.owner ~= except and belongs_to(hold.owner, ctx.client) then
      grants[#grants + 1] = format_grant(hold.owner, hold.token, ms_until(hold.expires, ctx.now))
    end
  end
  return table.concat(grants, ' ')
end

-- Adds the grants of polling clients to their mailboxes, where a grant without a hold is kept for a minute. At a
-- barrier, marks every other served waiter as having passed. Without that mark, a waiter that rechecks before its
-- message arrives would join the next party.
local function store_grants(ctx, outcome)
  local mailboxes, marks = {}, {}
  for _, waiter in ipairs(outcome.served) do
    if waiter.client ~= ctx.client and not outcome.channels[waiter.client] then
      local expires = ctx.now + (waiter.token and waiter.ttl or 60000) * 1000
      mailboxes[waiter.client] = (mailboxes[waiter.client] or '') .. ' '
        .. format_grant(waiter.owner, waiter.token, expires)
    elseif ctx.kind == 'b' then
      marks[#marks + 1] = 'o:' .. waiter.owner
      marks[#marks + 1] = format_int(ctx.now + 60000000)
    end
  end
  if #marks > 0 then
    redis.call('HSET', ctx.waiters, unpack(marks))
    extend_expiry(ctx.waiters, 120000)
  end
  for client, grants in pairs(mailboxes) do
    local earlier = redis.call('HGET', ctx.waiters, 'm:' .. client) or ''
    redis.call('HSET', ctx.waiters, 'm:' .. client, earlier .. grants)
    extend_expiry(ctx.waiters, 120000)
  end
end

-- Reads the calling client's `mailbox` and removes the grants that were claimed or have expired. The others stay in
-- case the reply is lost, those without a hold for three recheck intervals, which keeps the mailbox short. A barrier
-- party gets a mark for the rest of its minute. `has_record` is false if the name is used by another kind. Returns the
-- grants to the client's other owners, and whether the calling owner has passed its latch or barrier.
local function read_mailbox(ctx, request, mailbox, has_record)
  local grants, kept, marks, passed = {}, {}, {}, false
  for owner, token_str, expires_str in string.gmatch(mailbox, '(%S+) (%d+) (%d+)') do
    local expires = tonumber(expires_str)
    local valid = expires > ctx.now
    if token_str == '0' then
      local shortened = ctx.now + request.check_max * 3000
      if ctx.kind == 'b' and shortened < expires then
        marks[#marks + 1] = 'o:' .. owner
        marks[#marks + 1] = expires_str
      end
      expires = math.min(expires, shortened)
    elseif valid then
      local hold = has_record and parse_hold(redis.call('HGET', ctx.name, owner))
      valid = hold and hold.state == 'g' and hold.token == token_str
    end
    if valid then
      kept[#kept + 1] = ' ' .. format_grant(owner, token_str, expires)
      if owner ~= request.owner then
        grants[#grants + 1] = format_grant(owner, token_str, ms_until(expires, ctx.now))
      elseif token_str == '0' then
        passed = true
      end
    end
  end
  -- Lets a full server accept the HSET.
  require_writable(ctx.name)
  -- The chunks have an even size, so they keep each field with its value.
  call_in_chunks('HSET', ctx.waiters, marks)
  if #kept > 0 then
    redis.call('HSET', ctx.waiters, 'm:' .. ctx.client, table.concat(kept))
  else
    redis.call('HDEL', ctx.waiters, 'm:' .. ctx.client)
  end
  return table.concat(grants, ' '), passed
end

-- Sends one message to each subscribed client that was served. Returns a channel that was denied, or nil.
local function publish_grants(ctx, outcome)
  if not outcome.failed and #outcome.served == 0 then
    return nil
  end
  --@include publish counter_failure_message format_message
  if outcome.failed then
    publish(outcome.channels[outcome.failed.client], counter_failure_message(ctx, outcome.failed.owner))
  end
  local notified, denied = {}, nil
  for _, waiter in ipairs(outcome.served) do
    local channel = outcome.channels[waiter.client]
    if channel and not notified[waiter.client] then
      notified[waiter.client] = true
      local token_str, ttl = format_int(waiter.token or 0), format_int(waiter.ttl)
      local message = format_message(ctx, 'g' .. ctx.kind, waiter.owner, token_str, ttl)
      denied = publish(channel, message .. ' ' .. list_new_grants(outcome, waiter.client, waiter.owner)) or denied
    end
  end
  return denied
end

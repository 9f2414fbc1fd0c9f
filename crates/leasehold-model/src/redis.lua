-- Defines the table `redis` that scripts use. Returns a function that runs a script, given the function for its
-- commands.
local sha1hex = ...
local dispatch

local redis = {REDIS_VERSION_NUM = 0x0007000f, sha1hex = sha1hex}

function redis.pcall(...)
  return dispatch(...)
end

function redis.call(...)
  local reply = dispatch(...)
  if type(reply) == 'table' and reply.err then
    error(reply)
  end
  return reply
end

function redis.error_reply(text)
  text = string.gsub(text, '^%-', '')
  return {err = string.find(text, ' ') and text or 'ERR ' .. text}
end

-- The model has no users. Like Redis 7.0, it has no expiry for hash fields.
function redis.acl_check_cmd(command)
  if command == 'HPTTL' then
    error({err = 'ERR Invalid command passed to redis.acl_check_cmd()'})
  end
  return true
end

-- In a script, `pcall` returns the text of an error reply instead of its table.
local raw_pcall = pcall
local function unwrap(has_returned, ...)
  local value = ...
  if not has_returned and type(value) == 'table' and type(value.err) == 'string' then
    return false, value.err
  end
  return has_returned, ...
end

function pcall(...)
  return unwrap(raw_pcall(...))
end

rawset(_G, 'redis', redis)
setmetatable(_G, {
  __index = function(_, name)
    error("Script attempted to access nonexistent global variable '" .. name .. "'", 2)
  end,
  __newindex = function()
    error('Attempt to modify a readonly table', 2)
  end,
})

return function(script, keys, arguments, run_command)
  rawset(_G, 'KEYS', keys)
  rawset(_G, 'ARGV', arguments)
  dispatch = run_command
  return raw_pcall(script)
end

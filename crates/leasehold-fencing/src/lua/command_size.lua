
-- Returns an error reply if a command of `words` words, including its name, does not fit on Lua's stack.
local function refuse_if_too_long(words)
  -- Lua 5.1 has 8,000 slots, and `unpack` uses two. Redis before 6.2.7 crashes if the reply does not fit beside the
  -- command. A script can read the server's version only since 7.0, so every Redis 6 gets a margin.
  local limit = redis.REDIS_VERSION_NUM and 7998 or 7950
  -- Dragonfly and Garnet have a later Lua, whose stack is far larger.
  if words > limit and _VERSION == 'Lua 5.1' then
    return redis.error_reply('BADARGS the command has ' .. words .. ' words, but the limit on this server is ' .. limit
      .. '; nothing has run, so split it into several commands')
  end
end

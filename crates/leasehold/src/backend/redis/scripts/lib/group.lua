-- Runs a group of requests that one client has for one name. A request that takes the general path is a leader. Its
-- reply also describes the holder for its followers, which are added or removed with one command for each key.
--
-- The group scripts have these arguments:
--   ARGV[1]  the client
--   ARGV[2]  for each request, the number of its owner and the index of its terms (from 0), separated by spaces
--   others   the terms, each of the same length. They are the arguments of the single script, without the owner.

-- Returns the owner and the terms of each request. Terms are indexed like the ARGV of the single script.
local function parse_group(args, terms_length)
  local owners, terms, distinct = {}, {}, {}
  for number, index in string.gmatch(args[2], '(%d+) (%d+)') do
    if not distinct[index] then
      local offset = 2 + index * terms_length
      distinct[index] = {'', unpack(args, offset + 1, offset + terms_length)}
    end
    owners[#owners + 1] = args[1] .. ':' .. number
    terms[#owners] = distinct[index]
  end
  return owners, terms
end

-- Returns the result of `run` for the arguments of one request. An error becomes {'err', message}, because an error
-- inside a list would fail the whole call.
local function run_leader(run, owner, terms)
  terms[1] = owner
  local reply, blocks_others = run(terms)
  if reply.err then
    return {'err', reply.err}, false
  end
  return reply, blocks_others
end

-- Returns the field of each of `owners` in the record. A key of another type has none.
local function read_hold_fields(ctx, owners)
  local fields = redis.pcall('HMGET', ctx.name, unpack(owners))
  return fields.err and {} or fields
end

-- Runs many acquisitions and plain releases of semaphores and read-write locks in one call. It serves the names that
-- have no queue.
--
-- Rust  codec::request::Encoder::shared_batch, codec::reply::batch
-- KEYS  name, fence, queue, waiters and size of each acquisition and then of each release; in a cluster, a key that
--       never exists
-- ARGV  the first four of lock/batch.lua, then kind, share, capacity, lease (ms) and who of each acquisition
-- Reply
--   As in lock/batch.lua, with a third letter. The tokens follow the letters, each after a space.
--     t  acquired with the next of those tokens
-- First write
--   As in lock/batch.lua, unless the script first purges expired holds.
local fence_ttl, acquisitions, client, owner_numbers = ARGV[1], tonumber(ARGV[2]), ARGV[3], ARGV[4]
local owner_prefix = client .. ':'
local KEYS_PER_OPERATION = 5
local ARGS_BEFORE_OPTIONS, OPTION_COUNT = 4, 5

--@include server_time add_further_hold acquire_if_room release_if_no_queue
local now, stamp = server_time()
-- The empty item in `tokens` puts a space before the first token.
local letters, tokens, records, skipped = {}, {''}, {s = {}, r = {}}, {}
-- One table serves all requests, which saves an allocation for each.
local request = {fence_ttl = fence_ttl}
for owner_number in string.gmatch(owner_numbers, '%d+') do
  local owner, offset = owner_prefix .. owner_number, KEYS_PER_OPERATION * #letters
  local letter
  if #letters < acquisitions then
    local options = ARGS_BEFORE_OPTIONS + OPTION_COUNT * #letters
    request.owner = owner
    request.kind, request.share, request.capacity, request.lease, request.who =
      unpack(ARGV, options + 1, options + OPTION_COUNT)
    local name = KEYS[offset + 1]
    local token_str = not skipped[name] and acquire_if_room(KEYS, offset, request, records, now, stamp)
    letter = not token_str and 'n' or token_str == stamp and 'y' or 't'
    if not token_str then
      -- A later, smaller share must not overtake this one.
      skipped[name] = true
    elseif letter == 't' then
      tokens[#tokens + 1] = token_str
    end
  else
    letter = release_if_no_queue(KEYS, offset, owner, now) and 'y' or 'n'
  end
  letters[#letters + 1] = letter
end
return stamp .. table.concat(letters) .. table.concat(tokens, ' ')

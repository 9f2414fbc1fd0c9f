-- Acquires an exclusive lock, joins its queue, or rechecks a wait. It never extends an existing hold.
--
-- Rust  codec::request::Encoder::acquire, codec::reply::acquire
-- KEYS  name, fence, queue, waiters
-- ARGV  owner, lease (ms), fence_ttl (ms), who ('' if anonymous), options
--       Only the slow path needs the options, so they share one argument, separated by spaces:
--         claim time (ms), try | wait, ticket (0: none), check_max (longest recheck interval, ms),
--         max_waiters (0: no limit), client, c (subscribed) | p (polling), channel
--       A caller that only waits until the lock is free adds the argument `free`. See lib/until_free.lua.
-- Replies, which may grow at the end
--   metadata, as a string                 acquired on the first fast path, for the full lease
--   held now token remaining unclaimed    unclaimed is 1 for a grant that still needs a claim
--   queued now remaining HOLDER ticket rank missing subscribers
--                                         missing is 1 if the owner had a ticket but was not in the queue;
--                                         subscribers counts those of the client's channel, or is -1
--   busy now remaining HOLDER
--   full now remaining HOLDER             not queued, because of max_waiters
--   free now ticket                       the caller may pass, and so may such waiters up to this ticket
--   void now                              the owner has a tombstone
--   kind now letter                       another kind uses the name
--   HOLDER is the four results of describe_holder. If remaining is -2, the lock is free but was not handed over, and
--   the client should recheck. During a yield to Redisson there is no holder, and remaining is the rest of the yield.
-- First write
--   INCR for a free lock and ZADD for a new waiter, which a full server rejects. Otherwise PEXPIRE, which it accepts.
--   The HDEL of an abandoned shared record comes before these.
local name, fence, queue, waiters = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local owner, lease, fence_ttl, who = ARGV[1], ARGV[2], ARGV[3], ARGV[4] ~= '' and ARGV[4]
local until_free = ARGV[6] ~= nil

--@include server_time try_clock_token format_metadata write_holder
local now, stamp = server_time()

-- First fast path: there is no holder and no waiter.
local existing_keys = fence_ttl ~= '0' and redis.call('EXISTS', name, queue, waiters)
local uncontended = existing_keys == 0
if existing_keys == 1 and redis.pcall('TYPE', waiters).ok == 'hash' then
  -- The waiters hash outlives the last waiter by a minute. Only a tombstone or an unclaimed grant in it matters here.
  uncontended = redis.call('HEXISTS', waiters, 'v:' .. owner) == 0 and redis.call('HEXISTS', waiters, 'g') == 0
end
if uncontended and not until_free and try_clock_token(fence, fence_ttl, now, stamp) then
  local metadata = format_metadata(stamp, stamp, lease)
  write_holder(name, owner, metadata, who, lease)
  return metadata
end

--@include acquire_lock
return acquire_lock(KEYS, ARGV, now, stamp, existing_keys == 1)

//! Lua for applications that use another Redis client than fred, or issue fencing tokens in their own scripts.
//!
//! [`CLAIM`] and [`CALL`] are complete scripts. [`ISSUE`] and [`RAISE`] are fragments: insert one into your script
//! unchanged. It reads its inputs from local variables and declares its results as local variables.

/// A script that raises a mark to a token, and then runs one command if it is given one. Call it before the first read.
///
/// With [`CALL`], it fences data in Redis from any client. The marks have the format of `RedisFence`, but never expire. New ones
/// are strings.
///
/// The scripts reject no token for its age. If a `RedisFence` uses the same marks, give it `keep_marks(Duration::MAX)`.
/// Otherwise it lets them expire, and this script then accepts a stale token.
///
/// **Do not delete or overwrite the mark,** even when you delete the data: a stale holder could then claim again. The
/// scripts do not warn about a command that does. The section *Maintenance* of `RedisFence` applies to them too.
///
/// | Input | Meaning |
/// |---|---|
/// | First key | The mark. In a cluster, it needs the same hash tag as the command's keys. |
/// | Further keys | The command's keys |
/// | First argument | The [`Token`](crate::Token) as a string |
/// | Further arguments | The command, with its keys and arguments |
///
/// It returns the command's reply. If that has an integer of 2^53 or more in magnitude, which Lua would round, it fails
/// with `INEXACT`, although **the command has run.** After an error with one of these codes, nothing has run:
///
/// | Code | Meaning |
/// |---|---|
/// | `STALE` | A newer holder has claimed the resource. Stop the work. |
/// | `DUPLICATE` | Another holder has the same sequence, so the lock server has lost state. Stop the work. |
/// | `NOCLAIM` | Only from [`CALL`]: there was no claim, or the server has lost the mark. Claim and read again. |
/// | `WRONGRESOURCE` | The mark belongs to the tokens of another lock. |
/// | `BADMARK` | The first key holds a string, or a hash field `leasehold:mark`, that is not a mark. |
/// | `BADARGS` | The mark's key is missing, the token is malformed, or the command has more than 7,998 words (7,950 on Redis 6). |
///
/// # Examples
///
/// With redis-rs and its feature `script`:
///
/// ```no_run
/// use leasehold_fencing::{Token, lua};
/// use redis::Script;
/// use redis::aio::MultiplexedConnection;
///
/// async fn record_bid(redis: &mut MultiplexedConnection, token: &Token, bid: i64) -> redis::RedisResult<()> {
///     let (keys, token) = (["mark:{42}", "highest-bid:{42}"], token.to_string());
///     let stored: Option<i64> =
///         Script::new(lua::CLAIM).key(&keys).arg(&token).arg("GET").arg(keys[1]).invoke_async(redis).await?;
///     let highest = stored.map_or(bid, |stored| stored.max(bid));
///     // If a newer holder has claimed since, this fails, and `code()` of the error is `Some("STALE")`.
///     Script::new(lua::CALL).key(&keys).arg(&token).arg("SET").arg(keys[1]).arg(highest).invoke_async(redis).await
/// }
/// ```
pub const CLAIM: &str = concat!(
    "local may_claim = true\n",
    include_str!("mark.lua"),
    include_str!("command_size.lua"),
    include_str!("fenced_command.lua")
);

/// A script that runs one command if the mark is still the token's. See [`CLAIM`] for its inputs and errors.
///
/// A client that resends a request after a lost reply can run the command twice, so prefer commands such as `SET`.
/// Unlike `RedisFence`, it does not notice a lost mark once another task has claimed again with the same token.
pub const CALL: &str = concat!(
    "local may_claim = false\n",
    include_str!("mark.lua"),
    include_str!("command_size.lua"),
    include_str!("fenced_command.lua")
);

/// Issues a token by incrementing the counter and raising it to the server's clock.
///
/// | Local | Direction | Meaning |
/// |---|---|---|
/// | `fence` | input | The counter's key |
/// | `now` | input | The server's `TIME` in microseconds, as a number |
/// | `fence_ttl` | input | Milliseconds as a string, `'-1'` for no expiry, or `'0'` for plain numbering (1, 2, 3, ...) |
/// | `token` | output | The new sequence number, or `nil` on failure |
/// | `fault` | output | The error reply on failure |
///
/// The counter expires `fence_ttl` after the server's clock reaches the token. A counter that is not an integer
/// from 0 to 2^53 - 3 is a failure, and keeps its value and its expiry.
///
/// # Examples
///
/// ```
/// use leasehold_fencing::lua::ISSUE;
///
/// let script = format!(
///     "local fence, fence_ttl = KEYS[1], '60000'
///      local time = redis.call('TIME')
///      local now = time[1] * 1000000 + time[2]
///      {ISSUE}
///      return fault or token"
/// );
/// ```
pub const ISSUE: &str = include_str!("issue.lua");

/// Raises the counter to a sequence number that a store has seen.
///
/// Reads the same locals as [`ISSUE`], and `least`, the sequence number as a string. Declares `count`, the
/// counter's new value. On failure, `count` is `nil` and `fault` is the error reply.
///
/// # Examples
///
/// ```
/// use leasehold_fencing::lua::RAISE;
///
/// let script = format!(
///     "local fence, fence_ttl, least = KEYS[1], '60000', ARGV[1]
///      local time = redis.call('TIME')
///      local now = time[1] * 1000000 + time[2]
///      {RAISE}
///      return fault or count"
/// );
/// ```
pub const RAISE: &str = include_str!("raise.lua");

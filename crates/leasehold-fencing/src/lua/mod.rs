//! Lua fragments for scripts that issue fencing tokens themselves.
//!
//! Insert a fragment into your script unchanged. It reads its inputs from local variables and declares its
//! results as local variables.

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

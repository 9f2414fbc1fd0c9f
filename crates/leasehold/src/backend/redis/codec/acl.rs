//! The least that an ACL user needs.

/// Commands, in one line of `ACL SETUSER`. The first row is what the connections send, the others
/// what the scripts run, which Redis checks as well.
///
/// `HELLO`, `AUTH` and `QUIT` need no rule. `CLIENT SETNAME`, `CLIENT ID`, `INFO` and `CLIENT TRACKING`
/// are done without where they are denied, but for `INFO` in a lock on many servers; `+pubsub|numsub` too, but then
/// waiters whose client is gone are served one claim time each, and whoever such a user hands over to claims first. `CLIENT KILL` is not in it, since it would reach everybody's connections;
/// a user that has it uses it on its own, to keep late copies of old requests out.
///
/// Without `INFO` or `CLIENT ID` the server is treated as a proxy, and calls do not mix hash tags.
///
/// The last row is optional too. The scripts use it to measure and delete a large foreign value without
/// blocking the server, and fall back to `GET`, `HGETALL` and `DEL`.
pub(crate) const COMMANDS: &str = "+evalsha +eval +ping +subscribe +client|setname +client|id +info +select \
     +client|tracking +client|caching \
     +time +exists +type +pttl +pexpire +del \
     +incr +set +get \
     +hset +hget +hmget +hgetall +hexists +hlen +hdel \
     +zadd +zrem +zrange +zrank +zscore +zcard \
     +publish +pubsub|numsub \
     +strlen +getrange +hstrlen +memory|usage +unlink";

/// The whole rule for locks under `prefix`: keys, side keys (in braces), push channels, commands.
pub(crate) fn rule(prefix: &str) -> String {
    format!("~{prefix}* ~{{{prefix}* &{prefix}push:* {COMMANDS}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_key_patterns_and_the_channels() {
        assert!(rule("app:").starts_with("~app:* ~{app:* &app:push:* +evalsha "));
        assert!(!COMMANDS.contains("  "));
    }
}

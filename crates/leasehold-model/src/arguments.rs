//! Parses and checks the arguments of a command.

use leasehold_testkit::Reply;

use crate::Bytes;

/// A reply, or the text of an error reply.
pub(crate) type Outcome<T = Reply> = Result<T, String>;

const NOT_AN_INTEGER: &str = "ERR value is not an integer or out of range";
pub(crate) const SYNTAX: &str = "ERR syntax error";

/// Rejects a wrong number of arguments, which Redis does before any other check.
pub(crate) fn check_arity(name: &str, arguments: &[Bytes]) -> Outcome<()> {
    let allowed = match name {
        "GET" | "STRLEN" | "INCR" | "TYPE" | "PTTL" | "PERSIST" | "HGETALL" | "HLEN" | "LLEN" | "ZCARD" => {
            1..=1
        }
        "LINDEX" | "HGET" | "HEXISTS" | "HSTRLEN" | "ZRANK" | "ZSCORE" | "PUBLISH" | "SPUBLISH" => 2..=2,
        "GETRANGE" => 3..=3,
        "EXISTS" | "DEL" | "UNLINK" => 1..=usize::MAX,
        "SET" | "PEXPIRE" | "HMGET" | "HDEL" | "ZREM" => 2..=usize::MAX,
        "HSET" | "ZADD" | "ZRANGE" => 3..=usize::MAX,
        _ => return Ok(()),
    };
    if allowed.contains(&arguments.len()) { Ok(()) } else { Err(wrong_arguments(name)) }
}

/// Rejects invalid arguments, which Redis does before it looks at the type of the key.
pub(crate) fn check_arguments(name: &str, arguments: &[Bytes]) -> Outcome<()> {
    match (name, arguments) {
        ("HSET", _) if arguments.len().is_multiple_of(2) => Err(wrong_arguments(name)),
        ("ZADD", [_, score, _] | [_, _, score, _]) => float(score).map(drop),
        ("ZRANGE", [_, _, _, options @ ..]) if options.iter().any(|option| upper(option) != "WITHSCORES") => {
            Err(SYNTAX.into())
        }
        ("GETRANGE" | "ZRANGE", [_, start, end, ..]) => integer(start).and(integer(end)).map(drop),
        ("SET", [_, _, options @ ..]) => {
            let has = |word| options.iter().any(|option| upper(option) == word);
            let conflicts = has("NX") && has("XX") || has("KEEPTTL") && (has("PX") || has("PXAT"));
            if conflicts { Err(SYNTAX.into()) } else { Ok(()) }
        }
        _ => Ok(()),
    }
}

pub(crate) fn float(bytes: &[u8]) -> Outcome<f64> {
    let number = text(bytes).parse().ok().filter(|number: &f64| !number.is_nan());
    number.ok_or_else(|| "ERR value is not a valid float".into())
}

pub(crate) fn integer(bytes: &[u8]) -> Outcome<i64> {
    let number = text(bytes).parse().ok().filter(|number: &i64| number.to_string().as_bytes() == bytes);
    number.ok_or_else(|| NOT_AN_INTEGER.into())
}

pub(crate) fn text(bytes: &[u8]) -> std::borrow::Cow<'_, str> {
    String::from_utf8_lossy(bytes)
}

pub(crate) fn upper(bytes: &[u8]) -> String {
    text(bytes).to_ascii_uppercase()
}

pub(crate) fn wrong_arguments(name: &str) -> String {
    format!("ERR wrong number of arguments for '{}' command", name.to_lowercase())
}

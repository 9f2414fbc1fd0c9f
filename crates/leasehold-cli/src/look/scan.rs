//! Finding locks among all keys, in steps so small that nobody else on the server notices.

use std::borrow::Cow;
use std::collections::VecDeque;

use fred::interfaces::ClientLike as _;
use fred::types::{ClusterHash, CustomCommand, Value};

use super::row::is_owner;
use crate::connect::Server;
use crate::exit::Failure;

/// Keys that the server looks at in one step: few, since it serves nobody else meanwhile.
const STEP: &str = "500";

/// Fields of this library's hashes besides the owners': a lock's, and from `kind` on those of the other kinds.
const FACTS: [&str; 8] = ["owner", "f", "who", "resting", "kind", "used", "first", "born"];

/// A hash with more fields is not a lock, though it may be a semaphore or a read-write lock.
const MAX_LOCK_FIELDS: u64 = 16;

/// No field name is fetched from a hash that takes more memory than this many bytes.
const MAX_LOCK_BYTES: u64 = 64 * 1024;

/// One walk over all keys.
pub(crate) struct Scan {
    /// What is still to be walked over, the present one first.
    passes: VecDeque<Pass>,
    cursor: String,
}

struct Pass {
    pattern: String,
    /// Only keys of this type.
    kind: Option<&'static str>,
}

impl Scan {
    /// `pattern`: names as in file names; else all that looks like a lock.
    pub(crate) fn new(prefix: &str, pattern: Option<&str>) -> Self {
        let prefix = literal(prefix);
        let pass = |rest: &str, kind| Pass { pattern: format!("{prefix}{rest}"), kind };
        let passes = match pattern {
            Some(pattern) => VecDeque::from([pass(pattern, None)]),
            // A value by `SET NX` is a lock by its name alone.
            None => VecDeque::from([pass("*", Some("hash")), pass("*[lL][oO][cC][kK]*", Some("string"))]),
        };
        Self { passes, cursor: "0".to_owned() }
    }

    /// The next step: keys that may be locks, maybe none, maybe one that was named before. `None`: all
    /// were seen.
    pub(crate) async fn step(&mut self, server: &Server) -> Result<Option<Vec<String>>, Failure> {
        let Some(pass) = self.passes.front() else { return Ok(None) };
        let mut words = vec!["SCAN", &self.cursor, "MATCH", &pass.pattern, "COUNT", STEP];
        words.extend(pass.kind.into_iter().flat_map(|kind| ["TYPE", kind]));
        let reply = server.call(&words).await?;
        let is_hash = pass.kind == Some("hash");
        let [cursor, keys] = <[Value; 2]>::try_from(reply.into_array())
            .map_err(|_| Failure::system("SCAN", "the answer was not understood"))?;
        self.cursor = cursor.as_string().unwrap_or_else(|| "0".to_owned());
        if self.cursor == "0" {
            self.passes.pop_front();
        }
        // A name that is not text cannot be a lock of this library.
        let keys = keys.into_array().into_iter().filter_map(|key| key.as_str().map(Cow::into_owned));
        let keys = keys.collect::<Vec<_>>();
        Ok(Some(if is_hash { with_lock_fields(server, keys).await? } else { keys }))
    }
}

/// Returns the hashes that may be locks, without copying a large value.
///
/// One field name identifies a small hash, because a lock has no unknown fields. A large hash can only be a
/// shared kind, which always has the field `used`. A hash that the user may not measure counts as small.
async fn with_lock_fields(server: &Server, keys: Vec<String>) -> Result<Vec<String>, Failure> {
    let within = |limit| move |reply: &Value| reply.as_u64().is_none_or(|size| size <= limit);
    let (short, mut large) = partition(server, keys, &["HLEN"], &[], within(MAX_LOCK_FIELDS)).await?;
    let (small, bulky) =
        partition(server, short, &["MEMORY", "USAGE"], &["SAMPLES", "0"], within(MAX_LOCK_BYTES)).await?;
    large.extend(bulky);

    let is_lock_field =
        |reply: &Value| reply.as_str().is_some_and(|field| is_owner(&field) || FACTS.contains(&&*field));
    let (mut locks, _) = partition(server, small, &["HRANDFIELD"], &[], is_lock_field).await?;
    let (shared, _) =
        partition(server, large, &["HEXISTS"], &["used"], |reply| reply.as_u64() == Some(1)).await?;
    locks.extend(shared);
    Ok(locks)
}

/// Sends `command key arguments` for every key in one pipeline. Returns the keys whose reply passes `test`,
/// and the others. An error reply is tested as null.
async fn partition(
    server: &Server,
    keys: Vec<String>,
    command: &[&'static str],
    arguments: &[&str],
    test: impl Fn(&Value) -> bool,
) -> Result<(Vec<String>, Vec<String>), Failure> {
    let (mut passed, mut failed) = (Vec::new(), Vec::new());
    if keys.is_empty() {
        return Ok((passed, failed));
    }
    let pipeline = server.client().pipeline();
    for key in &keys {
        let name = CustomCommand::new_static(command[0], ClusterHash::Offset(command.len() - 1), false);
        let _: () = pipeline.custom(name, [&command[1..], &[key.as_str()], arguments].concat()).await?;
    }
    for (key, reply) in keys.into_iter().zip(pipeline.try_all::<Value>().await) {
        if test(&reply.unwrap_or(Value::Null)) { passed.push(key) } else { failed.push(key) }
    }
    Ok((passed, failed))
}

/// A text that matches itself alone.
fn literal(text: &str) -> String {
    text.chars().flat_map(|c| r"*?[]\".contains(c).then_some('\\').into_iter().chain([c])).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_matches_itself() {
        assert_eq!(literal("app[1]*:"), r"app\[1\]\*:");
    }
}

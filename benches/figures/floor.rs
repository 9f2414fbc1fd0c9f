//! The lower limit for a pair: the library's own two script calls, sent through fred with nothing around them.

use fred::clients::Client;
use fred::interfaces::LuaInterface as _;
use fred::types::{MultipleKeys, MultipleValues, Value};
use leasehold::Lock;
use leasehold_testkit::Server;

use super::message::raw_client;
use crate::measure::Failure;

/// The calls that acquire and release one lock, and a connection to its server.
pub(super) struct BarePair {
    connection: Client,
    calls: Vec<Call>,
}

struct Call {
    sha: String,
    keys: MultipleKeys,
    arguments: MultipleValues,
}

impl BarePair {
    /// Acquires and releases each lock while `MONITOR` records the calls.
    pub(super) async fn record(servers: &[Server], locks: &[Lock]) -> Result<Vec<Self>, Failure> {
        let mut monitors = Vec::new();
        for lock in locks {
            // Loads the scripts on the lock's server.
            let _ = lock.acquire().await?.release().await?;
        }
        for server in servers {
            let mut monitor = server.admin().await;
            monitor.call(&["MONITOR"]).await;
            monitors.push(monitor);
        }
        for lock in locks {
            let _ = lock.acquire().await?.release().await?;
        }

        let mut pairs = Vec::new();
        for (server, mut monitor) in servers.iter().zip(monitors) {
            server.admin().await.call(&["ECHO", "recorded"]).await;
            let connection = raw_client(&server.admin_url()).await?;
            let mut calls = Vec::new();
            loop {
                let line = monitor.next().await.text();
                if line.ends_with(r#""ECHO" "recorded""#) {
                    break;
                }
                calls.extend(Call::parse(&line));
                if calls.len() == 2 {
                    pairs.push(Self { connection: connection.clone(), calls: std::mem::take(&mut calls) });
                }
            }
        }
        if pairs.len() != locks.len() {
            return Err(format!("recorded {} pairs for {} locks", pairs.len(), locks.len()).into());
        }
        Ok(pairs)
    }

    /// Repeats the calls. Their owner ID can be reused, because a plain release leaves no tombstone.
    pub(super) async fn run(&self) -> Result<(), Failure> {
        for Call { sha, keys, arguments } in &self.calls {
            let reply: Value = self.connection.evalsha(sha.as_str(), keys.clone(), arguments.clone()).await?;
            // Only the fast paths of the scripts reply without a list.
            if reply.is_array() {
                return Err(format!("a repeated call took a slow path: {reply:?}").into());
            }
        }
        Ok(())
    }
}

impl Call {
    /// Parses a line of `MONITOR`, if it is a script call.
    fn parse(line: &str) -> Option<Self> {
        let (_, quoted) = line.split_once(r#""EVALSHA" ""#)?;
        let mut words = quoted.strip_suffix('"')?.split(r#"" ""#);
        let sha = words.next()?.to_owned();
        let key_count = words.next()?.parse().ok()?;
        let keys = words.by_ref().take(key_count).collect::<Vec<_>>().into();
        Some(Self { sha, keys, arguments: Value::Array(words.map(Value::from).collect()) })
    }
}

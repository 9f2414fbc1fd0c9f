//! What the server says about itself.

use std::collections::HashMap;
use std::time::{Duration, UNIX_EPOCH};

use fred::types::Value;
use fred::types::config::{Server as Address, ServerConfig};

use crate::connect::Server;
use crate::exit::Failure;
use crate::settings::Settings;

/// One clock against another: how far it is ahead (or, below zero, behind), and how far this can be wrong.
#[derive(Debug, Clone, Copy)]
pub(super) struct Offset {
    pub(super) ms: f64,
    pub(super) error_ms: f64,
}

#[derive(Debug, Default)]
pub(super) struct Facts {
    /// Of `INFO`.
    pub(super) info: HashMap<String, String>,
    /// Of `CONFIG`; empty where that is forbidden.
    pub(super) config: HashMap<String, String>,
    /// The server's clock against this machine's.
    pub(super) clock: Option<Offset>,
    /// Each replica's address and its clock against the server's, if it could be asked.
    pub(super) replicas: Vec<(String, Option<Offset>)>,
}

/// Settings that tell something about locks. Asked for one by one: not every server has each.
const SETTINGS: [&str; 7] = [
    "maxmemory-policy",
    "appendonly",
    "appendfsync",
    "save",
    "client-output-buffer-limit",
    "min-replicas-to-write",
    "timeout",
];

impl Facts {
    pub(super) async fn ask(server: &Server, settings: &Settings) -> Result<Self, Failure> {
        let info = server.call(&["INFO"]).await?.as_string().unwrap_or_default();
        let pairs = info.lines().filter_map(|line| line.trim_end().split_once(':'));
        let info: HashMap<_, _> = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();

        let mut config = HashMap::new();
        for name in SETTINGS {
            // Forbidden to most users of locks, and by many providers.
            let Ok(reply) = server.call(&["CONFIG", "GET", name]).await else { break };
            if let Some(value) = last(reply) {
                config.insert(name.to_owned(), value);
            }
        }

        let clock = offset(server).await;
        let mut replicas = Vec::new();
        for at in 0.. {
            let Some(line) = info.get(&format!("slave{at}")) else { break };
            let field = |name| line.split(',').find_map(|part| part.strip_prefix(name)?.strip_prefix('='));
            let (Some(host), Some(Ok(port))) = (field("ip"), field("port").map(str::parse)) else { continue };
            let theirs = replica(settings, host, port).await;
            let against = theirs.zip(clock).map(|(theirs, ours)| Offset {
                ms: theirs.ms - ours.ms,
                error_ms: theirs.error_ms + ours.error_ms,
            });
            replicas.push((format!("{host}:{port}"), against));
        }
        Ok(Self { info, config, clock, replicas })
    }

    pub(super) fn info(&self, name: &str) -> &str {
        self.info.get(name).map_or("", String::as_str)
    }

    pub(super) fn config(&self, name: &str) -> Option<&str> {
        self.config.get(name).map(String::as_str)
    }
}

/// `CONFIG GET` answers a list or, by the newer protocol, a map.
fn last(reply: Value) -> Option<String> {
    match reply {
        Value::Map(map) => map.inner().into_values().next()?.as_string(),
        reply => reply.into_array().pop()?.as_string(),
    }
}

async fn replica(settings: &Settings, host: &str, port: u16) -> Option<Offset> {
    let mut config = settings.server.clone();
    config.server = ServerConfig::Centralized { server: Address::new(host, port) };
    offset(&Server::connect(config, settings.plain_timeout()).await.ok()?).await
}

/// The best of a few: what the answer took is all that can be wrong with it.
async fn offset(server: &Server) -> Option<Offset> {
    let mut best: Option<Offset> = None;
    for _ in 0..5 {
        let sent = wall_clock();
        let reply = server.call(&["TIME"]).await.ok()?.into_array();
        let received = wall_clock();
        let [seconds, micros] = <[Value; 2]>::try_from(reply).ok()?.map(|part| part.as_f64());
        let theirs = seconds? * 1e3 + micros? / 1e3;
        let error_ms = (received - sent) / 2.0;
        if best.is_none_or(|best| error_ms < best.error_ms) {
            best = Some(Offset { ms: theirs - f64::midpoint(sent, received), error_ms });
        }
    }
    best
}

/// Milliseconds since 1970.
fn wall_clock() -> f64 {
    #[expect(clippy::disallowed_methods, reason = "this clock is what is examined")]
    let now = std::time::SystemTime::now();
    now.duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO).as_secs_f64() * 1e3
}

//! The data of a server, and the commands that both clients and scripts can run.

use leasehold_testkit::Reply;

use crate::Bytes;
use crate::arguments::{Outcome, upper};
use crate::cluster::ClusterView;
use crate::commands::{self, Access, bulk, count};
use crate::connections::{Channels, ClientId, Connections};
use crate::keyspace::Keyspace;
use crate::replication::Replication;
use crate::sentinel::Monitored;

/// The kind of server.
#[derive(Debug, Clone)]
pub enum Mode {
    /// A server outside a cluster, which can have replicas.
    Standalone,
    /// A node of a cluster.
    Cluster(ClusterView),
    /// A Sentinel, and the primary that it monitors.
    Sentinel(Option<Monitored>),
}

#[derive(Debug)]
pub(crate) struct State {
    pub(crate) run_id: String,
    pub(crate) mode: Mode,
    /// In microseconds since the Unix epoch.
    pub(crate) now: i64,
    /// When the process started, in the same unit.
    pub(crate) started: i64,
    /// The fields of `INFO memory`, which also end the reply to `INFO`.
    pub(crate) memory_info: String,
    pub(crate) is_full: bool,
    pub(crate) is_loading: bool,
    /// The number of keys in the latest snapshot that the server has loaded.
    pub(crate) loaded_keys: usize,
    pub(crate) keys: Keyspace,
    pub(crate) connections: Connections,
    pub(crate) replication: Replication,
}

/// The client of the current command, and the flags that its previous command has set.
#[derive(Clone, Copy)]
pub(crate) struct Caller {
    pub(crate) id: ClientId,
    /// The previous command was `ASKING`.
    pub(crate) is_asking: bool,
    pub(crate) is_caching: bool,
    /// The current script has run a write command, even one that changed nothing.
    pub(crate) has_written: bool,
}

impl State {
    pub(crate) fn now_ms(&self) -> i64 {
        self.now / 1_000
    }

    /// Returns the redirection for a command on `keys`, unless this server serves it.
    pub(crate) fn route(&self, caller: Caller, keys: &[Bytes]) -> Outcome<()> {
        let Mode::Cluster(view) = &self.mode else { return Ok(()) };
        view.route_keys(keys, |key| self.keys.get(key).is_some(), caller.is_asking)
    }

    pub(crate) fn route_channels(&self, caller: Caller, channels: &[Bytes]) -> Outcome<()> {
        if let Mode::Cluster(view) = &self.mode {
            view.route_channels(channels, caller.is_asking)
        } else {
            Ok(())
        }
    }

    /// Returns the redirection for a command of [`run`](Self::run), unless this server serves it.
    pub(crate) fn route_command(&self, caller: Caller, name: &str, arguments: &[Bytes]) -> Outcome<()> {
        match commands::describe(name, arguments) {
            Some((_, keys)) => self.route(caller, keys),
            None if name == "SPUBLISH" => self.route_channels(caller, arguments.get(..1).unwrap_or_default()),
            None => Ok(()),
        }
    }

    /// Returns the error of a replica or a full server, unless this server accepts a command with this access.
    pub(crate) fn admit(&self, caller: Caller, access: Access) -> Outcome<()> {
        if access != Access::Read && self.replication.is_replica {
            return Err("READONLY You can't write against a read only replica.".into());
        }
        // A script that has begun to write may finish.
        if access == Access::Grow && self.is_full && !caller.has_written {
            return Err("OOM command not allowed when used memory > 'maxmemory'.".into());
        }
        Ok(())
    }

    /// Tracks `keys` for the caller, if it has asked for that.
    pub(crate) fn track(&mut self, caller: Caller, keys: &[Bytes]) {
        for key in keys.iter().filter(|_| caller.is_caching) {
            self.connections.tracked.entry(key.clone()).or_default().insert(caller.id);
        }
    }

    /// Runs a command that has been routed and admitted. Returns `None` if it is unknown here.
    pub(crate) fn run(&mut self, caller: Caller, name: &str, arguments: &[Bytes]) -> Option<Outcome> {
        if commands::describe(name, arguments).is_some() {
            let now = self.now_ms();
            let outcome = commands::run(&mut self.keys, now, name, arguments);
            self.invalidate(Some(caller.id));
            return Some(outcome);
        }
        Some(Ok(match (name, arguments) {
            ("TIME", []) => Reply::Array(
                [self.now / 1_000_000, self.now % 1_000_000].map(|part| bulk(part.to_string())).into(),
            ),
            ("INFO", []) => bulk(self.info("DEFAULT")),
            ("INFO", sections) => {
                bulk(sections.iter().map(|section| self.info(&upper(section))).collect::<String>())
            }
            ("PUBLISH", [channel, message]) => {
                count(self.connections.publish(Channels::Global, channel, message))
            }
            ("SPUBLISH", [channel, message]) => {
                count(self.connections.publish(Channels::Shard, channel, message))
            }
            ("PUBSUB", [question, channels @ ..]) => {
                let set = match &*upper(question) {
                    "NUMSUB" => Channels::Global,
                    "SHARDNUMSUB" => Channels::Shard,
                    _ => return None,
                };
                let pair = |channel| [bulk(channel), count(self.connections.subscribers(set, channel).len())];
                Reply::Array(channels.iter().map(Vec::as_slice).flat_map(pair).collect())
            }
            _ => return None,
        }))
    }

    /// Returns the text of a section of `INFO`, whose name is in upper case.
    pub(crate) fn info(&self, section: &str) -> String {
        match section {
            "DEFAULT" => {
                ["SERVER", "PERSISTENCE", "REPLICATION", "MEMORY"].map(|name| self.info(name)).concat()
            }
            "SERVER" => self.server_info(),
            "REPLICATION" => self.replication.info(),
            "PERSISTENCE" => format!(
                "# Persistence\r\nloading:{}\r\nrdb_last_load_keys_loaded:{}\r\n",
                u8::from(self.is_loading),
                self.loaded_keys
            ),
            "MEMORY" => format!("# Memory\r\n{}", self.memory_info),
            _ => String::new(),
        }
    }

    fn server_info(&self) -> String {
        let mode = match self.mode {
            Mode::Standalone => "standalone",
            Mode::Cluster(_) => "cluster",
            Mode::Sentinel(_) => "sentinel",
        };
        let Self { run_id, now, started, .. } = self;
        let uptime = (now - started) / 1_000_000;
        format!(
            "# Server\r\nredis_version:7.0.15\r\nredis_mode:{mode}\r\nrun_id:{run_id}\r\nuptime_in_seconds:{uptime}\r\n"
        )
    }

    fn invalidate(&mut self, writer: Option<ClientId>) {
        for key in self.keys.take_touched() {
            self.connections.invalidate(&key, writer);
        }
    }

    /// Reports the keys that were written to the clients that track them and to the replicas.
    pub(crate) fn commit(&mut self, writer: Option<ClientId>) {
        self.invalidate(writer);
        let written = self.keys.take_written();
        if written.is_empty() || self.replication.is_replica {
            return;
        }
        let entries = written.into_iter().map(|key| (self.keys.get(&key).cloned(), key));
        self.replication.append(entries.map(|(entry, key)| (key, entry)).collect());
    }
}

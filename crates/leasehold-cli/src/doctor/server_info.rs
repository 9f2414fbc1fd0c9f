//! Queries the server's configuration, state and clock.

use std::borrow::Cow;
use std::collections::HashMap;
use std::time::{Duration, UNIX_EPOCH};

use fred::types::Value;
use fred::types::config::{Config, Server as Address, ServerConfig};
use futures_util::future::join_all;
use leasehold::ConnectionInfo;

use super::default_user::DefaultUser;
use super::marks;
use super::test_write::TestWrite;
use crate::connect::{self, RawConnection};
use crate::exit::Failure;
use crate::settings::Settings;

/// How far one clock is ahead of another (negative if behind), and the maximum measurement error.
#[derive(Debug, Clone, Copy)]
pub(super) struct Offset {
    pub(super) ms: f64,
    pub(super) error_ms: f64,
}

#[derive(Debug, Default)]
pub(super) struct ServerInfo {
    /// The fields of `INFO`.
    pub(super) info: HashMap<String, String>,
    /// The results of `CONFIG GET`. Empty if that command is denied.
    pub(super) config: HashMap<String, String>,
    /// The server's clock relative to this machine's.
    pub(super) clock: Option<Offset>,
    /// The replicas that `INFO` lists.
    pub(super) replicas: Vec<Replica>,
    /// The number of replicas that `INFO`, the cluster or the Sentinels list, including disconnected ones.
    pub(super) known_replicas: u32,
    pub(super) test_write: TestWrite,
    /// The reply to `CLUSTER NODES`, if the server is a cluster node and allows that command.
    pub(super) cluster_nodes: Option<String>,
    pub(super) atomic_migration: AtomicMigration,
    /// Whether the server replies `MISCONF`, because it cannot write to its disk.
    pub(super) misconfigured: bool,
    pub(super) default_user: DefaultUser,
    pub(super) is_field_expiry_denied: bool,
}

/// Whether the server is the source or the target of an atomic slot migration.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(super) enum AtomicMigration {
    /// Also for a server that does not have the feature.
    #[default]
    Idle,
    InProgress,
    /// The server refused the command that the ACL rule `permission` allows.
    Unknown {
        permission: &'static str,
    },
}

#[derive(Debug, Default)]
pub(super) struct Replica {
    pub(super) address: String,
    /// It has finished its first synchronization.
    pub(super) is_online: bool,
    /// The seconds since it last reported its position to the primary.
    pub(super) lag: u64,
    /// Its clock relative to the primary's, if it was reachable.
    pub(super) clock: Option<Offset>,
    /// Its own `INFO` and settings, if it was reachable.
    pub(super) server: Option<ServerInfo>,
}

/// What the Sentinels in the URL report about the primary.
#[derive(Debug, Default)]
pub(super) struct SentinelInfo {
    /// The number of Sentinels in the URL.
    pub(super) listed: usize,
    /// The number of Sentinels that monitor the primary, as far as those in the URL know.
    pub(super) known: usize,
    /// The longest `down-after-milliseconds`, or `None` if no Sentinel tells it.
    pub(super) down_after: Option<Duration>,
    /// The highest `num-slaves`.
    replicas: u32,
}

/// The settings that affect locks. They are requested one at a time, because a server may lack some.
const SETTINGS: [&str; 11] = [
    "maxmemory-policy",
    "appendonly",
    "appendfsync",
    "save",
    "client-output-buffer-limit",
    "cluster-node-timeout",
    "cluster-require-full-coverage",
    "cluster-replica-no-failover",
    "replica-priority",
    "repl-diskless-sync-delay",
    "rocksdb.write_options.disable_wal",
];

impl ServerInfo {
    pub(super) async fn query(
        settings: &Settings,
        server: &ConnectionInfo,
        sentinels: &SentinelInfo,
    ) -> Result<Self, Failure> {
        let connection = &connect::raw(settings, server).await?;
        let Self { mut info, config, clock, default_user, .. } = Self::read(connection).await?;
        // Only an Active-Active database has this section.
        info.extend(fields(connection, &["INFO", "crdt"]).await.unwrap_or_default());
        let mut replicas = Vec::new();
        let mut listed = 0;
        let mut other_links = 0;
        for index in 0.. {
            let Some(line) = info.get(&format!("slave{index}")) else { break };
            let field = |name| line.split(',').find_map(|part| part.strip_prefix(name)?.strip_prefix('='));
            // Kvrocks lists no state.
            let is_online = field("state").is_none_or(|state| state == "online");
            let number = |name| field(name).and_then(|number| number.parse::<u64>().ok()).unwrap_or(0);
            let host = field("ip").unwrap_or_default();
            let port = u16::try_from(number("port")).unwrap_or(0);
            // `redis-cli --replica`, and the placeholder of a service that hides its replicas, have neither. A replica
            // with only a Unix socket has an offset.
            if port == 0 && number("offset") == 0 {
                other_links += 1;
                continue;
            }
            listed += 1;
            let remote =
                if port == 0 { None } else { replica(settings, server, Address::new(host, port)).await };
            let relative =
                remote.as_ref().and_then(|remote| remote.clock).zip(clock).map(|(remote, primary)| Offset {
                    ms: remote.ms - primary.ms,
                    error_ms: remote.error_ms + primary.error_ms,
                });
            replicas.push(Replica {
                address: format!("{host}:{port}"),
                is_online,
                lag: number("lag"),
                clock: relative,
                server: remote,
            });
        }
        let mut cluster_nodes = None;
        let mut atomic_migration = AtomicMigration::Idle;
        if info.get("cluster_enabled").is_some_and(|enabled| enabled == "1") {
            cluster_nodes = connection.call(&["CLUSTER", "NODES"]).await.ok().as_ref().and_then(text);
            atomic_migration = AtomicMigration::query(connection, &info).await;
        }
        let misconfigured =
            connection.call(&["PING"]).await.is_err_and(|failure| failure.text.contains("MISCONF"));
        // Sentinels copy their list from `INFO`, including the links that are not replicas.
        let known_to_sentinels = sentinels.replicas.saturating_sub(other_links);
        let known_to_cluster = cluster_nodes.as_deref().map_or(0, count_replicas);
        let has_no_links = info.get("connected_slaves").is_some_and(|count| count == "0");
        let test_write = if has_no_links {
            TestWrite::Skipped
        } else {
            // Only `WAIT` can tell whether the other links acknowledge.
            TestWrite::run(settings, connection, (listed > 0 && other_links == 0).then_some(listed)).await
        };
        Ok(Self {
            info,
            config,
            clock,
            replicas,
            known_replicas: listed.max(known_to_sentinels).max(known_to_cluster),
            test_write,
            cluster_nodes,
            atomic_migration,
            misconfigured,
            default_user,
            is_field_expiry_denied: marks::is_field_expiry_denied(connection, &settings.prefix).await,
        })
    }

    /// Finds out what it can about the replicas of a server that refuses `INFO`.
    pub(super) async fn query_without_info(settings: &Settings, server: &ConnectionInfo) -> Option<Self> {
        let connection = connect::raw(settings, server).await.ok()?;
        Some(Self { test_write: TestWrite::run(settings, &connection, None).await, ..Self::default() })
    }

    /// Reads what is needed from primaries and replicas alike.
    async fn read(connection: &RawConnection) -> Result<Self, Failure> {
        let info = fields(connection, &["INFO"]).await?;
        let mut config = HashMap::new();
        for name in SETTINGS {
            // Many ACLs and hosting providers deny `CONFIG`.
            let Ok(reply) = connection.call(&["CONFIG", "GET", name]).await else { break };
            if let Some(value) = config_value(reply) {
                config.insert(name.to_owned(), value);
            }
        }
        let mut server = Self { info, config, clock: offset(connection).await, ..Self::default() };
        if server.has_append_only_file() && server.may_replay_as_default_user() {
            server.default_user = DefaultUser::query(connection).await;
        }
        Ok(server)
    }

    /// Redis 6, and Redis 8.6 or later, replay the file without checking permissions. Valkey reports Redis 7.2.
    fn may_replay_as_default_user(&self) -> bool {
        version(&self.info, "redis_version").is_none_or(|version| ((7, 0)..(8, 6)).contains(&version))
    }

    /// Returns the number of replicas that a failover could promote, whether or not they are up to date.
    pub(super) fn replica_count(&self) -> u32 {
        self.known_replicas.max(self.test_write.count())
    }

    pub(super) fn is_kvrocks(&self) -> bool {
        self.info.contains_key("kvrocks_version")
    }

    /// Returns an empty text if the policy is unknown.
    pub(super) fn eviction_policy(&self) -> &str {
        self.config("maxmemory-policy").unwrap_or(self.info("maxmemory_policy"))
    }

    pub(super) fn has_append_only_file(&self) -> bool {
        self.config("appendonly").map_or(self.info("aof_enabled") == "1", |append_only| append_only == "yes")
    }

    pub(super) fn info(&self, name: &str) -> &str {
        self.info.get(name).map_or("", String::as_str)
    }

    pub(super) fn config(&self, name: &str) -> Option<&str> {
        self.config.get(name).map(String::as_str)
    }
}

impl SentinelInfo {
    /// Returns `None` if the URL names no Sentinels.
    pub(super) async fn query(settings: &Settings) -> Option<Self> {
        let data_nodes = settings.url().to_fred_config().ok()?;
        let ServerConfig::Sentinel { hosts, service_name, .. } = &data_nodes.server else { return None };
        let ask = async |sentinel: &Address| {
            let (username, password) = settings.sentinel_login();
            let server = ServerConfig::Centralized { server: sentinel.clone() };
            let config =
                Config { server, username, password, tls: data_nodes.tls.clone(), ..Config::default() };
            let connection = RawConnection::connect(config, connect::raw_timeout(settings)).await.ok()?;
            Some(connection.call(&["SENTINEL", "MASTER", service_name]).await.ok()?.into_array())
        };
        let replies = join_all(hosts.iter().map(ask)).await;
        let highest = |name: &str| {
            let pairs = replies.iter().flatten().flat_map(|fields| fields.as_chunks().0);
            pairs
                .filter(|[field, _]| field.as_str().as_deref() == Some(name))
                .filter_map(|[_, value]| value.as_u64())
                .max()
        };
        Some(Self {
            listed: hosts.len(),
            known: highest("num-other-sentinels")
                .and_then(|others| (others + 1).try_into().ok())
                .unwrap_or(0),
            down_after: highest("down-after-milliseconds").map(Duration::from_millis),
            replicas: highest("num-slaves").and_then(|count| count.try_into().ok()).unwrap_or(0),
        })
    }
}

impl AtomicMigration {
    async fn query(connection: &RawConnection, info: &HashMap<String, String>) -> Self {
        let is_at_least =
            |field: &str, minimum: (u32, u32)| version(info, field).is_some_and(|version| version >= minimum);
        if is_at_least("valkey_version", (9, 0)) {
            Self::query_valkey(connection).await
        } else if is_at_least("redis_version", (8, 4)) {
            Self::query_redis(connection).await
        } else {
            Self::Idle
        }
    }

    /// `CLUSTER MIGRATION STATUS` would tell more, but its permission also allows starting a migration.
    async fn query_redis(connection: &RawConnection) -> Self {
        let Ok(info) = fields(connection, &["CLUSTER", "INFO"]).await else {
            return Self::Unknown { permission: "+cluster|info" };
        };
        let is_active = info.get("cluster_slot_migration_active_tasks").is_some_and(|tasks| tasks != "0");
        if is_active { Self::InProgress } else { Self::Idle }
    }

    async fn query_valkey(connection: &RawConnection) -> Self {
        // The reply also lists the migrations that have ended.
        const ENDED: [&str; 3] = ["success", "failed", "cancelled"];
        let reply = connection.call(&["CLUSTER", "GETSLOTMIGRATIONS"]).await;
        let Ok(Value::Array(migrations)) = reply else {
            return Self::Unknown { permission: "+cluster|getslotmigrations" };
        };
        let has_ended = |migration: Value| {
            let state = migration.into_map().ok().and_then(|fields| fields.get(&"state".into())?.as_string());
            state.is_some_and(|state| ENDED.contains(&state.as_str()))
        };
        if migrations.into_iter().all(has_ended) { Self::Idle } else { Self::InProgress }
    }
}

/// Returns the major and minor version in a field of `INFO`.
fn version(info: &HashMap<String, String>, field: &str) -> Option<(u32, u32)> {
    let mut numbers = info.get(field)?.split('.').map_while(|number| number.parse().ok());
    numbers.next().zip(numbers.next())
}

/// Returns the text of a reply, which can repeat any bytes of paths, settings and errors.
fn text(reply: &Value) -> Option<String> {
    reply.as_str_lossy().map(Cow::into_owned)
}

async fn fields(connection: &RawConnection, command: &[&str]) -> Result<HashMap<String, String>, Failure> {
    let info = text(&connection.call(command).await?).unwrap_or_default();
    let pairs = info.lines().filter_map(|line| line.trim_end().split_once(':'));
    Ok(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
}

/// Extracts the value from a `CONFIG GET` reply, which is an array in RESP2 and a map in RESP3.
fn config_value(reply: Value) -> Option<String> {
    match reply {
        Value::Map(map) => text(map.values().next()?),
        reply => text(&reply.into_array().pop()?),
    }
}

async fn replica(settings: &Settings, primary: &ConnectionInfo, mut server: Address) -> Option<ServerInfo> {
    let mut config = settings.config(primary).ok()?;
    // A hosted service may have one certificate for all nodes, without their addresses.
    server.tls_server_name = config.server.hosts().pop().and_then(|primary| primary.tls_server_name);
    config.server = ServerConfig::Centralized { server };
    ServerInfo::read(&RawConnection::connect(config, connect::raw_timeout(settings)).await.ok()?).await.ok()
}

/// Counts the replicas of the node that gave this reply to `CLUSTER NODES`.
fn count_replicas(nodes: &str) -> u32 {
    // A line starts with the node's ID, its address, its flags and the ID of its primary.
    let column = |line, index| str::split(line, ' ').nth(index);
    let is_myself = |line: &&str| line.split([' ', ',']).any(|word| word == "myself");
    let Some(id) = nodes.lines().find(is_myself).and_then(|line| column(line, 0)) else { return 0 };
    nodes.lines().map(|line| u32::from(column(line, 3) == Some(id))).sum()
}

/// Measures the server's clock offset. Keeps the sample with the shortest round trip, which bounds the error.
async fn offset(connection: &RawConnection) -> Option<Offset> {
    let mut best: Option<Offset> = None;
    for _ in 0..5 {
        let sent = wall_clock();
        let reply = connection.call(&["TIME"]).await.ok()?.into_array();
        let received = wall_clock();
        let [seconds, micros] = <[Value; 2]>::try_from(reply).ok()?.map(|part| part.as_f64());
        let remote = seconds? * 1e3 + micros? / 1e3;
        let error_ms = (received - sent) / 2.0;
        if best.is_none_or(|best| error_ms < best.error_ms) {
            best = Some(Offset { ms: remote - f64::midpoint(sent, received), error_ms });
        }
    }
    best
}

/// Returns the milliseconds since the Unix epoch.
fn wall_clock() -> f64 {
    #[expect(clippy::disallowed_methods, reason = "the check compares wall clocks")]
    let now = std::time::SystemTime::now();
    now.duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO).as_secs_f64() * 1e3
}

//! How the servers are deployed, and how many replicas must acknowledge a hold.

use std::fmt;
use std::time::Duration;

/// The kind of deployment behind a client's URL.
///
/// # Failover
///
/// Without [acknowledgement](Ack), a failover can give two holders. Once the client has followed a failover, it renews
/// the affected holds at once and reports those that are gone.
///
/// - The client warns once if a renewed lease is too short for the servers' failure detection. In a cluster it can do
///   so only as the default user, with access to `CONFIG GET`.
/// - A frozen primary keeps its connections open, so a call that was sent to it can wait for the whole
///   [command timeout](crate::ClientBuilder::command_timeout) before the client switches to the new primary.
/// - After a failover or a slot move, a release can skip a waiter that has not resubscribed yet. The waiter keeps its
///   place in the queue.
///
/// # Redis 6
///
/// The same scripts and stored data work on Redis 6.0 and 6.2, with these limits:
///
/// - A deleted lock is noticed only at the next renewal, because the server would report the client's own renewals as
///   changes.
/// - The server does not apply `min-replicas-to-write` to scripts (checked on 6.0.16 and 6.2.6).
/// - A cluster has no shard channels, so its waiters poll.
/// - If an ACL user lacks optional commands, the scripts still try them, which fills the server's ACL log.
///
/// # Examples
///
/// ```no_run
/// # async fn doc() -> Result<(), leasehold::Error> {
/// let client = leasehold::Client::connect("redis://10.0.0.1:7000").await?;
/// assert_eq!(client.topology(), leasehold::Topology::Cluster);
/// # Ok(()) }
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
#[non_exhaustive]
pub enum Topology {
    /// The client detects a standalone server, a cluster or a proxy when it connects.
    #[default]
    Auto,
    /// One server process. Set this only if the server hides `INFO` or `CLIENT ID`: behind a sharding proxy it
    /// can give two holders.
    Standalone,
    /// The primary that a group of Sentinels reports.
    ///
    /// The client subscribes to failover events on every listed Sentinel, and also queries each of them every 5 s and
    /// during an outage. It uses no other Sentinels, and keeps its primary if none replies.
    ///
    /// A failover raises the epoch, whereas `SENTINEL REMOVE` and `SENTINEL MONITOR` reset it to 0. When the client
    /// follows a report of another primary depends on the report's epoch:
    ///
    /// - **Higher:** at once. After a reset, it first checks that the report is not left over from before.
    /// - **The same:** when a majority of the listed Sentinels agrees.
    /// - **Lower:** when a majority agrees, no Sentinel objects with a higher epoch, and its own primary refuses writes
    ///   or is unreachable.
    ///
    /// If its primary is unusable, fewer Sentinels suffice, provided that all that reply agree and one of them has
    /// reported that primary before. The client warns with the reason if it has not followed a report after 3 s, and
    /// when no Sentinel replies.
    Sentinel,
    /// A Redis or Valkey cluster.
    ///
    /// A lock and its side keys share one slot. The client connects to a primary when it first needs it. It reloads the
    /// slot map after `MOVED`, during an outage, and every 10 s. Calls to a failed shard do not delay calls to the
    /// others, unless the client waits for over 1,024 locks on it, which delays rechecks on other shards.
    ///
    /// - While a slot is migrated key by key, its holds are renewed, a `no_wait` call fails with
    ///   [`Unavailable`](crate::ErrorKind::Unavailable), `acquire` keeps waiting, and a release continues in the
    ///   background.
    /// - An atomic slot migration pauses all writes on its source while the target takes over. That is normally
    ///   brief. If the target stalls for longer than 10 s (by default), a lock can get two holders; see [`Ack`].
    /// - Only locks with one hash tag share script calls.
    /// - A multi-lock with several hash tags is acquired in name order, which cannot deadlock.
    /// - A hand-over takes one more round trip than on a standalone server, because the waiter confirms it first.
    /// - A forced release is often reported to the holder as `Gone` instead of `Taken`.
    /// - Every announced node receives the login.
    /// - A node's certificate must list the address that the client connects to, or the first host name in the URL.
    ///   With the TLS settings of a fred client, a node that is announced by IP address must list that host name.
    Cluster,
    /// One address that may lead to several shards. No request mixes hash tags.
    ///
    /// The client treats a server as a proxy unless `INFO server` reports a standalone server with a run ID,
    /// `CLIENT ID` works, and the server has never replied `CROSSSLOT`. Setting this topology skips the detection. Set
    /// it if a proxy poses as one server and shards silently, or can move an open connection to another server.
    ///
    /// The limits on renewals, multi-locks and hand-overs are those of a [cluster](Self::Cluster).
    ///
    /// A name with braces but no hash tag, such as `sync:{}`, gets side keys in the same Cluster slot. A proxy with
    /// another hash function must route a script by its first key. It can send the calls of an `Issuer` for such a name
    /// to a different shard than the lock's.
    Proxy,
}

impl fmt::Display for Topology {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

/// The replicas that must have a hold before it counts. See [`ClientBuilder::acknowledge`](crate::ClientBuilder::acknowledge).
///
/// An acknowledged hold survives a failover only if all of these apply:
///
/// - The count includes every replica of the primary, and all clients of the lock use acknowledgement.
/// - No node loses writes in a restart and then serves as the primary. That includes a primary that restarts from an
///   older snapshot, and a replica that restarts empty and is promoted before it has synchronised.
/// - No failover happens between the start of a migration of the lock's slot and the arrival of its keys on all
///   replicas of the target.
/// - The nodes' clocks differ by well under a tenth of the lease.
///
/// Acknowledgement does not protect against a stalled atomic slot migration (Redis 8.4, Valkey 9), which needs no
/// failover to give two acknowledged holders. The source pauses all writes while the target takes over, but resumes
/// them after 10 s by default. A target that has stalled for longer can still take over, and drops the holds that the
/// source and its replicas have accepted since. Use fencing tokens, migrate key by key, or raise the limit of the
/// pause.
///
/// The client never accepts a smaller count, unlike Redisson. `min-replicas-to-write` is no substitute, because it
/// reacts only after seconds.
///
/// Releases, latch counts, semaphore sizes, requests to stop, and the pauses and granted retries of jobs are not acknowledged.
/// The exception is a release that starts a `min_hold`, whose outcome is `Unknown` until the replicas have it.
///
/// # Availability
///
/// While a replica is missing, a `no_wait` call fails with [`Unavailable`](crate::ErrorKind::Unavailable) ("1 of 2
/// replicas acknowledged"), `acquire` keeps trying, and holds become [`AtRisk`](crate::HoldState::AtRisk) and then
/// expire.
///
/// Use a lease of at least ten round trips to the server. With a shorter one, a waiter may never get a usable hold.
///
/// Every failover causes such a pause, until the old primary has become a replica. A hold needs a lease of twice the
/// pause. The manual's page "Deployments" has measurements.
///
/// # Examples
///
/// ```no_run
/// # async fn doc() -> Result<(), leasehold::Error> {
/// use leasehold::{Ack, Client};
///
/// // The primary has two replicas.
/// let url = "redis-sentinel://s1,s2,s3?sentinelServiceName=main";
/// let client = Client::builder(url).acknowledge(Ack::replicas(2)).connect().await?;
/// # Ok(()) }
/// ```
#[doc(alias("WAIT", "WAITAOF", "checkLockSyncedSlaves"))]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use = "pass it to `ClientBuilder::acknowledge`"]
pub struct Ack {
    pub(crate) replicas: u32,
    pub(crate) fsync: bool,
    pub(crate) timeout: Option<Duration>,
}

impl Ack {
    /// Requires that `count` replicas have received each hold and renewal (`WAIT`). `count` must be at least 1.
    pub const fn replicas(count: u32) -> Self {
        Self { replicas: count, fsync: false, timeout: None }
    }

    /// Requires that the primary and `replicas` replicas have written each hold and renewal to disk (`WAITAOF`).
    ///
    /// This needs Redis 7.2 or Valkey with `appendonly yes` and `appendfsync always`. A replica can take a second
    /// to report its write.
    pub const fn fsync(replicas: u32) -> Self {
        Self { replicas, fsync: true, timeout: None }
    }

    /// Limits the wait for the replicas. 10 ms to a third of the client's lease.
    ///
    /// Default: 1 s, or 3 s with [`fsync`](Self::fsync), but at most a third of the client's lease.
    pub const fn timeout(self, timeout: Duration) -> Self {
        Self { timeout: Some(timeout), ..self }
    }

    /// Validates the settings, and fits the default timeout to the client's lease.
    pub(crate) fn check(self, lease: Duration) -> Result<Self, String> {
        if self.replicas == 0 && !self.fsync {
            return Err(
                "acknowledgement by 0 replicas guarantees nothing; give the number of replicas".to_owned()
            );
        }
        let timeout = self.timeout.unwrap_or(self.limit().min(lease / 3));
        super::limits::check("the acknowledgement timeout", timeout, Duration::from_millis(10)..=lease / 3)?;
        Ok(self.timeout(timeout))
    }

    pub(crate) fn limit(self) -> Duration {
        self.timeout.unwrap_or(Duration::from_secs(if self.fsync { 3 } else { 1 }))
    }
}

//! How many replicas must acknowledge a hold.

use std::time::Duration;

/// The replicas that must have a hold before it counts. See [`ClientBuilder::acknowledge`](crate::ClientBuilder::acknowledge).
///
/// | Setting | The client waits for | While a replica is missing |
/// |---|---|---|
/// | The default | The replicas that the primary has | Calls pause for about 2 s, and then do without it. |
/// | [`Ack::replicas(n)`](Self::replicas) | `n` replicas | Nothing is acquired, and holds expire. |
/// | [`Ack::none()`](Self::none) | No replica | Nothing changes. |
///
/// The same replicas must have the effect of a call of [`Client::redis_fence`](crate::Client::redis_fence) or
/// [`Client::issuer`](crate::Client::issuer).
///
/// Waiting adds a round trip to the replicas to each acquisition, and a hand-over also needs one to the primary. By default, a
/// server without replicas has none of that cost.
///
/// Every call that reports a change waits in the same way. Only releases, downgrades and a scheduler's registration do not.
/// A release that starts a `min_hold` does, and its outcome is `Unknown` until the replicas have it.
///
/// # The default
///
/// The client counts the replicas of each server process before its first acquisition there returns. It waits for all of
/// them, because a failover can promote any. [`Health::replicas`](crate::Health::replicas) shows the count.
///
/// **The count falls** if a replica has not acknowledged a write for about 2 s, or if waits above 0.5 s in a row add up to
/// 10 s. A primary cannot tell a dead replica from a promoted one, so the servers that could replace it must confirm that it
/// is still the primary:
///
/// | Deployment | Confirmation |
/// |---|---|
/// | Sentinel | At least half of the listed Sentinels see it as a healthy primary, and none reports its failover. |
/// | Cluster | At least half of the primaries, including itself, have it in their slot map. At most five vote. |
/// | Fewer than three Sentinels or primaries | None of them objects. |
/// | One address | None is needed. |
///
/// Until then calls are delayed, also with `no_wait`, unless their `max_wait` ends. Without a confirmation, they fail as with
/// a fixed count. A new client needs the same confirmation if it finds fewer replicas than the Sentinels or the slot map
/// list. The client warns when the count falls, and once if a renewed lease is under 6 s, which may not outlast the pause.
///
/// **The count rises** within 10 s after another replica begins to *keep up*, which is to acknowledge each write within 0.5 s.
/// The client checks with `INFO` every 4 s. After a fall, the count stays down for at least 5 s. That time doubles,
/// up to 5 minutes, with each fall that comes within a minute of a rise.
///
/// If the server hides its replicas, the client tests for them with a write and `WAIT` instead, on one more connection. Unless
/// the Sentinels or the slot map list replicas, the first acquisition waits at most 100 ms for that test, and a slower replica
/// counts only from the next test. If the server answers `INFO`, the client stops those tests after 30 s without a call, and
/// its next acquisition waits for one again.
///
/// A listed replica gets a first test of 0.5 s if `INFO` shows no acknowledged write of it, or may come from a proxy. The test
/// ends once all listed replicas have acknowledged, so it delays a call only beside one that is not ready.
///
/// If the server refuses the command `WAIT`, as with "unknown command" or `NOPERM`, the client does without it, warns once if it
/// knows of replicas, and tries again every 5 minutes. Once `WAIT` has worked on a server process, only `NOPERM` has that effect.
/// Any other error is an outage if the client has counted a replica, or the server lists one.
///
/// **The slowest replica limits a contended lock,** because each hand-over and each fenced Redis call waits for it. The client
/// warns once if replicas add over 20 ms to each acquisition.
///
/// # A fixed count
///
/// While a replica is missing, a `no_wait` call fails with [`Unavailable`](crate::ErrorKind::Unavailable) ("1 of 2
/// replicas acknowledged"), `acquire` keeps trying, and holds become [`AtRisk`](crate::HoldState::AtRisk) and then
/// expire. A busy lock costs another round trip and a `WAIT`, to tell it from a missing replica.
///
/// Every failover causes such a pause, until the old primary has become a replica. A hold needs a lease of twice the
/// pause. The manual's page "Deployments" has measurements.
///
/// `min-replicas-to-write` is no substitute, because it reacts only after seconds.
///
/// # When a hold survives a failover
///
/// All of these must apply:
///
/// - Every client of the lock counts every replica of the primary. By default, that is so once all replicas have kept up for
///   10 s, or for longer after repeated falls.
/// - By default, no client does without a replica while its primary is being replaced. Three or more Sentinels ensure that if
///   the URL lists them all. So do three or more primaries, unless the clients can reach one that the other nodes cannot, or
///   three primaries of a larger cluster are cut off together. Otherwise the old primary must stop its writes within 2 s of
///   the promotion. For a client that has not used it before, it must stop them before the promotion.
/// - No node loses writes in a restart and then serves as the primary. That includes a primary that restarts from an
///   older snapshot, and a replica that restarts empty and is promoted before it has synchronised.
/// - No failover happens between the start of a migration of the lock's slot and the arrival of its keys on all
///   replicas of the target.
/// - The nodes' clocks differ by well under a tenth of the lease.
///
/// Use a lease of at least ten round trips to the server. With a shorter one, a waiter may never get a usable hold.
///
/// Acknowledgement does not protect against a stalled atomic slot migration (Redis 8.4, Valkey 9), which needs no
/// failover to give two acknowledged holders. The source pauses all writes while the target takes over, but resumes
/// them after 10 s by default. A target that has stalled for longer can still take over, and drops the holds that the
/// source and its replicas have accepted since. Use fencing tokens, migrate key by key, or raise the limit of the
/// pause.
///
/// # Examples
///
/// ```no_run
/// # async fn doc() -> Result<(), leasehold::Error> {
/// use leasehold::{Ack, Client};
///
/// // The primary has two replicas, and locks must stop while one is missing.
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
    pub(crate) is_off: bool,
}

impl Ack {
    /// Waits for no replica, as `?replicas=0` in the URL does. Any failover can then give a lock a second holder.
    pub const fn none() -> Self {
        Self { replicas: 0, fsync: false, timeout: None, is_off: true }
    }

    /// Requires that `count` replicas have received each hold and renewal (`WAIT`). `count` must be at least 1.
    pub const fn replicas(count: u32) -> Self {
        Self { replicas: count, fsync: false, timeout: None, is_off: false }
    }

    /// Requires that the primary and `replicas` replicas have written each hold and renewal to disk (`WAITAOF`).
    ///
    /// This needs Redis 7.2 or Valkey with `appendonly yes` and `appendfsync always`. A replica can take a second
    /// to report its write.
    pub const fn fsync(replicas: u32) -> Self {
        Self { replicas, fsync: true, timeout: None, is_off: false }
    }

    /// Limits the wait for a fixed count of replicas. 10 ms to a third of the client's lease.
    ///
    /// Default: 1 s, or 3 s with [`fsync`](Self::fsync), but at most a third of the client's lease.
    pub const fn timeout(self, timeout: Duration) -> Self {
        Self { timeout: Some(timeout), ..self }
    }

    pub(crate) fn limit(self) -> Duration {
        self.timeout.unwrap_or(Duration::from_secs(if self.fsync { 3 } else { 1 }))
    }
}

/// How a client decides which replicas to wait for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AckPolicy {
    Off,
    /// The user's requirement, which never changes.
    Fixed(Ack),
    /// The client counts the replicas of each primary.
    Counted,
}

impl AckPolicy {
    /// Validates the user's setting, and fits its default timeout to the client's lease.
    pub(crate) fn new(ack: Option<Ack>, lease: Duration) -> Result<Self, String> {
        let Some(ack) = ack else { return Ok(Self::Counted) };
        if ack.is_off {
            return Ok(Self::Off);
        }
        if ack.replicas == 0 && !ack.fsync {
            let message = "acknowledgement by 0 replicas guarantees nothing; give the number of replicas, or turn \
                           it off with `Ack::none()`";
            return Err(message.to_owned());
        }
        let timeout = ack.timeout.unwrap_or(ack.limit().min(lease / 3));
        super::limits::check("the acknowledgement timeout", timeout, Duration::from_millis(10)..=lease / 3)?;
        Ok(Self::Fixed(ack.timeout(timeout)))
    }

    pub(crate) fn fixed(self) -> Option<Ack> {
        if let Self::Fixed(ack) = self { Some(ack) } else { None }
    }
}

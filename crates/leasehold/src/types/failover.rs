//! Computes how long a failover takes, and the lease that outlasts it.
//!
//! The client's warning, the command's warning and `leasehold doctor` take their figures from here. A test compares
//! them with the figures in `docs/leases.md`.

use std::time::Duration;

/// An allowance for the election and the promotion that follow the detection of a failure.
const ELECTION: Duration = Duration::from_secs(2);

/// An allowance for the time until Sentinels make a running old primary a replica.
const DEMOTION: Duration = Duration::from_secs(12);

/// The default of `repl-diskless-sync-delay`.
const SYNC_DELAY: Duration = Duration::from_secs(5);

/// How long the loss of a replica can stop the renewals of a client that counts its replicas.
pub const LOST_REPLICA_PAUSE: Duration = Duration::from_secs(3);

/// The length to which the default lease grows where a failover would outlast it.
pub const GROWN_LEASE: Duration = Duration::from_secs(60);

/// A client that counts its replicas stops waiting for those that keep taking longer than this.
pub const SLOW_WAIT: Duration = Duration::from_millis(500);

/// The most time that replicas may add to an acquisition without a warning.
pub const COSTLY_WAIT: Duration = Duration::from_millis(20);

/// What detects a failed primary and replaces it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Detector {
    /// The other nodes of a cluster.
    Cluster,
    /// A group of Sentinels.
    Sentinel,
}

impl Detector {
    /// Returns the name of the server setting that contains the timeout.
    #[must_use]
    pub const fn setting(self) -> &'static str {
        match self {
            Self::Cluster => "cluster-node-timeout",
            Self::Sentinel => "down-after-milliseconds",
        }
    }

    /// Returns the longest time to detect a failure, given the value of the [setting](Self::setting).
    #[must_use]
    pub fn detection(self, timeout: Duration) -> Duration {
        match self {
            // Reports of a failure travel with pings, which can be half a timeout apart.
            Self::Cluster => timeout.saturating_add(timeout / 2),
            Self::Sentinel => timeout,
        }
    }

    /// Returns how long the old primary takes to become a replica, which a fixed count of replicas must wait for.
    ///
    /// `sync_delay` is the value of `repl-diskless-sync-delay`, if it is known.
    #[must_use]
    pub fn rejoin(self, sync_delay: Option<Duration>) -> Duration {
        let sync_delay = sync_delay.unwrap_or(SYNC_DELAY);
        match self {
            Self::Cluster => sync_delay,
            Self::Sentinel => sync_delay.saturating_add(DEMOTION),
        }
    }

    /// Returns how long a crash of the primary stops its locks. `rejoin` is `None` without a fixed count of replicas.
    #[must_use]
    pub fn outage(self, timeout: Duration, rejoin: Option<Duration>) -> Duration {
        self.detection(timeout).saturating_add(ELECTION).saturating_add(rejoin.unwrap_or_default())
    }
}

/// What holds the lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HeldBy {
    /// A program that uses the library.
    Library,
    /// The `leasehold` command, which must end its job before the lease expires.
    Command,
}

impl HeldBy {
    /// Returns the lease that outlasts `outage` even if it starts just before a renewal, rounded up to seconds.
    #[must_use]
    pub fn lease(self, outage: Duration) -> Duration {
        let lease = outage.saturating_mul(match self {
            Self::Library => 2,
            Self::Command => 3,
        });
        Duration::from_secs(lease.as_secs().saturating_add(u64::from(lease.subsec_nanos() > 0)))
    }

    /// Returns the longest outage that a hold survives once its default lease has grown.
    ///
    /// That is more than [`lease`](Self::lease) suggests, because the hold is still renewed every 10 s.
    #[must_use]
    pub const fn outage_with_grown_lease(self) -> Duration {
        Duration::from_secs(match self {
            Self::Library => 40,
            Self::Command => 35,
        })
    }

    /// Returns how a warning advises `lease`, after the word "use".
    pub(crate) fn advice(self, lease: Duration) -> String {
        let seconds = lease.as_secs();
        match self {
            Self::Library => format!("a lease of at least {seconds} s"),
            Self::Command => format!("--ttl {seconds}s"),
        }
    }
}

//! Compares the time in which the deployment detects a failed primary with the client's leases.

use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tokio::sync::watch;

use crate::base::Keys;
use crate::types::failover::{GROWN_LEASE, HeldBy};

#[derive(Default)]
pub(super) struct Detection {
    times: watch::Sender<Times>,
    /// The client has warned that a lease is too short for the loss of a replica.
    pub(super) has_warned_of_short_lease: AtomicBool,
}

/// A lease, and the first lock that has used it.
#[derive(Clone)]
pub(super) struct UsedLease {
    pub(super) keys: Keys,
    pub(super) lease: Duration,
}

#[derive(Default)]
struct Times {
    /// The shortest renewed lease that the client has used, of those that cannot grow.
    shortest: Option<UsedLease>,
    /// The full length of a lease that can grow, if the client has used one.
    grown: Option<UsedLease>,
    /// The longest timeout for detecting a failure that a server has reported.
    timeout: Option<Duration>,
}

impl Detection {
    pub(super) fn note_lease(&self, keys: &Keys, lease: Duration) {
        let is_shortest = |times: &Times| times.shortest.as_ref().is_none_or(|used| lease < used.lease);
        if is_shortest(&self.times.borrow()) {
            self.times.send_modify(|times| {
                // Another thread may have noted a shorter lease since the first check.
                if is_shortest(times) {
                    times.shortest = Some(UsedLease { keys: keys.clone(), lease });
                }
            });
        }
    }

    pub(super) fn note_growing_lease(&self, keys: &Keys) {
        if self.times.borrow().grown.is_none() {
            let grown = UsedLease { keys: keys.clone(), lease: GROWN_LEASE };
            self.times.send_modify(|times| times.grown = Some(grown));
        }
    }

    pub(super) fn timeout(&self) -> Option<Duration> {
        self.times.borrow().timeout
    }

    pub(super) fn shortest_lease(&self) -> Option<UsedLease> {
        self.times.borrow().shortest.clone()
    }

    pub(super) fn note_time(&self, timeout: Duration) {
        self.times.send_modify(|times| times.timeout = times.timeout.max(Some(timeout)));
    }

    /// Waits until the client has used a renewed lease.
    pub(super) async fn first_lease(&self) {
        drop(
            self.times.subscribe().wait_for(|times| times.shortest.is_some() || times.grown.is_some()).await,
        );
    }

    /// Waits until a lease is too short for the `outage` that follows from the timeout. Returns that lease and the timeout.
    pub(super) async fn conflict(
        &self,
        held_by: HeldBy,
        outage: impl Fn(Duration) -> Duration,
    ) -> Option<(UsedLease, Duration)> {
        let conflict = |times: &Times| {
            let timeout = times.timeout?;
            let outage = outage(timeout);
            let shortest = times.shortest.as_ref().filter(|used| used.lease < held_by.lease(outage));
            let grown = times.grown.as_ref().filter(|_| outage > held_by.outage_with_grown_lease());
            Some((shortest.or(grown)?.clone(), timeout))
        };
        let mut changes = self.times.subscribe();
        let times = changes.wait_for(|times| conflict(times).is_some()).await.ok()?;
        conflict(&times)
    }
}

//! Compares the time in which the deployment detects a failed primary with the client's leases.

use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tokio::sync::watch;

use crate::types::failover::{GROWN_LEASE, HeldBy};

#[derive(Default)]
pub(super) struct Detection {
    times: watch::Sender<Times>,
    /// The client has warned that a lease is too short for the loss of a replica.
    pub(super) has_warned_of_short_lease: AtomicBool,
}

#[derive(Clone, Copy, Default)]
struct Times {
    /// The shortest renewed lease that the client has used, of those that cannot grow.
    lease: Option<Duration>,
    /// The client has used a lease that can grow.
    has_growing_lease: bool,
    /// The longest timeout for detecting a failure that a server has reported.
    timeout: Option<Duration>,
}

impl Detection {
    pub(super) fn note_lease(&self, lease: Duration) {
        if self.times.borrow().lease.is_none_or(|shortest| lease < shortest) {
            self.times.send_modify(|times| times.lease = Some(times.lease.unwrap_or(lease).min(lease)));
        }
    }

    pub(super) fn note_growing_lease(&self) {
        if !self.times.borrow().has_growing_lease {
            self.times.send_modify(|times| times.has_growing_lease = true);
        }
    }

    pub(super) fn timeout(&self) -> Option<Duration> {
        self.times.borrow().timeout
    }

    pub(super) fn shortest_lease(&self) -> Option<Duration> {
        self.times.borrow().lease
    }

    pub(super) fn note_time(&self, timeout: Duration) {
        self.times.send_modify(|times| times.timeout = times.timeout.max(Some(timeout)));
    }

    /// Waits until the client has used a renewed lease.
    pub(super) async fn first_lease(&self) {
        drop(self.times.subscribe().wait_for(|times| times.lease.is_some() || times.has_growing_lease).await);
    }

    /// Waits until a lease is too short for the `outage` that follows from the timeout. Returns that lease and the timeout.
    pub(super) async fn conflict(
        &self,
        held_by: HeldBy,
        outage: impl Fn(Duration) -> Duration,
    ) -> Option<(Duration, Duration)> {
        let conflict = |times: &Times| {
            let timeout = times.timeout?;
            let outage = outage(timeout);
            let is_grown_too_short = times.has_growing_lease && outage > held_by.outage_with_grown_lease();
            let too_short = times.lease.filter(|lease| *lease < held_by.lease(outage));
            Some((too_short.or(is_grown_too_short.then_some(GROWN_LEASE))?, timeout))
        };
        let times = *self.times.subscribe().wait_for(|times| conflict(times).is_some()).await.ok()?;
        conflict(&times)
    }
}

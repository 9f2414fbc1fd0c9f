//! Compares the time in which the deployment detects a failed primary with the client's leases.

use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tokio::sync::watch;

#[derive(Default)]
pub(super) struct Detection {
    times: watch::Sender<Times>,
    /// The client has warned that a lease is too short for the loss of a replica.
    pub(super) has_warned_of_short_lease: AtomicBool,
}

#[derive(Clone, Copy, Default)]
struct Times {
    /// The shortest renewed lease that the client has used.
    lease: Option<Duration>,
    /// The longest timeout for detecting a failure that a server has reported.
    timeout: Option<Duration>,
}

impl Detection {
    pub(super) fn note_lease(&self, lease: Duration) {
        if self.times.borrow().lease.is_none_or(|shortest| lease < shortest) {
            self.times.send_modify(|times| times.lease = Some(times.lease.unwrap_or(lease).min(lease)));
        }
    }

    pub(super) fn shortest_lease(&self) -> Option<Duration> {
        self.times.borrow().lease
    }

    pub(super) fn note_time(&self, timeout: Duration) {
        self.times.send_modify(|times| times.timeout = times.timeout.max(Some(timeout)));
    }

    /// Waits until the client has used a renewed lease.
    pub(super) async fn first_lease(&self) {
        drop(self.times.subscribe().wait_for(|times| times.lease.is_some()).await);
    }

    /// Waits until a lease is shorter than `needed` returns for the timeout. Returns that lease and the timeout.
    pub(super) async fn conflict(
        &self,
        needed: impl Fn(Duration) -> Duration,
    ) -> Option<(Duration, Duration)> {
        let conflict = |times: &Times| {
            times.lease.zip(times.timeout).filter(|(lease, timeout)| *lease < needed(*timeout))
        };
        let times = *self.times.subscribe().wait_for(|times| conflict(times).is_some()).await.ok()?;
        conflict(&times)
    }
}

//! The kinds of lease, their limits, and the claim time that follows from a lease.

use std::time::Duration;

/// The shortest lease that leaves time for a renewal, a retry and the safety margins.
pub(crate) const MIN_LEASE: Duration = Duration::from_millis(200);

/// The longest lease.
pub(crate) const MAX_LEASE: Duration = Duration::from_hours(24);

/// Whether a lease is renewed while its guard exists, or ends after a fixed time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LeaseKind {
    Renewed,
    Fixed,
}

/// Returns how long an unclaimed grant lasts: a sixth of the lease, clamped to 1–5 s, and at most the lease.
pub(crate) fn claim_time(lease: Duration) -> Duration {
    (lease / 6).clamp(Duration::from_secs(1), Duration::from_secs(5)).min(lease)
}

/// Returns the claim time to request from a server that is `round_trip` away. The grant has to travel to the
/// waiter and the claim back, so a distant server gets more than [`claim_time`].
pub(crate) fn claim_time_at(lease: Duration, round_trip: Duration) -> Duration {
    claim_time(lease).max(round_trip * 4).min(lease)
}

#[cfg(test)]
mod tests;

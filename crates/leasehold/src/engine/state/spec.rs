//! The options of an acquisition.

use std::time::Duration;

use super::limit::Limit;
use crate::backend::api::{Claim, Share};
use crate::base::{Class, Keys, Moment, OwnerId};
use crate::lease::{LeaseKind, Schedule};
use crate::types::failover::GROWN_LEASE;

/// How much longer than `max_hold` a renewed lease may be. A lease of this length outlasts the loss of a replica.
const MAX_HOLD_ALLOWANCE: Duration = Duration::from_secs(6);

/// Which lock to acquire, and on what terms.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "the options are independent")]
pub(crate) struct Spec {
    pub(crate) keys: Keys,
    pub(crate) share: Share,
    /// The lease to request. [`cap_lease`](Self::cap_lease) derives it from the other options.
    pub(crate) lease: Duration,
    /// The lease of the options, which also determines the claim time.
    pub(crate) uncapped_lease: Duration,
    /// The lease is the default, and grows if a failover would outlast it.
    pub(crate) lease_may_grow: bool,
    /// The lease is the default of an election. It is short on purpose, so the client does not warn about it.
    pub(crate) has_default_election_lease: bool,
    /// The lease after it has grown, which `cap_lease` also derives.
    pub(crate) grown_lease: Duration,
    /// Whether the lease is renewed while the guard exists, or ends after a fixed time.
    pub(crate) lease_kind: LeaseKind,
    /// The hold is lost this long after it began, even if it could be renewed.
    pub(crate) max_hold: Option<Duration>,
    /// The hold is lost if the user's code reports no progress for this long.
    pub(crate) stall_after: Option<Duration>,
    /// The lock stays unavailable for this long after it was acquired, even if it is released.
    pub(crate) min_hold: Duration,
    /// The handle's `max_wait`, which limits the delay of the release after dropped work. A call's own wait can be
    /// shorter. `None` without a limit, and with `no_wait`.
    pub(crate) max_wait: Option<Duration>,
    /// The caller does not join a queue of this length. Zero means no limit.
    pub(crate) max_waiters: u32,
    /// A grant is claimed before the caller gets its guard.
    pub(crate) confirm_first: bool,
    /// The caller is a candidate or a scheduler, for which a wait of any length is normal.
    pub(crate) is_standby: bool,
    /// The call runs work under the hold and releases it, so the caller's task can safely wait for the lock in a concurrent call.
    pub(crate) is_for_work: bool,
    /// The label, host and process ID that other clients see.
    pub(crate) holder_info: String,
    /// The label of the lock's metrics.
    pub(crate) class: Class,
}

impl Spec {
    /// Returns the default options: an exclusive lock with a renewed lease.
    pub(crate) fn new(keys: Keys, lease: Duration, holder_info: String) -> Self {
        Self {
            keys,
            share: Share::LOCK,
            lease,
            uncapped_lease: lease,
            lease_may_grow: false,
            has_default_election_lease: false,
            grown_lease: GROWN_LEASE,
            lease_kind: LeaseKind::Renewed,
            max_hold: None,
            stall_after: None,
            min_hold: Duration::ZERO,
            max_wait: None,
            max_waiters: 0,
            confirm_first: false,
            is_standby: false,
            is_for_work: false,
            holder_info,
            class: Class::default(),
        }
    }

    /// Shortens a renewed lease so that `max_hold` also limits a holder that crashes.
    pub(crate) fn cap_lease(&mut self) {
        self.lease = self.capped(self.uncapped_lease);
        self.grown_lease = self.capped(GROWN_LEASE);
    }

    fn capped(&self, lease: Duration) -> Duration {
        self.lease_cap().map_or(lease, |cap| lease.min(cap))
    }

    /// Returns the longest lease that `max_hold` allows, if it limits the lease.
    pub(crate) fn lease_cap(&self) -> Option<Duration> {
        let max_hold = self.max_hold.filter(|_| self.lease_kind == LeaseKind::Renewed)?;
        Some(max_hold.saturating_add(MAX_HOLD_ALLOWANCE).max(self.min_hold))
    }

    /// Returns the schedule of a hold that starts at `now`.
    pub(crate) fn schedule(&self, now: Moment, first_renewal: Moment, deadline: Moment) -> Schedule {
        let mut schedule = Schedule::new(self.lease_kind, self.lease, first_renewal, deadline);
        if self.lease_may_grow && self.grown_lease > self.lease {
            schedule.allow_growth(now, self.grown_lease);
        }
        schedule
    }

    /// Returns the limits of a hold that starts at `now`.
    pub(crate) fn limit(&self, now: Moment) -> Limit {
        Limit::new(now, self.max_hold, self.stall_after)
    }

    /// Returns the options for a lock that a multi-lock holds while it acquires its other locks. That can take any
    /// time, so the lease is renewed, and `max_hold` and `stall_after` are off. `min_hold` is off so that a failed
    /// attempt reserves nothing. The real options are applied once all locks are held.
    pub(crate) fn provisional(&self) -> Self {
        Self {
            lease_kind: LeaseKind::Renewed,
            max_hold: None,
            stall_after: None,
            min_hold: Duration::ZERO,
            // A lease that will become fixed is claimed first, because a claim in the background could extend it
            // afterwards.
            confirm_first: self.confirm_first || self.lease_kind == LeaseKind::Fixed,
            ..self.clone()
        }
    }

    /// Builds the request that extends a grant to the full lease.
    pub(crate) fn claim(&self, owner: OwnerId) -> Claim<'_> {
        Claim {
            keys: &self.keys,
            owner,
            lease: self.lease,
            fixed: self.lease_kind == LeaseKind::Fixed,
            holder_info: &self.holder_info,
        }
    }
}

//! The queue of releases for the cleanup task.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};

use super::pending_releases::PendingRelease;
use super::record::Record;
use super::spec::Spec;
use crate::backend::api::{Release, TOMBSTONE_TTL, Target};
use crate::base::{Class, Keys, LostReason, Moment, OwnerId};

/// The release of a hold or of a queue entry.
pub(crate) struct ReleaseJob {
    pub(crate) keys: Keys,
    pub(crate) owner: OwnerId,
    /// The release leaves a tombstone, because a request of this owner may still arrive.
    pub(crate) tombstone: bool,
    /// The owner was not queued, and its request for a hold has an unknown outcome.
    pub(crate) may_have_acquired: bool,
    pub(crate) kind: ReleaseKind,
    /// Set if the hold's work was dropped, and a write of it may still be in flight.
    pub(crate) not_before: Option<Moment>,
    /// Makes new requests for the lock wait for this release. It is kept until the release is answered or has failed
    /// twice, because the first attempt may have used a dead connection.
    pub(crate) pending: Option<PendingRelease>,
}

pub(crate) enum ReleaseKind {
    /// Removes only a queue entry, and reports a grant instead of releasing it. It is attempted once, because a
    /// departure follows if it fails.
    Withdrawal,
    /// Cleans up after an owner that never got a guard.
    Departure {
        /// The owner is known to block the lock, so the job does not wait for the window.
        has_won: bool,
        /// The options of a call that was queued. If the release finds a grant, that grant was wasted.
        waiter: Option<Arc<Spec>>,
        cause: LeaveCause,
    },
    /// Releases a hold. The server keeps the lock unavailable until `min_hold` after its acquisition.
    Hold { min_hold: Duration, end: HoldEnding },
}

/// Why an owner leaves without a hold.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LeaveCause {
    /// The caller has dropped the call before its time limit.
    Dropped,
    /// The call has failed, has reached its limit, or continues as a new owner.
    Other,
}

pub(crate) enum HoldEnding {
    /// The holder knows how its hold has ended, or has already sent a release.
    Reported,
    /// The guard was dropped. If the release finds the hold missing before its `deadline`, the cleanup task reports the
    /// loss. After that, the lease may simply have expired.
    Dropped { class: Class, deadline: Moment },
    /// A quorum hold was lost, which its holder may not have noticed. The release waits until the `deadline`, so that the
    /// remaining votes keep other clients out.
    LostMajority { deadline: Moment },
}

impl ReleaseJob {
    pub(crate) fn new(keys: &Keys, owner: OwnerId, kind: ReleaseKind) -> Self {
        Self {
            keys: keys.clone(),
            owner,
            tombstone: false,
            may_have_acquired: false,
            kind,
            not_before: None,
            pending: None,
        }
    }

    /// Releases a grant or a lease under which no work was done.
    pub(crate) fn for_unused_win(keys: &Keys, owner: OwnerId) -> Self {
        Self::new(
            keys,
            owner,
            ReleaseKind::Departure { has_won: true, waiter: None, cause: LeaveCause::Other },
        )
    }

    /// Releases a hold that has ended.
    pub(crate) fn for_hold(record: &Record, end: HoldEnding) -> Self {
        // A lease that expires frees the lock regardless of `min_hold`. The server keeps the hold slightly beyond the
        // client's deadline, so a release with `min_hold` could still reserve the lock. `Unreachable` also means that
        // the deadline has passed, in that case after a failed renewal.
        let expired = matches!(record.lost_reason(), Some(LostReason::Expired | LostReason::Unreachable));
        let min_hold = if expired { Duration::ZERO } else { record.min_hold() };
        let job = Self::new(&record.keys, record.owner, ReleaseKind::Hold { min_hold, end });
        Self { tombstone: record.needs_tombstone, ..job }
    }

    pub(crate) fn is_withdrawal(&self) -> bool {
        matches!(self.kind, ReleaseKind::Withdrawal)
    }

    /// Returns `true` if no other waiter is known to be delayed while the job waits for the window.
    pub(crate) fn waits_for_room(&self) -> bool {
        matches!(self.kind, ReleaseKind::Withdrawal | ReleaseKind::Departure { has_won: false, .. })
    }

    /// Returns `true` if the owner is expected to have left no more than a queue entry.
    pub(crate) fn is_for_queue_entry(&self) -> bool {
        self.waits_for_room() && !self.may_have_acquired
    }

    pub(crate) fn request(&self) -> Release<'_> {
        let (target, min_hold) = match self.kind {
            ReleaseKind::Withdrawal => (Target::Waiter(self.owner), Duration::ZERO),
            ReleaseKind::Departure { .. } => (Target::Own(self.owner), Duration::ZERO),
            ReleaseKind::Hold { min_hold, .. } => (Target::Own(self.owner), min_hold),
        };
        Release { keys: &self.keys, target, tombstone: self.tombstone.then_some(TOMBSTONE_TTL), min_hold }
    }
}

/// Sends jobs to the cleanup task, and counts unfinished releases so that closing can wait for them.
pub(crate) struct CleanupQueue {
    jobs: mpsc::UnboundedSender<ReleaseJob>,
    /// The count that `idle` waits on. It includes the releases that callers send themselves.
    unfinished: watch::Sender<usize>,
}

impl CleanupQueue {
    pub(crate) fn new(jobs: mpsc::UnboundedSender<ReleaseJob>) -> Self {
        Self { jobs, unfinished: watch::Sender::new(0) }
    }

    /// Queues a job, without blocking or needing a runtime. If the cleanup task has ended, the job is dropped and
    /// the lease expires.
    pub(crate) fn push(&self, job: ReleaseJob) {
        // Counted before it is sent, because the cleanup task may finish the job before `send` returns.
        self.release_started();
        if self.jobs.send(job).is_err() {
            self.release_finished();
        }
    }

    /// Counts a release that `idle` must wait for. Each call needs a matching `release_finished`.
    pub(crate) fn release_started(&self) {
        self.update_unfinished(|count| count + 1);
    }

    pub(crate) fn release_finished(&self) {
        // The count is already zero after `abandon`.
        self.update_unfinished(|count| count.saturating_sub(1));
    }

    /// Notifies [`idle`](Self::idle) only at zero, because a notification takes several locks.
    fn update_unfinished(&self, update: impl FnOnce(usize) -> usize) {
        self.unfinished.send_if_modified(|count| {
            *count = update(*count);
            *count == 0
        });
    }

    /// Stops waiting for the unfinished releases.
    pub(crate) fn abandon(&self) {
        self.unfinished.send_replace(0);
    }

    /// Waits until all releases have finished.
    pub(crate) async fn idle(&self) {
        let _ = self.unfinished.subscribe().wait_for(|count| *count == 0).await;
    }
}

//! The queue of releases for the cleanup task.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};

use super::pending_requests::PendingRequest;
use super::record::Record;
use super::spec::Spec;
use crate::backend::api::{Release, TOMBSTONE_TTL, Target};
use crate::base::{Class, Keys, LostReason, Moment, OwnerId};

/// The release of a hold or of a queue entry.
#[allow(clippy::struct_excessive_bools, reason = "the flags are independent of each other")]
pub(crate) struct ReleaseJob {
    pub(crate) keys: Keys,
    pub(crate) owner: OwnerId,
    /// The release leaves a tombstone, because a request of this owner may still arrive.
    pub(crate) tombstone: bool,
    /// Only a queue entry is removed, and a grant is reported instead of released. It is attempted once, because a
    /// release follows if it fails.
    pub(crate) is_withdrawal: bool,
    /// The owner never got a guard, so it usually has only a queue entry. A new wait can then often be sent without
    /// waiting for this release.
    pub(crate) is_departure: bool,
    /// The owner is not known to have a hold or a grant, so no other waiter is delayed if the job waits for the window.
    pub(crate) waits_for_room: bool,
    /// The options of a call that has left the queue. If the release finds a grant, that grant was wasted.
    pub(crate) waiter: Option<Arc<Spec>>,
    /// The server keeps the lock unavailable until this long after its acquisition.
    pub(crate) min_hold: Duration,
    /// The metrics label and the deadline of a hold whose guard was dropped. If the release finds the hold missing
    /// before that deadline, the cleanup task reports the loss. After it, the lease may simply have expired.
    pub(crate) report_loss: Option<(Class, Moment)>,
    /// The release is not sent before this time. The remaining votes of a lost quorum hold thus keep other clients out
    /// until its deadline, because the holder may not have noticed the loss.
    pub(crate) not_before: Option<Moment>,
    /// Makes new requests for the lock wait for this release. It is kept until the release is answered or has failed
    /// twice, because the first attempt may have used a dead connection.
    pub(crate) pending: Option<PendingRequest>,
}

impl ReleaseJob {
    /// Releases an owner that did no work under the lock, so `min_hold` does not apply. `tombstone` must be `true` if a
    /// request of the owner may still reach the server.
    pub(crate) fn for_owner(keys: &Keys, owner: OwnerId, tombstone: bool) -> Self {
        let keys = keys.clone();
        let min_hold = Duration::ZERO;
        Self {
            keys,
            owner,
            tombstone,
            is_withdrawal: false,
            is_departure: true,
            waits_for_room: false,
            waiter: None,
            min_hold,
            report_loss: None,
            not_before: None,
            pending: None,
        }
    }

    /// Removes a waiter from the queue, unless it has a grant.
    pub(crate) fn withdrawal(keys: &Keys, owner: OwnerId) -> Self {
        Self { is_withdrawal: true, waits_for_room: true, ..Self::for_owner(keys, owner, false) }
    }

    /// Releases a hold that has ended.
    pub(crate) fn for_hold(record: &Record) -> Self {
        // A lease that expires frees the lock regardless of `min_hold`. The server keeps the hold slightly beyond the
        // client's deadline, so a release with `min_hold` could still reserve the lock. `Unreachable` also means that
        // the deadline has passed, in that case after a failed renewal.
        let expired = matches!(record.lost_reason(), Some(LostReason::Expired | LostReason::Unreachable));
        let min_hold = if expired { Duration::ZERO } else { record.min_hold() };
        Self {
            min_hold,
            is_departure: false,
            ..Self::for_owner(&record.keys, record.owner, record.needs_tombstone)
        }
    }

    pub(crate) fn request(&self) -> Release<'_> {
        // `Waiter` removes only a queue entry, and keeps a grant. `Own` removes the owner's hold or queue entry.
        let target = if self.is_withdrawal { Target::Waiter(self.owner) } else { Target::Own(self.owner) };
        Release {
            keys: &self.keys,
            target,
            tombstone: self.tombstone.then_some(TOMBSTONE_TTL),
            min_hold: self.min_hold,
        }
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

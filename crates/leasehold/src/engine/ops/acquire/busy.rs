//! Decides whether a call that ends without the lock reports a busy lock or an outage.
//!
//! A lock is busy only if a reply from about the time of the limit shows that. An earlier reply proves nothing, because
//! the holder may have left while the network was silent.
//!
//! Replicas are *required* if the client counts a hold only once they have acknowledged it. While required replicas are
//! missing, each contender holds the lock on the primary until its request fails. It looks like a holder, although
//! nobody can use the lock.

use std::time::Duration;

use super::acquisition::{Acquired, Acquisition};
use crate::backend::api::{BackendError, BackendErrorKind};
use crate::base::{Kind, Moment};
use crate::engine::state::Sighting;
use crate::engine::state::waitlist::{PendingAcquire, Stage};
use crate::types::{Busy, Error, ErrorKind, Phase};

/// How long before the limit a request may have been sent, if its reply is to describe the moment of the limit.
pub(crate) const MAX_AGE_OF_BUSY: Duration = Duration::from_millis(100);

/// Returns the error for a call that only the hold of its own earlier owner blocks.
pub(in crate::engine::ops) fn unreleased_attempt() -> BackendError {
    let message = "an earlier attempt of this call has not been released yet";
    BackendError::maybe_applied(BackendErrorKind::Unavailable, message)
}

impl Acquisition<'_> {
    /// Records the holder that the reply to a request for several locks has shown. Returns what the call may report, or
    /// `None` if that holder is an earlier owner of this call.
    pub(in crate::engine::ops) fn note_busy(&self, busy: Busy, sent: Moment) -> Result<Option<Busy>, Error> {
        self.context.table().waitlist.on_blocker(self.owner, Some(Sighting { busy, at: sent }));
        self.read(|pending| pending.busy().cloned())
    }

    /// Returns what blocked the caller at its time limit, or `None` if no reply from about that time shows it.
    ///
    /// Fails with the error of the latest request, if that failed.
    pub(super) fn busy_at_limit(&self) -> Result<Option<Busy>, Error> {
        if let Some(error) = self.last_error() {
            return Err(self.error(error));
        }
        self.read(|pending| {
            let sighting = pending.sighting()?;
            (sighting.at + MAX_AGE_OF_BUSY >= self.limit_at).then(|| sighting.busy.clone())
        })
    }

    /// Returns `busy` as the result, or an error if the required replicas are missing.
    pub(in crate::engine::ops) async fn confirm_busy<T>(&mut self, busy: Busy) -> Result<Acquired<T>, Error> {
        if self.needs_confirmation() {
            self.probe_replicas().await?;
        }
        Ok(Acquired::Busy(busy))
    }

    /// Leaves the queue, and fails if the required replicas are missing.
    pub(super) async fn probe_replicas(&mut self) -> Result<(), Error> {
        // A grant that arrived during the probe would block the lock without being used.
        self.leave();
        // The probe tests whether the server could give a hold now, and stores nothing. Only missing replicas cast doubt on
        // a busy lock, so other errors are ignored.
        match self.context.backend.probe(&self.spec.keys, self.context.settings.command_timeout).await {
            Err(error) if error.kind == BackendErrorKind::Unacknowledged => Err(self.error(error)),
            _ => Ok(()),
        }
    }

    /// Returns `true` if `confirm_busy` must check that the replicas acknowledge writes.
    pub(super) fn needs_confirmation(&self) -> bool {
        let backend = &self.context.backend;
        // Callers only wait for a latch or barrier to open, and never hold it.
        let has_holders = !matches!(self.spec.keys.kind(), Kind::Latch | Kind::Barrier);
        // A client that counts its replicas soon stops waiting for a missing one, so only a late one casts doubt.
        let has_fixed_count = backend.capabilities().ack_timeout.is_some();
        has_holders && (has_fixed_count || backend.status(&self.spec.keys).is_ack_overdue)
    }

    /// Returns what a call with a time limit reports. `result` is `None` if its grace period has ended first.
    pub(super) fn result_of_limited_call<T>(
        &self,
        result: Option<Result<Acquired<T>, Error>>,
    ) -> Result<Acquired<T>, Error> {
        match result {
            // A caller with a time limit already handles `Busy`, so a full queue is not an error for it.
            Some(Err(error)) if error.kind() == ErrorKind::QueueFull => {
                self.busy().map(Acquired::Busy).ok_or(error)
            }
            Some(result) => result,
            None => self.busy_after_grace().map(Acquired::Busy),
        }
    }

    /// Returns what blocked a call whose grace period has ended, or an error if no recent reply shows a holder.
    fn busy_after_grace(&self) -> Result<Busy, Error> {
        if self.has_left() {
            // The owner has been cleaned up, and only `confirm_busy` still waits after that. The server replied before
            // its probe, so it is the replicas that are late.
            let message = "the replicas did not acknowledge a write before the time limit";
            return Err(self.error(BackendError::not_applied(BackendErrorKind::Unacknowledged, message)));
        }
        let busy = self.busy_at_limit()?;
        // `Withdrawing` means that only the reply to the withdrawal is missing. The caller has already given up, so a
        // recent sighting is enough. In other stages, the call has won the lock or still awaits a request that could
        // win it, so the sighting may be out of date.
        let is_withdrawing = matches!(self.stage()?, Stage::Withdrawing);
        // If replicas are required, `Busy` also needs the probe of `confirm_busy`, for which no time is left.
        busy.filter(|_| is_withdrawing && !self.needs_confirmation()).ok_or_else(|| self.no_reply_error())
    }

    /// Prepares a waiter that has reached its limit for a last try, which does not join the queue.
    pub(super) fn leave_queue_and_try(&mut self) -> Result<(), Error> {
        // The phase only labels errors. A failure of the last try is reported as part of the wait.
        self.phase = Phase::Wait;
        // Keeping the owner lets the try find a grant that the client has missed. A new owner is needed on a quorum,
        // where a failed attempt may leave tombstones. It is also needed if an earlier request may still arrive,
        // because that request could queue the owner again.
        let needs_new_owner =
            self.context.backend.capabilities().is_quorum || self.read(PendingAcquire::needs_tombstone)?;
        if needs_new_owner {
            // Releases the current owner and continues as a new one.
            self.restart()?;
        }
        // The owner gets no further grants, and no rechecks, which would queue it again.
        self.context.table().waitlist.stop_waiting(self.owner.count);
        Ok(())
    }

    /// Returns the error for a call whose time has run out before the server replied.
    pub(super) fn no_reply_error(&self) -> Error {
        let server = self.context.backend.address_of(&self.spec.keys);
        if self.context.backend.status(&self.spec.keys).has_restarted {
            return self.error(BackendError::restarted(&server));
        }
        if !self.admission.is_admitted() {
            return self.error(BackendError::overloaded(&server));
        }
        if self.context.backend.status(&self.spec.keys).is_ack_overdue {
            let message =
                format!("the replicas of {server} did not acknowledge a write before the time limit");
            return self.error(BackendError::maybe_applied(BackendErrorKind::Unacknowledged, message));
        }
        let message = format!("{server} did not reply before the time limit");
        self.error(BackendError::maybe_applied(BackendErrorKind::TimedOut, message))
    }
}

//! Acquires several locks with one script, or starts their terms together after separate acquisitions.
//!
//! Locks that are acquired one by one are renewed meanwhile, even if their lease is fixed, so that the first does not
//! expire while the call waits for the last. Once all are held, a fixed lease is renewed for the last time, and
//! `max_hold` starts.
//!
//! A hold's *terms* are its lease kind (renewed or fixed), its limits (`max_hold` and `stall_after`) and its
//! `min_hold`. *Provisional* terms are a renewed lease with no limit and no minimum.

use std::sync::Arc;
use std::time::Duration;

use tracing::debug;

use super::acquire::acquisition::{Accepted, Acquired, Acquisition};
use super::acquire::busy::unreleased_attempt;
use super::acquire::try_acquire::try_now;
use super::release::release_in_background;
use super::retry::may_retry;
use crate::backend::api::{AcquireAll, AcquireAllReply};
use crate::base::{Moment, OwnerId};
use crate::engine::context::Context;
use crate::engine::state::waitlist::{FullLease, RequestEnd, foreign_data_error};
use crate::engine::state::{Record, Spec};
use crate::types::{Error, ErrorKind, Phase};

/// The owners of a multi-lock's first try.
///
/// The call may go on to acquire its locks one by one. Those acquisitions do not know these owners, whose releases may not
/// have arrived yet.
pub(crate) struct TriedOwners<'a> {
    context: &'a Context,
    started: Moment,
    owners: Vec<OwnerId>,
}

impl<'a> TriedOwners<'a> {
    pub(crate) fn new(context: &'a Context) -> Self {
        Self { context, started: context.now(), owners: Vec::new() }
    }

    /// Replaces a `Busy` that names one of these owners with `Unavailable`. Returns any other error unchanged.
    pub(crate) fn replace_own_busy(&self, error: Error) -> Error {
        match error.busy() {
            Some(busy) if busy.holder_id().is_some_and(|holder| self.owners.contains(&holder)) => {
                let elapsed = self.context.now().since(self.started);
                let error = Error::from(unreleased_attempt()).with_lock(busy.lock());
                error.at(Phase::Acquire, self.context.backend.address(), elapsed)
            }
            _ => error,
        }
    }
}

/// Tries one lock of a set that no single script can acquire.
pub(crate) async fn try_acquire_one(
    context: &Context,
    spec: &Arc<Spec>,
    tried: &mut TriedOwners<'_>,
) -> Result<Acquired, Error> {
    let mut acquisition = Acquisition::new(context, spec)?;
    acquisition.admission.limit_to_attempts();
    context.earlier_releases(&spec.keys).await;
    let result = try_now(&mut acquisition).await;
    tried.owners.push(acquisition.owner);
    tried.owners.extend(acquisition.former_owners());
    result
}

/// Acquires all locks if all are free, and otherwise reports the first busy one. All get the lease of the first.
///
/// Each lock has its own [`Acquisition`], which cleans up after a failure or cancellation.
pub(crate) async fn try_acquire_all(
    context: &Context,
    specs: &[Arc<Spec>],
    tried: &mut TriedOwners<'_>,
) -> Result<Acquired<Vec<Arc<Record>>>, Error> {
    // The locks share one request, so the first also stands for all of them in errors that concern no particular lock.
    let Some(first) = specs.first() else { return Ok(Acquired::Held(Vec::new())) };
    // Fails on a quorum, because one server must acquire all locks atomically.
    let backend = context.backend.require_extended()?;
    let mut all = Vec::new();
    for spec in specs {
        all.push(Acquisition::new(context, spec)?);
        // Waits for this client's background releases of the lock, which would otherwise make it look busy.
        context.earlier_releases(&spec.keys).await;
    }
    all[0].admission.limit_to_attempts();
    let mut retry = 0;
    loop {
        // This waits for a connection and for room in its window, so the retry below needs no backoff.
        match all[0].admission.admit_when_connected().await {
            Ok(()) => {}
            Err(error) if error.is_temporary() && may_retry(retry) => {
                retry += 1;
                continue;
            }
            Err(error) => return Err(all[0].error(error)),
        }
        let mut locks = Vec::new();
        let mut sent = Vec::new();
        for acquisition in &all {
            locks.push((&acquisition.spec.keys, acquisition.owner));
            tried.owners.push(acquisition.owner);
            sent.push(acquisition.begin_other_request()?);
        }
        let request = AcquireAll { locks, lease: first.lease, holder_info: &first.holder_info };
        let result = backend.acquire_all(request, context.settings.command_timeout).await;
        let result = result.map(|reply| reply.body);
        let end = match &result {
            Ok(AcquireAllReply::Held(_) | AcquireAllReply::OwnerEnded) => RequestEnd::Applied,
            Ok(AcquireAllReply::Busy(..) | AcquireAllReply::Refused(..)) => RequestEnd::Rejected,
            Err(error) => RequestEnd::Failed(error),
        };
        all.iter().try_for_each(|acquisition| acquisition.end_other_request(end))?;
        match result {
            Ok(AcquireAllReply::Held(leases)) => match accept_all(context, &mut all, sent, leases)? {
                Ok(records) => return Ok(Acquired::Held(records)),
                // The reply came too late, and the holds that had started are being released. An owner is never reused
                // after its release, so the retry needs new owners.
                Err(_) if may_retry(retry) => all.iter_mut().try_for_each(Acquisition::restart)?,
                Err(too_late) => return Err(too_late),
            },
            // `contention` describes what blocks the lock at `index`. Here and below, an index that is out of range
            // falls back to the first lock, so that a malformed reply cannot cause a panic.
            Ok(AcquireAllReply::Busy(index, contention)) => {
                let blocked = all.get(index).unwrap_or(&all[0]);
                // The key holds another program's value that is not a lock or never expires, so waiting is useless.
                if let Some(message) = foreign_data_error(&contention) {
                    return Err(blocked.annotate(Error::new(ErrorKind::Foreign, message)));
                }
                match blocked.note_busy(contention, sent[0])? {
                    // Reports the lock as busy, unless the replicas that must acknowledge holds are missing.
                    Some(busy) => return all[0].confirm_busy(busy).await,
                    // The holder is an earlier owner of this call. The backoff below lets its release reach the server.
                    None if may_retry(retry) => {}
                    None => return Err(blocked.error(unreleased_attempt())),
                }
            }
            // The name at `index` is in use by another kind of primitive.
            Ok(AcquireAllReply::Refused(index, error)) => {
                return Err(all.get(index).unwrap_or(&all[0]).error(error));
            }
            // One of the owners has a tombstone. The reply does not say which, so all are replaced.
            Ok(AcquireAllReply::OwnerEnded) => {
                all[0].count_tombstone()?;
                all.iter_mut().try_for_each(Acquisition::restart)?;
                continue;
            }
            Err(error) if error.is_temporary() && may_retry(retry) => {
                debug!(locks = specs.len(), fault = %error, retry, "an acquire request for several locks failed");
            }
            Err(error) => return Err(all[0].error(error)),
        }
        context.back_off(retry).await;
        retry += 1;
    }
}

/// Gives holds that were acquired on [provisional](Spec::provisional) terms the lease kind and limit of `spec`, from
/// now. This sends no request, so the caller must have just renewed a fixed lease for it to have its full length.
pub(crate) fn start_terms<'a>(context: &Context, records: impl Iterator<Item = &'a Record>, spec: &Spec) {
    let now = context.now();
    let limit = spec.limit(now);
    for record in records {
        context.table().update_hold(record.owner.count, |hold| {
            hold.schedule.set_kind(spec.lease_kind);
            record.set_limit(limit.clone());
            record.set_min_hold(spec.min_hold);
            // The hold may have counted as long while it had no limit.
            hold.ages.update(record, spec.lease_kind, now);
        });
    }
    // The new terms may need the renewal task's attention before it plans to wake.
    context.wake_renewal.notify_one();
}

/// Starts all holds or none. The inner error means that the reply came too late, which is worth a retry.
///
/// For each acquisition, `sent` has the time of its request, and `leases` has its token and remaining lease.
fn accept_all(
    context: &Context,
    acquisitions: &mut [Acquisition<'_>],
    sent: Vec<Moment>,
    leases: Vec<(u64, Duration)>,
) -> Result<Result<Vec<Arc<Record>>, Error>, Error> {
    let mut started = UnguardedHolds { context, records: Vec::new() };
    for ((acquisition, sent), (token, remaining)) in acquisitions.iter_mut().zip(sent).zip(leases) {
        // Starts the hold, unless less than half of the lease is left.
        match acquisition.accept(FullLease { sent, token, remaining, number: None })? {
            Accepted::Held(record) => started.records.push(record),
            _ => return Ok(Err(acquisition.too_late_error())),
        }
    }
    // Taking the records leaves nothing for `UnguardedHolds` to release.
    Ok(Ok(std::mem::take(&mut started.records)))
}

/// Releases holds that have no guard yet after an error or a panic. They would otherwise be renewed indefinitely.
struct UnguardedHolds<'a> {
    /// The client that sends the releases.
    context: &'a Context,
    /// The holds to release on drop. Emptied once all have started.
    records: Vec<Arc<Record>>,
}

impl Drop for UnguardedHolds<'_> {
    fn drop(&mut self) {
        for record in &self.records {
            release_in_background(self.context, record);
        }
    }
}

//! The release that somebody waits for, and what is left to the janitor.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use tracing::{debug, trace, warn};

use super::context::{Context, survived};
use super::pending::PendingRelease;
use super::record::Record;
use crate::backend::api::{BackendError, Found, Release, ReleaseReply, Reply, Target};
use crate::base::clock::{self, Moment};
use crate::base::key::Keys;
use crate::base::metrics::{self, Class};
use crate::base::outcome::{HoldState, LostReason, Outcome};
use crate::base::owner::OwnerId;
use crate::types::error::{Error, Phase};

/// How long the server refuses a late `take` of an owner that has ended: longer than any request can
/// stay under way, reconnects included.
pub(super) const TOMBSTONE: Duration = Duration::from_secs(60);

/// Tries of one release before its caller is told that the outcome is unknown.
const TRIES: u32 = 3;

/// A pass for the janitor. It is not given up while the client lives: a lease may end later than this client knows, and
/// none ends a place in the queue, where others of this client keep it alive.
pub(crate) struct Job {
    pub(super) keys: Keys,
    pub(super) owner: OwnerId,
    pub(super) tombstone: bool,
    pub(super) min_hold: Duration,
    /// Of a hold that was whole as far as anybody knew, and that nobody waits for: until when it may turn out to have been
    /// lost.
    pub(super) whole: Option<(Class, Moment)>,
    /// It is not passed before.
    pub(super) after: Moment,
    /// Held until the release is answered or has failed twice.
    pub(super) pending: Option<PendingRelease>,
}

impl Job {
    /// The pass of a hold that is over.
    pub(crate) fn of_hold(record: &Record) -> Self {
        // A lease that has ended here has a moment left at the server, and whatever ends so does not rest.
        let ended = matches!(record.lost_reason(), Some(LostReason::Expired | LostReason::Unreachable));
        Self {
            keys: record.keys.clone(),
            owner: record.owner,
            tombstone: record.unsure,
            min_hold: if ended { Duration::ZERO } else { record.min_hold() },
            whole: None,
            after: Moment::default(),
            pending: None,
        }
    }

    /// Too few servers have the hold. Those that do keep everybody else out for as long as its holder was promised, who may
    /// not have looked yet.
    pub(crate) fn of_remains(record: &Record) -> Self {
        Self { after: record.deadline(), ..Self::of_hold(record) }
    }

    /// The pass of an owner that never came to hold, as far as it knows.
    pub(crate) fn of_owner(keys: &Keys, owner: OwnerId, tombstone: bool) -> Self {
        // Nothing was done under it: whoever is next need not wait.
        let min_hold = Duration::ZERO;
        Self {
            keys: keys.clone(),
            owner,
            tombstone,
            min_hold,
            whole: None,
            after: Moment::default(),
            pending: None,
        }
    }
}

/// Sends one pass and takes in what its reply tells.
pub(super) async fn pass(
    context: &Context,
    keys: &Keys,
    owner: OwnerId,
    tombstone: bool,
    min_hold: Duration,
) -> Result<ReleaseReply, BackendError> {
    let tombstone = tombstone.then_some(TOMBSTONE);
    let request = Release { keys, target: Target::Own(owner), tombstone, min_hold };
    let sent = clock::now();
    let reply: Reply<ReleaseReply> =
        context.backend.release(request, context.settings.command_timeout).await?;
    context.table().waited.note_pass(keys, clock::now);
    let plain = matches!(&reply.body, ReleaseReply::Released { broken: None, rest } if rest.is_zero());
    if !plain || reply.more || !reply.grants.is_empty() {
        follow_up(context, keys, owner, sent, &reply);
    }
    Ok(reply.body)
}

/// What the reply to a pass means for this client's other owners.
#[cold]
fn follow_up(context: &Context, keys: &Keys, owner: OwnerId, sent: Moment, reply: &Reply<ReleaseReply>) {
    match &reply.body {
        ReleaseReply::Released { broken: Some(broken), .. } => {
            warn!(lock = keys.name(), %owner, broken, "released, but waiters could not be told");
        }
        // The next waiter may be one of ours, and this reply all that it is told.
        ReleaseReply::Released { rest, .. } if !rest.is_zero() => context.check_in_time(keys, *rest),
        ReleaseReply::NotHeld { queued: true, .. } => trace!(lock = keys.name(), %owner, "left the queue"),
        body => trace!(lock = keys.name(), %owner, ?body, "passed"),
    }
    context.all_granted(&reply.grants, Some(sent));
    if reply.more {
        context.serve_on(keys);
    }
}

/// Releases a hold whose last guard is leaving.
///
/// Dropping the future leaves the rest to the janitor.
pub(crate) async fn release(context: &Arc<Context>, record: &Arc<Record>) -> Result<Outcome, Error> {
    let began = clock::now();
    if let HoldState::Lost(reason) = context.stand_at(record, began) {
        return Ok(Outcome::Lost(reason));
    }
    let Some(parting) = Parting::begin(context, record) else {
        return Ok(record.lost_reason().map_or(Outcome::Unknown, Outcome::Lost));
    };
    match parting.send().await {
        Ok(passed) => Ok(parting.finish(outcome(&passed, false))),
        Err(fault) => Box::pin(release_again(parting, fault, began)).await,
    }
}

/// The tries behind one that failed.
async fn release_again(
    parting: Parting<'_>,
    mut fault: BackendError,
    began: Moment,
) -> Result<Outcome, Error> {
    let Parting { context, record } = parting;
    for attempt in 0.. {
        debug!(lock = record.keys.name(), owner = %record.owner, %fault, attempt, "release failed");
        if !fault.is_temporary() {
            let elapsed = clock::now().since(began);
            let error = Error::from(fault).with_lock(record.keys.name());
            return Err(error.at(Phase::Release, context.backend.address(), elapsed));
        }
        if attempt + 1 == TRIES {
            break;
        }
        tokio::time::sleep(context.settings.backoff.delay(attempt, &context.chance)).await;
        match parting.send().await {
            Ok(passed) => return Ok(parting.finish(outcome(&passed, true))),
            Err(next) => fault = next,
        }
    }
    Ok(Outcome::Unknown)
}

/// A loss that nobody had noticed before the release.
#[cold]
pub(super) fn found_lost(class: &Class, keys: &Keys, owner: OwnerId, reason: LostReason) {
    metrics::lost(class, reason);
    warn!(lock = keys.name(), %owner, %reason, "lock lost; its release found that out");
}

/// What a pass answered, for the one who released. A repeated request proves less: the first may
/// have released, and somebody else's turn have come and gone since.
pub(super) fn outcome(passed: &ReleaseReply, repeated: bool) -> Outcome {
    match passed {
        ReleaseReply::Released { .. } => Outcome::Released,
        ReleaseReply::NotHeld { before: true, .. } if repeated => Outcome::Released,
        ReleaseReply::NotHeld { .. } if repeated => Outcome::Unknown,
        ReleaseReply::NotHeld { found: Found::Absent, .. } => Outcome::Lost(LostReason::Gone),
        ReleaseReply::NotHeld { .. } => Outcome::Lost(LostReason::Taken),
    }
}

/// The undo of a release: while it lives unfinished, its drop hands the pass to the janitor.
struct Parting<'a> {
    context: &'a Context,
    record: &'a Arc<Record>,
}

impl<'a> Parting<'a> {
    #[inline]
    fn begin(context: &'a Context, record: &'a Arc<Record>) -> Option<Self> {
        if !record.end() {
            return None;
        }
        context.janitor.expect(1);
        context.table().begin_pass(record.owner.count);
        record.tell();
        Some(Self { context, record })
    }

    /// Nothing was sent for it yet.
    fn pass_later(self) {
        let whole = Some((self.record.class.clone(), self.record.deadline()));
        self.context.pass_later(Job { whole, ..Job::of_hold(self.record) });
        self.context.janitor.done();
        std::mem::forget(self);
    }

    #[inline]
    fn send(&self) -> impl Future<Output = Result<ReleaseReply, BackendError>> + use<'a> {
        let Self { context, record } = *self;
        pass(context, &record.keys, record.owner, record.unsure, record.min_hold())
    }

    #[inline]
    fn finish(self, outcome: Outcome) -> Outcome {
        let Self { context, record } = self;
        context.table().end_pass(record.owner.count);
        context.janitor.done();
        std::mem::forget(self);
        if let Outcome::Lost(reason) = outcome {
            found_lost(&record.class, &record.keys, record.owner, reason);
        }
        let held_for = || clock::now().since(record.since);
        debug!(lock = record.keys.name(), owner = %record.owner, token = record.sequence(), held_for = ?held_for(), ?outcome, "released");
        outcome
    }
}

impl Drop for Parting<'_> {
    fn drop(&mut self) {
        self.context.pass_later(Job::of_hold(self.record));
        self.context.janitor.done();
    }
}

impl Context {
    /// A script had more to hand over than one may: the pass of an owner that never was goes on with it.
    pub(crate) fn serve_on(&self, keys: &Keys) {
        self.pass_later(Job::of_owner(keys, self.fresh_owner(), false));
    }

    /// Releases a hold in the background: what the drop of its last guard does. Never blocks, never
    /// panics, needs no runtime.
    pub(crate) fn release_later(&self, record: &Arc<Record>) {
        // It may have ended before, and nobody has looked. Whoever listens to events may panic.
        survived("drop", catch_unwind(AssertUnwindSafe(|| self.stand(record))));
        if let Some(parting) = Parting::begin(self, record) {
            parting.pass_later();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_that_was_repeated_proves_less() {
        let not = |before, found| ReleaseReply::NotHeld { queued: false, before, found };
        let (gone, taken) = (Outcome::Lost(LostReason::Gone), Outcome::Lost(LostReason::Taken));
        for (passed, first, repeated) in [
            (
                ReleaseReply::Released { broken: None, rest: Duration::ZERO },
                Outcome::Released,
                Outcome::Released,
            ),
            (not(true, Found::Other), taken, Outcome::Released),
            (not(false, Found::Other), taken, Outcome::Unknown),
            (not(false, Found::Absent), gone, Outcome::Unknown),
        ] {
            assert_eq!((outcome(&passed, false), outcome(&passed, true)), (first, repeated), "{passed:?}");
        }
    }
}

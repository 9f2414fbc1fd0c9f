//! An owner's place in the table while it asks for a lock, and the undo of its acquisition.

use std::sync::Arc;
use std::time::Duration;

use tracing::{debug, warn};

use super::alarm::FIRST;
use super::context::Context;
use super::pending_acquire::{PendingAcquire, Seen, ServerResidue, Spec, Stage};
use super::record::Record;
use super::release::Job;
use super::table::State;
use crate::backend::api::{BackendError, BackendErrorKind, Ticket};
use crate::base::clock::{self, Moment};
use crate::base::key::Kind;
use crate::base::metrics;
use crate::base::owner::OwnerId;
use crate::lease::{self, Early, HandedOver, Schedule, Told};
use crate::types::busy::Busy;
use crate::types::error::{Error, Phase as At};

/// What came of a hold that was won.
pub(crate) enum Won {
    Held(Arc<Record>),
    /// So much of the lease was over when the answer came that it is given back.
    TooLate,
    /// Enough is left, but the request was first sent too long ago to count on it: a fresh one tells.
    Stale,
    /// The server says that it is not ours.
    NotOurs,
}

/// How far an acquisition has come towards waiting. It never goes back.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    /// Nothing that it sends enters a queue.
    Tries,
    /// It is among its client's waiters, where a grant finds it.
    Waits,
    /// The lock was not free: the metrics count it as a waiter too.
    Stays,
}

/// An owner's place in the table, and the undo of its acquisition: when it is dropped before it
/// holds, the owner is out of the table and its pass with the janitor.
pub(crate) struct Acquisition {
    pub(crate) context: Arc<Context>,
    pub(crate) spec: Arc<Spec>,
    pub(crate) owner: OwnerId,
    role: Role,
    pub(crate) at: At,
    entered: Moment,
    seated: bool,
    unasked: bool,
    /// What earlier owners of this acquisition may have left.
    pub(super) earlier: ServerResidue,
}

impl Acquisition {
    #[inline]
    pub(crate) fn enter(context: &Arc<Context>, spec: &Arc<Spec>, waits: bool) -> Result<Self, Error> {
        let mut acquisition = Self {
            context: context.clone(),
            spec: spec.clone(),
            owner: context.fresh_owner(),
            role: if waits { Role::Waits } else { Role::Tries },
            at: At::Acquire,
            entered: clock::now(),
            seated: false,
            unasked: false,
            earlier: ServerResidue::None,
        };
        acquisition.sit(None)?;
        Ok(acquisition)
    }

    #[inline]
    fn sit(&mut self, ticket: Option<Ticket>) -> Result<(), Error> {
        let mut table = self.context.table();
        if table.closing {
            return Err(self.closed());
        }
        table.enter(self.owner.count, self.spec.clone(), self.role != Role::Tries, ticket);
        self.seated = true;
        if self.unasked
            && let Some(asking) = table.asking(self.owner.count)
        {
            asking.seen = Seen::Unasked;
        }
        Ok(())
    }

    /// It has tried so far, and is a waiter from now on: before any `take` that may enter the queue.
    #[inline]
    pub(crate) fn begin_wait(&mut self) {
        if self.role == Role::Tries {
            self.role = Role::Waits;
            self.context.table().begin_wait(self.owner.count);
        }
    }

    /// Its first answer was no hold. Who finds the lock free has not waited, and is not counted.
    #[cold]
    pub(crate) fn stay(&mut self) {
        self.begin_wait();
        if std::mem::replace(&mut self.role, Role::Stays) != Role::Stays {
            metrics::waiter_came(&self.spec.class);
            if self.context.table().holders.should_warn(&self.spec.keys, clock::now()) {
                warn!(
                    lock = self.spec.keys.name(),
                    "this task is waiting for a lock that it acquired and has not released; unless another task \
                     owns that guard, this can deadlock. To re-enter, use `Held::scope`, `Guard::reenter` or \
                     `Lock::acquire_as`"
                );
            }
        }
    }

    /// Whoever waits here will not ask what it waits for.
    #[inline]
    pub(crate) fn unasked(&mut self) -> Result<(), Error> {
        self.unasked = true;
        self.asking(|asking| asking.seen = Seen::Unasked)
    }

    /// Sends one `take` and takes its answer in.
    pub(crate) fn take(&mut self) -> impl Future<Output = ()> {
        self.take_as(self.role != Role::Tries)
    }

    /// The same as a try, from a seat that will wait: no queue entry, no push channel needed.
    pub(crate) fn take_without_waiting(&mut self) -> impl Future<Output = ()> {
        self.take_as(false)
    }

    async fn take_as(&mut self, waits: bool) {
        let back = self.context.back(&self.spec.keys).await;
        if let Some(call) = self.context.begin_take(self.owner, waits, false) {
            let answer = match back {
                None | Some(Ok(())) => self.context.send_take(&call).await,
                Some(Err(fault)) => Err(fault),
            };
            self.context.took(&call, answer);
        }
    }

    /// Reads or changes this owner's entry; `Closed` when the client has ended it.
    pub(crate) fn asking<T>(&self, change: impl FnOnce(&mut PendingAcquire) -> T) -> Result<T, Error> {
        let changed = self.context.table().asking(self.owner.count).map(change);
        changed.ok_or_else(|| self.closed())
    }

    pub(crate) fn stage(&self) -> Stage {
        self.context.table().asking(self.owner.count).map_or(Stage::Closed, |asking| asking.stage.clone())
    }

    /// Back to waiting for news, after news was dealt with.
    pub(crate) fn settle(&mut self) {
        let mut table = self.context.table();
        if table.asking(self.owner.count).is_some_and(|asking| !matches!(asking.stage, Stage::Closed)) {
            table.turn(self.owner.count, Stage::Waiting);
        }
    }

    pub(crate) fn seen(&self) -> Option<Busy> {
        self.context.table().asking(self.owner.count).and_then(|asking| asking.seen.last().cloned())
    }

    pub(crate) fn fault(&self) -> Option<BackendError> {
        self.context.table().asking(self.owner.count).and_then(|asking| asking.fault.clone())
    }

    /// The hold, if the last answer gave one that counts as it is. Else nothing has changed.
    #[inline]
    pub(crate) fn hold_if_won(&mut self) -> Result<Option<Arc<Record>>, Error> {
        let Some(&mut PendingAcquire {
            stage: Stage::Won { sent, token, remaining, unclaimed: false }, ..
        }) = self.context.table().asking(self.owner.count)
        else {
            return Ok(None);
        };
        Ok(if let Won::Held(record) = self.hold_in_time(sent, token, remaining)? {
            Some(record)
        } else {
            None
        })
    }

    /// A hold that a reply spoke of becomes ours, or is given back.
    pub(crate) async fn won(
        &mut self,
        sent: Moment,
        token: u64,
        remaining: Duration,
        unclaimed: bool,
    ) -> Result<Won, Error> {
        if !unclaimed {
            return self.hold(sent, token, remaining);
        }
        self.begin(HandedOver { token, remaining, told: Told::Reply { sent } }).await
    }

    /// Enters the hold into the table, unless too little of it is left.
    pub(crate) fn hold(&mut self, sent: Moment, token: u64, remaining: Duration) -> Result<Won, Error> {
        let won = self.hold_in_time(sent, token, remaining)?;
        if !matches!(won, Won::Held(_)) {
            debug!(lock = self.spec.keys.name(), owner = %self.owner, token, ?remaining, "won too late");
        }
        Ok(won)
    }

    fn hold_in_time(&mut self, sent: Moment, token: u64, remaining: Duration) -> Result<Won, Error> {
        let now = clock::now();
        let deadline = lease::deadline(sent, remaining, self.context.margin(now));
        if deadline.since(now) < self.spec.lease / 2 {
            let fresh = lease::deadline(now, remaining, self.context.margin(now)).since(now);
            return Ok(if fresh < self.spec.lease / 2 { Won::TooLate } else { Won::Stale });
        }
        let mut first = sent + self.spec.lease / 3;
        if self.spec.keys.kind() == Kind::Lock
            && self.context.backend.status(&self.spec.keys).tracks_changes
            && self.context.table().watched.has_room()
        {
            first = first.min(sent + FIRST);
        }
        self.enter_held(token, now, first, deadline, None)
    }

    /// The same for a hold that is still to be claimed: its watchdog does that.
    pub(crate) fn hold_early(&mut self, token: u64, early: Early) -> Result<Won, Error> {
        let spec = self.spec.clone();
        self.enter_held(token, clock::now(), early.claim_at, early.deadline, Some(spec))
    }

    fn enter_held(
        &mut self,
        token: u64,
        now: Moment,
        first: Moment,
        deadline: Moment,
        unclaimed: Option<Arc<Spec>>,
    ) -> Result<Won, Error> {
        let limit = self.spec.max_hold.map_or(Moment::NEVER, |limit| now + limit);
        let schedule = Schedule::new(self.spec.kind, self.spec.lease, first, deadline);
        let mut record = Record::new(self.spec.keys.clone(), self.owner, token, now, deadline)
            .map_err(|_| self.error(BackendError::garbled("take")))?
            .with_terms(self.spec.min_hold, limit, self.spec.share.count);
        // Before it is in the table: a subscriber may panic, and what has no guard yet would be renewed for ever.
        debug!(lock = self.spec.keys.name(), owner = %self.owner, token, waited = ?now.since(self.entered), lease = ?self.spec.lease, "acquired");
        let mut table = self.context.table();
        if table.closing {
            return Err(self.closed());
        }
        record.unsure = table.asking(self.owner.count).is_some_and(|asking| asking.needs_tombstone());
        record.class = self.spec.class.clone();
        let record = Arc::new(record);
        let first = table.hold(self.owner.count, record.clone(), schedule, unclaimed);
        drop(table);
        self.seated = false;
        if first {
            self.context.renewals.notify_one();
        }
        // The guard may be dropped outside this runtime, just before it shuts down.
        self.context.hooks.install();
        Ok(Won::Held(record))
    }

    /// Goes on as a fresh owner with the old ticket: an owner is dead after any pass.
    pub(crate) fn start_over(&mut self) -> Result<(), Error> {
        let known = self.context.table().asking(self.owner.count).map(|asking| {
            (asking.ticket, std::mem::replace(&mut asking.seen, Seen::Nothing), asking.fault.take())
        });
        let (ticket, seen, fault) = known.unwrap_or((None, Seen::Nothing, None));
        self.leave();
        self.owner = self.context.fresh_owner();
        self.sit(ticket)?;
        // Its caller may be told before there is another answer.
        self.asking(|asking| {
            asking.fault = fault;
            if !matches!(asking.seen, Seen::Unasked) {
                asking.seen = seen;
            }
        })
    }

    /// The same behind a pause. Without one the new owner is quicker than the pass of the old one, and finds the lock taken;
    /// and a server that was slow is asked again at once.
    pub(crate) async fn start_over_later(&mut self, retry: u32) -> Result<(), Error> {
        self.start_over()?;
        tokio::time::sleep(self.context.settings.backoff.delay(retry, &self.context.chance)).await;
        Ok(())
    }

    #[cold]
    fn leave(&mut self) {
        if std::mem::take(&mut self.seated) {
            let state = self.context.table().remove(self.owner.count);
            if let Some(State::PendingAcquire(asking)) = state
                && asking.trace != ServerResidue::None
            {
                self.earlier = asking.trace;
                let tombstone = asking.needs_tombstone();
                self.context.pass_later(Job::of_owner(&self.spec.keys, self.owner, tombstone));
            }
        }
    }

    // Errors, each with what a reader needs.

    #[cold]
    pub(crate) fn error(&self, fault: BackendError) -> Error {
        // Whatever is known of the last request, an earlier one may have run.
        let unsure =
            self.context.table().asking(self.owner.count).is_some_and(|asking| asking.needs_tombstone());
        self.place(Error::from(BackendError {
            may_have_run: fault.may_have_run || unsure || self.earlier != ServerResidue::None,
            ..fault
        }))
    }

    #[cold]
    pub(crate) fn closed(&self) -> Error {
        // Its owner is gone from the table, and what was sent for it with it.
        let closed = if self.seated || self.earlier != ServerResidue::None {
            Error::from(BackendError { may_have_run: true, ..BackendError::closed() })
        } else {
            Error::closed()
        };
        closed.with_lock(self.spec.keys.name())
    }

    pub(crate) fn hopeless(&self, why: &str) -> Error {
        self.place(Error::foreign(why))
    }

    pub(crate) fn queue_full(&self) -> Error {
        let seen = self.seen().map_or_else(|| "the queue is full".to_owned(), |busy| busy.to_string());
        self.place(Error::queue_full(seen))
    }

    pub(crate) fn too_late(&self) -> Error {
        let text = "the answer came when more than half of the lease was over".to_owned();
        // It was granted, and is being given back.
        self.error(BackendError { kind: BackendErrorKind::TimedOut, text, may_have_run: true })
    }

    pub(crate) fn place(&self, error: Error) -> Error {
        let elapsed = clock::now().since(self.entered);
        let queued = self.context.table().asking(self.owner.count).is_some_and(|asking| asking.queued);
        let at = if queued && self.at == At::Acquire { At::Wait } else { self.at };
        error.with_lock(self.spec.keys.name()).at(at, self.context.backend.address(), elapsed)
    }
}

impl Drop for Acquisition {
    #[inline]
    fn drop(&mut self) {
        if self.seated {
            self.leave();
        }
        if self.role == Role::Stays {
            metrics::waiter_left(&self.spec.class);
        }
    }
}

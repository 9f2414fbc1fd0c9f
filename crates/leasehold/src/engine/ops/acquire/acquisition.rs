//! One call that acquires a lock, and its cleanup if the call fails or is cancelled.

use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;

use tracing::{Span, debug, info, warn};

use super::wait_span;
use crate::backend::api::{BackendError, BackendErrorKind};
use crate::base::{Moment, OwnerId, metrics};
use crate::engine::context::Context;
use crate::engine::events::waitlist;
use crate::engine::ops::admission::CallAdmission;
use crate::engine::ops::retry::may_retry;
use crate::engine::ops::time_limit::TimeLimit;
use crate::engine::state::waitlist::{FullLease, PendingAcquire, Purpose, RequestEnd, Stage, Win};
use crate::engine::state::{
    CountedAges, Evidence, Hold, HolderKey, LeaveCause, Nesting, Record, Spec, TRACKING_DELAY, Unserved,
    UnservedCall, Weight, Work,
};
use crate::lease;
use crate::types::{Busy, Error, ErrorKind, Phase};

/// The result of an acquisition.
pub(crate) enum Acquired<T = Arc<Record>> {
    /// The call has succeeded. `T` is the hold's shared state, a list of them, or `()` for a wait that takes no hold.
    Held(T),
    /// The lock has another holder, and the caller did not wait, ran out of time or found the queue full.
    Busy(Busy),
}

/// The result of turning a lease from the server into a hold.
pub(crate) enum Accepted {
    Held(Arc<Record>),
    /// The hold must be released: less than half of its lease remains, or the replicas did not acknowledge it.
    Unusable,
    /// Another acquire request must show whether the owner holds the lock: the last one was first sent too long ago, or
    /// the claim did not succeed.
    Unconfirmed,
}

#[derive(Clone, Copy)]
pub(super) struct NewHold {
    pub(super) token: u64,
    pub(super) number: Option<u16>,
    pub(super) deadline: Moment,
    pub(super) next: NextRequest,
}

/// What the renewal task sends first for a new hold, and when.
#[derive(Clone, Copy)]
pub(super) enum NextRequest {
    Renewal(Moment),
    Claim(Moment),
}

/// Keeps a pending owner in the table. If this is dropped before the owner holds the lock, it removes the owner and
/// queues a release for whatever the owner may have left on the server.
#[allow(clippy::struct_excessive_bools, reason = "the flags are independent of each other")]
pub(crate) struct Acquisition<'a> {
    /// The client's backend, settings and table.
    pub(crate) context: &'a Context,
    /// Which lock to acquire, and with which options.
    pub(crate) spec: &'a Arc<Spec>,
    /// The owner under which requests are now sent. `restart` and `take_over` replace it.
    pub(crate) owner: OwnerId,
    /// The step of the call that errors name, such as subscribing or claiming.
    pub(crate) phase: Phase,
    /// The caller's time limit, which ends the steps in which the call sleeps.
    pub(super) limit: TimeLimit,
    /// The same limit on the client's clock, to judge whether a reply is recent enough to report the lock as busy.
    pub(super) limit_at: Moment,
    /// Admits the call's requests to the server's window.
    pub(in crate::engine::ops) admission: CallAdmission<'a>,
    /// Whether the call would wait for the work that has made it.
    pub(super) nesting: Nesting,
    /// The lock was found taken, so the metrics count this acquisition as a waiter.
    is_blocked: bool,
    /// The `wait` span, which is open while the call counts as a waiter.
    wait_span: Option<Box<Span>>,
    /// When the call began, for the elapsed time in errors and logs.
    pub(super) started: Moment,
    /// This value must still clean up after the owner. Cleared when the owner leaves or its hold starts.
    registered: bool,
    /// A hold has started, or an owner that has left may have changed the server. Errors then set `may_have_run`.
    changed_server: bool,
    /// The work that has made the call. The call continues while a closing client waits for that work.
    work: Option<Arc<Work>>,
    /// The owner waits for the calls of a crowd, and not for a call of its own.
    is_delegate: bool,
    /// How many of the call's owners the server has rejected because of a tombstone.
    tombstones: u8,
}

impl<'a> Acquisition<'a> {
    /// Adds a new pending owner to the table. Fails if the client is closing, in a forked child, or outside a runtime.
    pub(crate) fn new(context: &'a Context, spec: &'a Arc<Spec>) -> Result<Self, Error> {
        Self::with_state(context, spec, PendingAcquire::new(spec.clone()))
    }

    pub(crate) fn with_state(
        context: &'a Context,
        spec: &'a Arc<Spec>,
        pending: PendingAcquire,
    ) -> Result<Self, Error> {
        context.ensure_not_forked()?;
        // The backend warns if a failover would outlast this lease. If `max_hold` has capped it, a longer one cannot help.
        if spec.lease_kind == lease::LeaseKind::Renewed
            && spec.lease == spec.uncapped_lease
            && !spec.has_default_election_lease
        {
            context.backend.note_renewed_lease(&spec.keys, spec.lease, spec.lease_may_grow);
        }
        let started = context.now();
        context.release_delays.lock().note_call(&spec.keys, started);
        let mut acquisition = Self {
            context,
            spec,
            owner: context.new_owner(),
            phase: Phase::Acquire,
            limit: TimeLimit::default(),
            limit_at: Moment::NEVER,
            nesting: Nesting::Elsewhere,
            is_blocked: false,
            wait_span: None,
            admission: CallAdmission::new(context, spec, started),
            started,
            registered: false,
            changed_server: false,
            work: context.current_work(),
            is_delegate: pending.is_delegate(),
            tombstones: 0,
        };
        acquisition.register(pending)?;
        context.ensure_can_send(&spec.keys)?;
        Ok(acquisition)
    }

    /// Admits the requests of this acquisition before those of new calls.
    pub(crate) fn precede_new_calls(&mut self) {
        self.admission.note_admitted();
    }

    /// Sets the time limit. Callers do this directly after `new`, so that `limit` and `limit_at` start together.
    pub(super) fn limit_to(&mut self, within: Option<Duration>) -> Result<(), Error> {
        self.limit = TimeLimit::after(within);
        self.limit_at = within.map_or(Moment::NEVER, |within| self.started + within);
        self.limit.ensure_timer(&self.spec.keys)
    }

    /// Waits for a connection and for the end of a pause. The first pause of a new client postpones the time limit.
    pub(super) async fn until_connected(&mut self) -> Result<(), BackendError> {
        let started = self.limit.is_set().then(|| self.context.now());
        self.admission.until_connected().await?;
        if let Some(started) = started {
            let pause = self.context.first_pause_since(&self.spec.keys, started);
            self.limit = self.limit.postponed(pause);
            self.limit_at = self.limit_at + pause;
        }
        Ok(())
    }

    /// Adds the current owner to the table with the state `pending`.
    fn register(&mut self, pending: PendingAcquire) -> Result<(), Error> {
        let mut table = self.context.table();
        // `close` advances the lifecycle and then cancels the pending owners. It would miss one that is added later.
        if !table.lifecycle.admits(self.work.is_some()) {
            return Err(self.closed_error());
        }
        table.waitlist.insert(self.owner.count, pending, self.work.is_some());
        self.registered = true;
        Ok(())
    }

    /// Removes the pending owner from the table, and queues its release if it needs one.
    fn unregister(&mut self, cause: LeaveCause) -> Option<Box<PendingAcquire>> {
        if !std::mem::take(&mut self.registered) {
            return None;
        }
        let mut table = self.context.table();
        // A call that has taken a delegate over cleans up after it.
        if self.is_delegate && !table.waitlist.get(self.owner.count)?.is_delegate() {
            return None;
        }
        let (effects, pending) = table.waitlist.leave(self.owner, cause)?;
        self.changed_server |= effects.release.is_some();
        waitlist::unlock_and_apply(self.context, table, effects);
        Some(pending)
    }

    /// Removes the owner from the table and cleans up after it now, instead of when this value is dropped.
    pub(crate) fn leave(&mut self) {
        self.leave_because(LeaveCause::Other);
    }

    fn leave_because(&mut self, cause: LeaveCause) {
        let Some(pending) = self.unregister(cause) else { return };
        let Some(joined) = pending.joined() else { return };
        let unserved = self.limit.unserved(joined.queue_length(), cause);
        let own_waiters = self.context.table().waitlist.locks().count(&self.spec.keys);
        self.note_unserved(unserved, joined.weight(pending.busy().and_then(Busy::place), own_waiters));
    }

    pub(super) fn has_left(&self) -> bool {
        !self.registered
    }

    /// Continues as a delegate that has won, and returns its win and its options. The current owner must have sent no
    /// request. Returns `None`, and changes nothing, if the delegate has left or the client has ended this call.
    pub(super) fn take_over(&mut self, delegate: u64) -> Option<(Win, Arc<Spec>)> {
        let (win, spec) = self.context.table().waitlist.take_over(self.owner.count, delegate)?;
        self.owner = self.context.owner_id(delegate);
        self.precede_new_calls();
        Some((win, spec))
    }

    /// Records that `max_waiters` has refused the call, and returns its error.
    pub(super) fn queue_full_error(&self, weight: Weight) -> Error {
        self.note_unserved(Unserved::Refused, weight);
        let message = self.busy().map_or("the queue is full".to_owned(), |busy| busy.to_string());
        self.annotate(Error::new(ErrorKind::QueueFull, message))
    }

    fn note_unserved(&self, unserved: Unserved, weight: Weight) {
        if !self.is_delegate && self.spec.share.is_hold() {
            self.context.note_unserved(UnservedCall {
                spec: self.spec,
                unserved,
                weight,
                started: self.started,
            });
        }
    }

    /// Ends the acquisition of an owner that needs no further release. Fails if the client has been closed.
    pub(crate) fn leave_without_release(&self) -> Result<(), Error> {
        let state = self.context.table().waitlist.remove(self.owner.count);
        state.map(drop).ok_or_else(|| self.closed_error())
    }

    /// Releases the current owner, and continues as a new owner with the same ticket.
    ///
    /// If the old owner may hold the lock, the caller must back off or wait for the release before its next request.
    /// Otherwise that request could overtake the release and find the lock taken.
    pub(crate) fn restart(&mut self) -> Result<(), Error> {
        let previous = self.unregister(LeaveCause::Other);
        let former = std::mem::replace(&mut self.owner, self.context.new_owner());
        // A successor keeps the ticket and the latest holder and error. `previous` is `None` if the owner had already
        // left the table.
        let successor = previous.map(|old| old.successor(former.count));
        self.register(successor.unwrap_or_else(|| PendingAcquire::new(self.spec.clone())))
    }

    /// Like [`restart`](Self::restart), but the new owner joins the queue at its end.
    pub(super) fn restart_without_ticket(&mut self) -> Result<(), Error> {
        let successor = self.read(|pending| pending.successor(self.owner.count))?.without_ticket();
        self.unregister(LeaveCause::Other);
        self.owner = self.context.new_owner();
        self.register(successor)
    }

    /// Counts a tombstone of the current owner, and fails if there were too many for a call that does not wait. A new
    /// owner has none, so only repeated failures on a quorum or a faulty server reach that limit.
    pub(in crate::engine::ops) fn count_tombstone(&mut self) -> Result<(), Error> {
        if !may_retry(self.tombstones.into()) {
            let message = "the server has rejected each attempt of this call as one that had already ended";
            return Err(self.error(BackendError::not_applied(BackendErrorKind::Unavailable, message)));
        }
        self.tombstones += 1;
        Ok(())
    }

    /// Registers the owner as a waiter. This must precede a request with `Purpose::Wait`, because a grant can
    /// arrive before the reply, and the client ignores grants for a pending owner that is not a waiter.
    pub(crate) fn become_waiter(&self) {
        self.context.table().waitlist.make_waiter(self.owner.count);
    }

    /// Counts the call as a waiter in the metrics, opens its span, and warns if its own task or work holds the lock.
    pub(crate) fn mark_blocked(&mut self) {
        if !std::mem::replace(&mut self.is_blocked, true) && !self.is_delegate {
            metrics::waiters_changed(&self.spec.class, 1);
            self.wait_span = wait_span::open(self.spec);
            // One task often runs many calls of a semaphore, as with `join_all`, and they wait for each other.
            // `nested_permit` warns of those that are nested.
            let Spec { keys, share, .. } = &**self.spec;
            let is_one_of_many = keys.kind().has_permits() && share.count < share.capacity;
            if !is_one_of_many
                && self.context.table().holders.should_warn(keys, self.nesting, self.context.now())
            {
                warn!(
                    lock = self.spec.keys.name(),
                    "this task is waiting for a lock that it acquired and has not released; unless another task \
                     owns that guard, this can deadlock. To re-enter, use `Held::scope`, `Guard::reenter` or \
                     `Lock::acquire_as`. With `ClientBuilder::reentrant`, the work of `run` re-enters its own locks"
                );
            }
        }
    }

    /// Sends one acquire request. Its result is reflected in [`stage`](Self::stage). With `Purpose::Try`, a busy lock
    /// is only reported. With the other purposes, the owner joins the queue.
    pub(crate) async fn send(&mut self, purpose: Purpose) {
        let ready = self.until_connected().await;
        self.send_if_ready(purpose, ready).await;
    }

    /// Like [`send`](Self::send), for a caller that has already waited for a connection. `ready` is the result of that
    /// wait, and an error in it counts as a failed request.
    pub(super) async fn send_if_ready(&mut self, purpose: Purpose, mut ready: Result<(), BackendError>) {
        let Self { context, owner, .. } = *self;
        // Admission comes before the request is recorded, so the wait uses up no lease and needs no cleanup.
        if ready.is_ok() && !self.admission.try_admit() {
            let Some(admitted) = Box::pin(self.wait_for_room()).await else { return };
            ready = admitted;
        }
        if let Some(Ok(())) = waitlist::send(context, &self.spec.keys, owner, purpose, ready).await {
            self.log_recovery(Evidence::Reply);
        }
    }

    /// Logs the end of the outage of which the client has warned, if `evidence` shows it.
    fn log_recovery(&self, evidence: Evidence) {
        let Self { context, spec, .. } = *self;
        // A delegate runs on the background thread, where a blocked writer would stop the renewals.
        if !self.is_delegate && context.outage.try_end(&*context.backend, &spec.keys, evidence) {
            info!(target: "leasehold::recovery", lock = spec.keys.name(), "the server is available again");
        }
    }

    /// Waits for room in the server's window. Returns `None` if the owner gets a result first, or the client is closed.
    async fn wait_for_room(&mut self) -> Option<Result<(), BackendError>> {
        let needs_no_request = self.sleep_while(PendingAcquire::is_waiting);
        tokio::select! {
            biased;
            () = needs_no_request => None,
            admitted = self.admission.wait_for_room() => Some(admitted),
        }
    }

    /// Sleeps until `condition` no longer holds for the owner, or the client is closed.
    pub(super) fn sleep_while(
        &self,
        condition: fn(&PendingAcquire) -> bool,
    ) -> impl Future<Output = ()> + use<'a> {
        let Self { context, owner, .. } = *self;
        poll_fn(move |task| context.table().waitlist.poll_while(owner.count, task.waker(), condition))
    }

    /// Reads the owner's state. Fails if closing the client has removed the owner.
    pub(crate) fn read<T>(&self, read: impl FnOnce(&PendingAcquire) -> T) -> Result<T, Error> {
        let result = self.context.table().waitlist.get(self.owner.count).map(read);
        result.ok_or_else(|| self.closed_error())
    }

    /// Fails if closing the client has removed the owner.
    pub(crate) fn ensure_not_closed(&self) -> Result<(), Error> {
        let is_pending = self.context.table().waitlist.get(self.owner.count).is_some();
        if is_pending { Ok(()) } else { Err(self.closed_error()) }
    }

    /// Records a request that joins no queue as in flight, so that a dropped call releases the owner. Returns the time
    /// from which its lease counts.
    pub(crate) fn begin_other_request(&self) -> Result<Moment, Error> {
        let sent = self.context.table().waitlist.begin_other_request(self.owner.count, self.context.now());
        sent.ok_or_else(|| self.closed_error())
    }

    pub(crate) fn end_other_request(&self, end: RequestEnd<'_>) -> Result<(), Error> {
        let ended = self.context.table().waitlist.end_other_request(self.owner.count, end);
        if !matches!(end, RequestEnd::Failed(_)) {
            self.log_recovery(Evidence::Reply);
        }
        ended.ok_or_else(|| self.closed_error())
    }

    /// Stores an error that the call reports if it reaches its time limit.
    pub(super) fn note_error(&self, error: BackendError) -> Result<(), Error> {
        let noted = self.context.table().waitlist.on_error(self.owner.count, error);
        noted.ok_or_else(|| self.closed_error())
    }

    /// Returns `true` if this call has not sent a request yet, and has had no error.
    pub(super) fn is_first_request(&self) -> bool {
        !self.is_blocked && self.read(PendingAcquire::is_new).unwrap_or(false)
    }

    /// Returns the owner's current stage. Fails if the client has been closed.
    pub(crate) fn stage(&self) -> Result<Stage, Error> {
        self.read(|pending| pending.stage().clone())
    }

    /// Returns to [`Stage::Waiting`] after the caller has handled another stage.
    pub(crate) fn resume_waiting(&self) {
        self.context.table().waitlist.resume(self.owner.count);
    }

    /// Returns the latest information about the holder.
    pub(crate) fn busy(&self) -> Option<Busy> {
        self.read(|pending| pending.busy().cloned()).ok()?
    }

    /// Returns the owners that [`restart`](Self::restart) has replaced, unless the call has ended.
    pub(in crate::engine::ops) fn former_owners(&self) -> Vec<OwnerId> {
        let counts = self.read(|pending| pending.former_owners().to_vec()).unwrap_or_default();
        counts.into_iter().map(|count| self.context.owner_id(count)).collect()
    }

    /// Returns the error of the latest request, if it failed.
    pub(crate) fn last_error(&self) -> Option<BackendError> {
        self.read(|pending| pending.error().cloned()).ok()?
    }

    /// Starts the hold, unless less than half of the lease is left. A hold is renewed after a third of its lease, so it
    /// needs that long and time for the reply.
    pub(crate) fn accept(&mut self, lease: FullLease) -> Result<Accepted, Error> {
        let FullLease { sent, token, remaining, number } = lease;
        let context = self.context;
        let spec = self.spec;
        let now = self.context.now();
        // The margin allows for late timers. `lease::deadline` subtracts it, and an allowance for clock drift, from the
        // `remaining` lease that the server reported.
        let margin = context.margin(now);
        let deadline = lease::deadline(sent, remaining, margin);
        if deadline.since(now) < spec.lease / 2 {
            debug!(lock = spec.keys.name(), owner = %self.owner, token, ?remaining, "less than half of the lease is left");
            // `best_case` is what would be left if the reply had taken no time. If that is enough, only the slow reply
            // is at fault, and repeating the request gives a later deadline.
            let best_case = lease::deadline(now, remaining, margin).since(now);
            return Ok(if best_case < spec.lease / 2 { Accepted::Unusable } else { Accepted::Unconfirmed });
        }
        // Tracking starts with the first renewal, so that renewal comes early if the server supports tracking and the
        // client is below its limit of tracked holds.
        let will_be_tracked =
            context.backend.status(&spec.keys).tracks_changes && context.table().tracked.has_room();
        let delay = if will_be_tracked { TRACKING_DELAY.min(spec.lease / 3) } else { spec.lease / 3 };
        let next = NextRequest::Renewal(sent + delay);
        self.start_hold(NewHold { token, number, deadline, next }).map(Accepted::Held)
    }

    /// Makes the owner a holder.
    pub(super) fn start_hold(&mut self, hold: NewHold) -> Result<Arc<Record>, Error> {
        let NewHold { token, number, deadline, next } = hold;
        let (NextRequest::Renewal(first_renewal) | NextRequest::Claim(first_renewal)) = next;
        let context = self.context;
        let spec = self.spec;
        let now = self.context.now();
        // This fails only if the server's token is out of range.
        let mut record = Record::new(spec, self.owner, token, now, deadline)
            .map_err(|_| self.error(BackendError::unexpected_reply("acquire")))?;
        // Only a numbered permit has a number.
        record.set_number(number);
        // Most holds never need their usage, which is allocated on first use.
        if let Some(work) = &self.work {
            record.usage().acquired_by = Some(work.clone());
        }
        record.has_waited = self.is_blocked;
        // Logged before the hold is in the table. If a `tracing` subscriber panicked after that, the hold would have no
        // guard and be renewed indefinitely.
        debug!(lock = spec.keys.name(), owner = %self.owner, token, waited = ?now.since(self.started), lease = ?spec.lease, "acquired");
        self.log_recovery(Evidence::Hold);
        self.wait_span = None;
        let mut table = context.table();
        // `close` may have begun since the reply arrived. It ends only the holds that are in the table by then.
        if !table.lifecycle.admits(self.work.is_some()) {
            return Err(self.closed_error());
        }
        // A request that is in flight or has timed out could arrive after the release, and acquire the lock again.
        record.needs_tombstone =
            table.waitlist.get(self.owner.count).is_some_and(PendingAcquire::needs_tombstone);
        let record = Arc::new(record);
        // True if the hold needs attention before the renewal task plans to wake.
        let wake_renewal = table.insert_hold(Hold {
            record: record.clone(),
            schedule: spec.schedule(now, first_renewal, deadline),
            unclaimed: matches!(next, NextRequest::Claim(_)).then(|| spec.clone()),
            // The renewal task sets this when it starts tracking the hold.
            tracked: false,
            // Identifies the current task, so that `mark_blocked` can warn if it waits for its own lock.
            holder: HolderKey::of_new_hold(spec),
            ages: CountedAges::default(),
        });
        let wake_backstop = table.plan_backstop_check();
        drop(table);
        if self.is_blocked {
            context.crowds.note_served(spec);
        }
        self.registered = false;
        self.changed_server = true;
        if wake_renewal {
            context.wake_renewal.notify_one();
        }
        if wake_backstop && let Some(backstop) = &context.backstop {
            backstop.wake();
        }
        // The guard may be dropped outside this runtime, just before the runtime shuts down.
        // The hook makes that shutdown wait briefly for pending releases.
        context.hooks.install();
        Ok(record)
    }

    /// Converts a backend error, taking into account that earlier requests may have run.
    pub(crate) fn error(&self, mut error: BackendError) -> Error {
        // The fallback applies if the owner has left or its hold has started. `changed_server` covers both cases.
        let outcome_unknown = self.read(PendingAcquire::needs_tombstone).unwrap_or(false);
        error.may_have_run |= outcome_unknown || self.changed_server;
        self.annotate(error.into())
    }

    /// Returns the error for a lease of which less than half was left when the reply arrived.
    pub(crate) fn too_late_error(&self) -> Error {
        let message =
            "the server's reply arrived after more than half of the lease had passed; use a longer lease";
        self.error(BackendError::maybe_applied(BackendErrorKind::TimedOut, message))
    }

    pub(crate) fn closed_error(&self) -> Error {
        // Closing removes the owner from the table, so it is no longer known whether a request was sent.
        let may_have_run = self.registered || self.changed_server;
        Error::from(BackendError { may_have_run, ..BackendError::closed() })
            .with_lock(self.spec.keys.full_name())
    }

    /// Adds the lock, phase, server address and elapsed time to an error.
    pub(crate) fn annotate(&self, error: Error) -> Error {
        let queued = self.read(PendingAcquire::is_queued).unwrap_or(false);
        // `self.phase` stays `Acquire` during the wait, so a queued owner is reported as waiting. A more specific
        // phase, such as `Subscribe`, is kept.
        let phase = if queued && self.phase == Phase::Acquire { Phase::Wait } else { self.phase };
        self.context.annotate(error, &self.spec.keys, phase, self.started)
    }
}

impl Drop for Acquisition<'_> {
    fn drop(&mut self) {
        // A wait that returns has already left.
        self.leave_because(if self.limit.has_passed() { LeaveCause::Other } else { LeaveCause::Dropped });
        if self.is_blocked && !self.is_delegate {
            metrics::waiters_changed(&self.spec.class, -1);
        }
    }
}

#[cfg(all(test, feature = "memory"))]
mod tests;

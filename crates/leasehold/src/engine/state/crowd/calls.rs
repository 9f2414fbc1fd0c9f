//! The calls that wait in the client for one hot lock, and what their delegates have learned about it.
//!
//! `ops/acquire/local_wait` is the calls' side, and `tasks/delegates` the delegates' side.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, oneshot};

use super::delegate_limit::DelegateLimit;
use super::load::Weight;
use super::pressure::{Pressure, Unserved};
use crate::backend::api::BackendError;
use crate::base::{Arrival, LocalQueue, Moment};
use crate::engine::state::sighting::Sighting;
use crate::engine::state::spec::Spec;
use crate::lease;
use crate::types::{Busy, Remaining};

/// How long a delegate stays in the queue without a call. It keeps the client's turn between two calls, but other callers
/// see it as a waiter.
const MAX_IDLE_TIME: Duration = Duration::from_secs(1);

/// How long the length of the server's queue is a reason to refuse calls. The other waiters may have left since.
const MAX_AGE_OF_LENGTH: Duration = Duration::from_secs(1);

/// What ends the wait of a call. If the sender is dropped instead, the crowd has ended.
pub(crate) enum Message {
    /// The call may continue as this owner, which has won. It confirms that through `taken`.
    Offer { owner: u64, taken: oneshot::Sender<()> },
    /// The server has refused the delegate because of `max_waiters`.
    QueueFull(Busy),
}

/// Whether `max_waiters` lets a call join the crowd.
pub(crate) enum Room {
    Available,
    /// The call must join the server's queue itself.
    CrowdEnded,
    /// The server has not decided about the crowd's first call yet.
    Unknown,
    /// The crowd's own calls have reached their share of the limit.
    Full,
    /// The server's queue was full.
    Refused(Busy),
}

pub(crate) type Calls = LocalQueue<oneshot::Sender<Message>>;

pub(crate) struct Crowd {
    /// The table's mutex may be held while this one is taken, but not the other way round.
    state: Mutex<CrowdState>,
    /// Tells the delegate task that a delegate or a reply may be needed.
    pub(crate) wake_task: Notify,
    /// Wakes the calls that wait for news of the lock.
    pub(crate) news: Notify,
    /// Each notification makes one delegate leave the server's queue.
    pub(crate) dismiss_delegate: Notify,
}

pub(crate) struct CrowdState {
    /// The options of the latest call, which the next delegate uses.
    spec: Arc<Spec>,
    pressure: Pressure,
    has_ended: bool,
    calls: Calls,
    /// How long the latest call that gave up here had waited, or a guess until one has.
    age_at_give_up: Duration,
    /// When a call last left, with or without a hold.
    call_left_at: Moment,

    /// The delegates that are in the server's queue or on their way to it.
    delegates: u64,
    limit: DelegateLimit,
    /// The server has queued a delegate for the current calls, so `max_waiters` can no longer refuse them.
    is_admitted: bool,
    /// The server has refused a delegate, so the crowd has only one before this time.
    paused_until: Moment,
    /// The length of the server's queue when a delegate last joined it, and that time.
    queue_length: u64,
    joined_at: Moment,
    /// A call has asked for a shared recheck since the delegate task last looked.
    wants_shared_recheck: bool,
    status: LockStatus,
}

/// What the crowd knows about its lock. Other modules can only read it.
#[derive(Default)]
pub(crate) struct LockStatus {
    /// What the latest reply to a delegate has shown.
    pub(crate) sighting: Option<Sighting>,
    /// The error of the latest request of a delegate, if it failed.
    pub(crate) error: Option<Box<BackendError>>,
    /// Until this time, the lock cannot become free without a grant to a delegate.
    pub(crate) blocked_until: Moment,
    /// A call is waiting for a newer sighting.
    pub(crate) needs_reply: bool,
    /// When the latest probe that the replicas have acknowledged was sent.
    pub(crate) acknowledged_at: Option<Moment>,
}

impl Crowd {
    pub(super) fn new(spec: Arc<Spec>, now: Moment) -> Self {
        let state = CrowdState {
            limit: DelegateLimit::new(spec.share),
            spec,
            pressure: Pressure::new(now),
            has_ended: false,
            calls: Calls::default(),
            age_at_give_up: Duration::from_secs(1),
            call_left_at: now,
            delegates: 0,
            is_admitted: false,
            paused_until: Moment::default(),
            queue_length: 1,
            joined_at: now,
            wants_shared_recheck: false,
            status: LockStatus::default(),
        };
        Self {
            state: Mutex::new(state),
            wake_task: Notify::new(),
            news: Notify::new(),
            dismiss_delegate: Notify::new(),
        }
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, CrowdState> {
        self.state.lock()
    }

    /// Makes a delegate repeat its request. [`news`](Self::news) reports the reply.
    pub(crate) fn ask_for_reply(&self) {
        if !std::mem::replace(&mut self.state().status.needs_reply, true) {
            self.wake_task.notify_one();
        }
    }

    /// Makes a delegate send the server's shared recheck, if it can do so now. Otherwise the call must ask again.
    pub(crate) fn ask_for_shared_recheck(&self) {
        if !std::mem::replace(&mut self.state().wants_shared_recheck, true) {
            self.wake_task.notify_one();
        }
    }
}

/// The calls' side.
impl CrowdState {
    /// Estimates how many clients have delegates in the server's queue.
    fn clients(&self) -> u64 {
        (self.queue_length / self.delegates.max(1)).max(1)
    }

    /// Estimates how long the server's queue would be without delegates, if all clients had as many calls as this one.
    pub(crate) fn demand(&self) -> u64 {
        self.calls.len() as u64 * self.clients()
    }

    pub(crate) fn is_admitted(&self) -> bool {
        self.is_admitted
    }

    pub(crate) fn weight(&self) -> Weight {
        Weight::Estimated { clients: self.clients() }
    }

    /// Applies `max_waiters` to a call that began at `started`.
    ///
    /// A refusal promises that another call was waiting after that time. Only one of the crowd's own calls shows that, or
    /// the server's reply to a later request.
    pub(crate) fn room(&self, started: Moment, now: Moment) -> Room {
        let is_length_recent = now.since(self.joined_at) <= MAX_AGE_OF_LENGTH;
        let waiters = if is_length_recent { self.demand() } else { self.calls.len() as u64 };
        if self.has_ended {
            Room::CrowdEnded
        } else if let Some(busy) = self.refusal_since(started) {
            Room::Refused(busy)
        } else if self.spec.max_waiters == 0 || self.calls.is_empty() {
            Room::Available
        } else if !self.is_admitted {
            Room::Unknown
        } else if waiters >= self.spec.max_waiters.into() {
            Room::Full
        } else {
            Room::Available
        }
    }

    /// Returns the server's refusal of a delegate, if that request was not sent before `time`.
    fn refusal_since(&self, time: Moment) -> Option<Busy> {
        let Sighting { busy, at } = self.status.sighting.as_ref()?;
        (busy.queue_full && *at >= time).then(|| busy.clone())
    }

    pub(crate) fn add_call(&mut self, spec: &Arc<Spec>, arrival: Arrival, call: oneshot::Sender<Message>) {
        if self.calls.is_empty() && self.delegates == 0 {
            // The server decides about the first call, by accepting or refusing its delegate.
            self.is_admitted = false;
        }
        self.calls.push(arrival, call);
        self.spec = spec.clone();
    }

    /// Removes a call that has reached its time limit or was dropped, unless it has just got a message.
    pub(crate) fn remove_call(
        &mut self,
        arrival: Arrival,
        unserved: Unserved,
        now: Moment,
    ) -> Option<oneshot::Sender<Message>> {
        self.call_left_at = now;
        // A call at its time limit can still use a grant, so only a dropped one makes the queue serve the newest.
        let is_dropped = matches!(unserved, Unserved::Dropped { .. });
        let call = if is_dropped { self.calls.give_up(arrival, now) } else { self.calls.remove(arrival) }?;
        self.age_at_give_up = now.since(arrival.at);
        Some(call)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.calls.is_empty()
    }

    /// Returns `true` if a delegate has no call, and can get none because the lock is no longer hot.
    pub(crate) fn has_surplus_delegate(&self) -> bool {
        !self.is_hot() && self.delegates > self.calls.len() as u64
    }

    pub(crate) fn status(&self) -> &LockStatus {
        &self.status
    }

    pub(crate) fn note_acknowledged_probe(&mut self, sent: Moment) {
        self.status.acknowledged_at = Some(sent);
    }

    pub(super) fn is_hot(&self) -> bool {
        self.pressure.is_high()
    }

    /// Returns `true` if the lock has become hot.
    pub(super) fn note_unserved(&mut self, unserved: Unserved, now: Moment) -> bool {
        self.pressure.note_unserved(unserved, now)
    }

    pub(super) fn note_served(&mut self) {
        self.pressure.note_served();
        // The call, or its delegate, has left a place in the server's queue.
        self.paused_until = Moment::default();
    }
}

/// The delegates' side.
impl CrowdState {
    pub(crate) fn spec(&self) -> Arc<Spec> {
        self.spec.clone()
    }

    pub(crate) fn age_at_give_up(&self) -> Duration {
        self.age_at_give_up
    }

    pub(crate) fn take_wants_shared_recheck(&mut self) -> bool {
        std::mem::take(&mut self.wants_shared_recheck)
    }

    /// Removes the call that is served next.
    pub(crate) fn pop_call(&mut self, now: Moment) -> Option<oneshot::Sender<Message>> {
        self.calls.pop(now)
    }

    /// Ends the pressure if its time has passed. Returns `true` if the crowd is then no longer needed.
    pub(crate) fn expire(&mut self, now: Moment) -> bool {
        let has_expired = now >= self.ends_at();
        if has_expired {
            // New calls join the server's queue again. The remaining ones stay, because they would lose their order if
            // they were all woken to join it.
            self.pressure = Pressure::new(now);
        }
        has_expired && self.calls.is_empty()
    }

    /// Ends the crowd. Dropping the result wakes its calls, oldest first.
    pub(crate) fn end(&mut self) -> Calls {
        self.has_ended = true;
        std::mem::take(&mut self.calls)
    }

    /// Returns when the crowd ends or begins to drain, unless something changes until then.
    pub(crate) fn ends_at(&self) -> Moment {
        let is_idle = self.delegates > 0 && self.calls.is_empty();
        // An idle delegate would fill the queue, although no call is waiting.
        let idle_time = if self.spec.max_waiters > 0 { Duration::ZERO } else { MAX_IDLE_TIME };
        let idle_until = if is_idle { self.call_left_at + idle_time } else { Moment::NEVER };
        self.pressure.ends_at().min(idle_until)
    }

    /// Returns `true` if a call has waited much longer than those that give up, and so has a longer limit or none.
    pub(crate) fn has_patient_call(&self, now: Moment) -> bool {
        self.calls.oldest().is_some_and(|arrived| now.since(arrived) > self.age_at_give_up * 2)
    }

    /// Returns when another delegate is needed, unless something changes until then.
    pub(crate) fn next_delegate_at(&self) -> Moment {
        // After the overload, each remaining call gets a delegate, so that it precedes the new calls.
        let limit = if self.pressure.is_high() { self.limit.get() } else { u64::MAX };
        let earliest = if self.delegates == 0 { Moment::default() } else { self.paused_until };
        if self.delegates < limit.min(self.calls.len() as u64) { earliest } else { Moment::NEVER }
    }

    /// Counts a new delegate. Returns its options, and whether it is the only one.
    pub(crate) fn add_delegate(&mut self) -> (Arc<Spec>, bool) {
        self.delegates += 1;
        let mut spec = self.spec.clone();
        // While the lock is hot, admitted calls need one delegate. Further ones only add speed, and may be refused.
        // Afterwards, each call needs a delegate, or new calls would keep overtaking it.
        let is_needed = self.delegates == 1 || !self.is_hot();
        if self.is_admitted && is_needed && spec.max_waiters > 0 {
            Arc::make_mut(&mut spec).max_waiters = 0;
        }
        (spec, self.delegates == 1)
    }

    /// Records that a delegate has left the queue, with or without a hold.
    pub(crate) fn remove_delegate(&mut self) {
        self.delegates -= 1;
        self.status.blocked_until = Moment::default();
    }

    pub(crate) fn note_hold(&mut self, found_room: bool, waited: Duration, round_trip: Duration) {
        self.limit.note_hold(found_room, waited, round_trip);
    }

    /// Records that the server has refused a delegate. Returns the call that this refuses, and the reply.
    pub(crate) fn note_refusal(
        &mut self,
        paused_until: Moment,
        now: Moment,
    ) -> Option<(oneshot::Sender<Message>, Busy)> {
        self.paused_until = paused_until;
        self.queue_length = self.spec.max_waiters.into();
        // The delegate's call may have been dropped, and a later one may have taken its place.
        let busy = self.refusal_since(self.calls.oldest()?).filter(|_| !self.is_admitted)?;
        Some((self.calls.pop(now)?, busy))
    }

    /// Records that a delegate's request has ended.
    pub(crate) fn note_result(&mut self, error: Option<Box<BackendError>>) {
        self.status.blocked_until = Moment::default();
        self.status.error = error;
    }

    /// Records what the reply to a delegate has shown. `has_joined` means that it was not queued before that request.
    pub(crate) fn note_sighting(&mut self, sighting: &Sighting, is_queued: bool, has_joined: bool) {
        let Sighting { busy, at } = sighting;
        self.is_admitted |= is_queued;
        if let Some(place) = busy.place.filter(|_| has_joined) {
            self.queue_length = place;
            self.joined_at = *at;
        }
        // Every release hands the lock over, so it becomes free only if a lease expires. The reply shows the current
        // holder's lease, and a later holder's lasts at least a claim time. Another library's release makes no hand-over.
        if let Remaining::For(remaining) = busy.remaining
            && is_queued
            && !busy.is_foreign()
        {
            self.status.blocked_until = *at + remaining.min(lease::claim_time(self.spec.uncapped_lease));
        }
        self.status.sighting = Some(sighting.clone());
        self.status.needs_reply = false;
    }
}

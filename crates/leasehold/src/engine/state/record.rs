//! The state of one hold, shared by its guards and the background tasks.
//!
//! A hold is *live* while the client renews it. It is *closing* while the client closes and work or a guard still
//! relies on it: users then see it as lost, but it stays live until both are gone. To *publish* is to tell the observers
//! of a change.

use std::num::NonZeroU16;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use leasehold_fencing::{MalformedToken, Token};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use super::lifecycle::Work;
use super::limit::Limit;
use super::phase::Phase;
use super::release_delay;
use super::spec::Spec;
use super::stop::Stop;
use super::usage::{IfAbandoned, Usage};
use crate::backend::api::{Found, Ownership};
use crate::base::clock::micros;
use crate::base::{Class, HoldEnd, HoldState, Keys, LostReason, Moment, OwnerId, metrics};
use crate::lease::LeaseKind;

/// One hold. A client may have 100,000 of them, so the size matters.
///
/// Invariants: a hold ends once, and stays ended. Its deadline and token only increase.
#[derive(Debug)]
pub(crate) struct Record {
    pub(crate) keys: Keys,
    pub(crate) owner: OwnerId,
    /// An acquire request of this owner may still arrive, so the release must leave a tombstone.
    pub(crate) needs_tombstone: bool,
    /// The call has found the lock taken before it got this hold.
    pub(crate) has_waited: bool,
    /// The number of a numbered permit plus one, which takes half the space of an `Option<u16>`.
    number: Option<NonZeroU16>,
    /// The delay of the release after dropped work. It is in milliseconds, which keeps the record small.
    release_delay: u16,
    /// The label of the hold's metrics.
    pub(crate) class: Class,
    /// When the hold began, from which its duration is measured.
    pub(crate) acquired_at: Moment,
    /// How long after its acquisition the lock stays unavailable, even if it is released. It is in microseconds, which
    /// takes half the space of a `Duration`.
    min_hold: AtomicU64,
    status: Mutex<Status>,
    /// Created on first use, since most holds are never observed.
    observers: OnceLock<Box<Observers>>,
}

#[derive(Debug)]
struct Status {
    phase: Phase,
    /// The sequence number of the fencing token.
    sequence: u64,
    deadline: Moment,
    /// When the hold reaches `max_hold` or `stall_after`.
    limit: Limit,
    /// The latest renewal has failed, so a loss at the deadline is reported as `Unreachable` instead of `Expired`.
    renewal_failed: bool,
    /// The hold is the term of an election's leader.
    is_leadership: bool,
    /// The number of guards. Re-entry adds one, and the hold is released when the last one is gone.
    guards: u32,
    /// The share that the hold is certain to have on the server.
    share: u64,
    /// The number of the latest share change that was requested or confirmed. Replies to earlier changes are ignored.
    share_change: u64,
}

/// An observer creates this and then reads the status, while a writer changes the status and then looks for this.
/// The status mutex orders the two, so no change is missed.
#[derive(Debug)]
struct Observers {
    /// Wakes the tasks that wait in `Record::ended`.
    ended: Notify,
    /// Sends state changes to the receivers from `Record::states`.
    states: watch::Sender<HoldState>,
    /// Tells the hold's work to stop.
    cancellation: CancellationToken,
    /// The request to stop, and whether the user's code looks for one.
    stop: OnceLock<Arc<Stop>>,
    /// Counts the work that executes under the hold, so that closing the client can wait for it. May be locked before
    /// the status, but not after it.
    usage: Mutex<Usage>,
}

impl Record {
    /// Creates a hold that has one guard. Fails if `sequence`, which the server issued for the fencing token, is too
    /// large for a token.
    pub(crate) fn new(
        spec: &Spec,
        owner: OwnerId,
        sequence: u64,
        now: Moment,
        deadline: Moment,
    ) -> Result<Self, MalformedToken> {
        if sequence > Token::MAX_SEQUENCE {
            return Err(MalformedToken::SequenceTooLarge(sequence));
        }
        Ok(Self {
            keys: spec.keys.clone(),
            owner,
            needs_tombstone: false,
            has_waited: false,
            number: None,
            release_delay: release_delay::for_max_wait(spec.max_wait)
                .as_millis()
                .try_into()
                .unwrap_or(u16::MAX),
            class: spec.class.clone(),
            acquired_at: now,
            min_hold: AtomicU64::new(micros(spec.min_hold)),
            status: Mutex::new(Status {
                phase: Phase::Safe,
                sequence,
                deadline,
                limit: spec.limit(now),
                renewal_failed: false,
                is_leadership: false,
                guards: 1,
                share: spec.share.count,
                share_change: 0,
            }),
            observers: OnceLock::new(),
        })
    }

    /// Returns the hold's current fencing token.
    pub(crate) fn token(&self) -> Token {
        // Each number of a numbered permit is a separate resource for fencing.
        let resource =
            self.number().map_or_else(|| self.keys.resource(), |number| self.keys.numbered_resource(number));
        // `holder` is the owner ID in the 16-byte form that a token stores.
        Token::known(resource, self.sequence(), self.owner.holder())
    }

    /// Returns the number of a numbered permit, or `None` for any other hold.
    pub(crate) fn number(&self) -> Option<u16> {
        self.number.map(|number| number.get() - 1)
    }

    pub(crate) fn set_number(&mut self, number: Option<u16>) {
        self.number = number.and_then(|number| NonZeroU16::MIN.checked_add(number));
    }

    /// Corrects the server's answer to whether this owner holds the lock: a numbered permit with a different number is
    /// not this hold. A failover can lose the hold and restore its owner's place in the queue, from which the owner is
    /// then granted any number.
    pub(crate) fn verify(&self, ownership: Ownership) -> Ownership {
        match ownership {
            Ownership::Held { number, .. } if number != self.number() => Ownership::NotHeld(Found::Other),
            _ => ownership,
        }
    }

    pub(crate) fn is_leadership(&self) -> bool {
        self.status.lock().is_leadership
    }

    pub(crate) fn mark_leadership(&self) {
        self.status.lock().is_leadership = true;
    }

    pub(crate) fn release_delay(&self) -> Duration {
        Duration::from_millis(self.release_delay.into())
    }

    pub(crate) fn min_hold(&self) -> Duration {
        Duration::from_micros(self.min_hold.load(Ordering::Relaxed))
    }

    pub(crate) fn set_min_hold(&self, minimum: Duration) {
        self.min_hold.store(micros(minimum), Ordering::Relaxed);
    }

    /// Returns the sequence number of the hold's fencing token.
    pub(crate) fn sequence(&self) -> u64 {
        self.status.lock().sequence
    }

    /// Stores a token that the server reported, unless it is older than the current one or out of range. A hold's token
    /// can be raised on request, and the reply to an earlier renewal may be read after that.
    pub(crate) fn update_token(&self, sequence: u64) {
        let mut status = self.status.lock();
        if sequence <= Token::MAX_SEQUENCE {
            status.sequence = status.sequence.max(sequence);
        }
    }

    pub(crate) fn deadline(&self) -> Moment {
        self.status.lock().deadline
    }

    /// Returns `true` if the hold has a `max_hold` or a `stall_after`.
    pub(super) fn has_limit(&self) -> bool {
        self.limit_check_at() != Moment::NEVER
    }

    /// Returns when the renewal task must check the hold's limits.
    pub(super) fn limit_check_at(&self) -> Moment {
        self.status.lock().limit.check_at()
    }

    /// Returns the reason if the hold has reached a limit, and reschedules the check. The hold must not be in the
    /// renewal queue meanwhile, because the queue finds it by the time of that check.
    pub(super) fn check_limit(&self, now: Moment) -> Option<LostReason> {
        let limit = &mut self.status.lock().limit;
        limit.reschedule();
        let (end, reason) = limit.end();
        (now >= end).then_some(reason)
    }

    /// Records that the work has made progress, which postpones the `stall_after` limit.
    pub(crate) fn progress(&self, now: Moment) {
        self.status.lock().limit.progress(now);
    }

    /// Replaces the hold's limits. Must be called within `Table::update_hold`, because the limits determine the hold's
    /// place in the renewal queue.
    pub(crate) fn set_limit(&self, limit: Limit) {
        self.status.lock().limit = limit;
    }

    /// Returns how long the hold lasts if it is not renewed.
    pub(crate) fn remaining(&self, now: Moment) -> Duration {
        let status = self.status.lock();
        status.deadline.min(status.limit.end().0).since(now)
    }

    /// Returns the share that the hold is certain to have on the server.
    pub(crate) fn share(&self) -> u64 {
        self.status.lock().share
    }

    /// Records that share change number `change` is being sent. Until it is confirmed, only the smaller of the two
    /// shares is certain, and replies to earlier changes are ignored.
    pub(crate) fn request_share(&self, share: u64, change: u64) {
        let mut status = self.status.lock();
        status.share = status.share.min(share);
        status.share_change = status.share_change.max(change);
    }

    /// Records that a share change succeeded. The server applies changes in order, but their replies may be read
    /// out of order.
    pub(crate) fn confirm_share(&self, share: u64, change: u64) {
        let mut status = self.status.lock();
        if change >= status.share_change {
            status.share = share;
            status.share_change = change;
        }
    }

    /// Returns the stored state, without checking the deadline.
    pub(crate) fn state(&self, now: Moment) -> HoldState {
        let status = self.status.lock();
        match status.phase.end() {
            Some(HoldEnd::Lost(reason)) => HoldState::Lost(reason),
            // For this process, a hold that was handed off is the same as a released one.
            Some(HoldEnd::Released | HoldEnd::HandedOff) => HoldState::Released,
            None if status.phase == Phase::AtRisk => {
                HoldState::AtRisk { remaining: status.deadline.since(now) }
            }
            None => HoldState::Safe,
        }
    }

    /// Returns `true` if the client still renews the hold.
    pub(crate) fn is_live(&self) -> bool {
        self.status.lock().phase.is_live()
    }

    /// Returns how the hold has ended for its users, if it has.
    fn end(&self) -> Option<HoldEnd> {
        self.status.lock().phase.end()
    }

    pub(crate) fn lost_reason(&self) -> Option<LostReason> {
        if let HoldEnd::Lost(reason) = self.end()? { Some(reason) } else { None }
    }

    /// Returns the reason to report if the deadline has passed.
    pub(crate) fn expiry_reason(&self) -> LostReason {
        if self.status.lock().renewal_failed { LostReason::Unreachable } else { LostReason::Expired }
    }

    /// Returns the reason to report if the hold has reached a limit or its deadline.
    pub(crate) fn expired(&self, now: Moment) -> Option<LostReason> {
        let (end, reason) = self.status.lock().limit.end();
        if now >= end {
            return Some(reason);
        }
        (now >= self.deadline()).then(|| self.expiry_reason())
    }

    /// Records a successful renewal. If this returns `true`, the state has changed, and the caller must
    /// [`publish`](Self::publish) it after unlocking the table.
    #[must_use]
    pub(crate) fn renewed(&self, sequence: u64, deadline: Moment) -> bool {
        self.update_token(sequence);
        self.transition(|status| {
            status.deadline = status.deadline.max(deadline);
            status.renewal_failed = false;
            Some(Phase::Safe)
        })
    }

    /// Records a failed renewal, and returns whether the state has changed, like [`renewed`](Self::renewed).
    #[must_use]
    pub(crate) fn renewal_failed(&self, kind: LeaseKind) -> bool {
        self.transition(|status| {
            // For a fixed lease, the request only verifies ownership. The lease ends at the same time either way, so
            // its loss is not blamed on the failure.
            status.renewal_failed = kind == LeaseKind::Renewed;
            Some(Phase::AtRisk)
        })
    }

    /// Ends the hold as lost. Returns `false` if it had already ended.
    pub(crate) fn mark_lost(&self, reason: LostReason) -> bool {
        self.transition(|_| Some(Phase::Ended(HoldEnd::Lost(reason))))
    }

    /// Reports the hold as lost to its users, without ending it. See [`Phase::Closing`].
    pub(crate) fn mark_closing(&self) {
        self.transition(|_| Some(Phase::Closing));
    }

    /// Ends the hold as released. Returns `false`, and changes nothing, if it is closing or had already ended.
    pub(crate) fn mark_released(&self) -> bool {
        self.transition(|_| Some(Phase::Ended(HoldEnd::Released)))
    }

    /// Ends the hold and removes its only guard. Returns `false`, and changes nothing, if the hold has other guards
    /// or had already ended.
    pub(crate) fn mark_handed_off(&self) -> bool {
        self.transition(|status| {
            // Other guards would still rely on the hold. Users already see a closing hold as lost, so it cannot be
            // handed off either.
            (status.guards == 1 && status.phase != Phase::Closing).then(|| {
                status.guards = 0;
                Phase::Ended(HoldEnd::HandedOff)
            })
        })
    }

    /// Moves a live hold to the phase that `update` returns. Returns whether the phase has changed.
    fn transition(&self, update: impl FnOnce(&mut Status) -> Option<Phase>) -> bool {
        let mut status = self.status.lock();
        let old = status.phase;
        // `update` returns `None` to keep the phase. `Phase::then` ignores every change to a closing hold except a
        // loss, whose reason becomes `Closed`.
        let new = if old.is_live() { update(&mut status).map_or(old, |next| old.then(next)) } else { old };
        status.phase = new;
        drop(status);
        match (old == Phase::AtRisk, new == Phase::AtRisk) {
            (false, true) => metrics::holds_at_risk_changed(&self.class, 1),
            (true, false) => metrics::holds_at_risk_changed(&self.class, -1),
            _ => {}
        }
        new != old
    }

    /// Adds a guard. Returns `false` if the last guard is already gone.
    pub(crate) fn add_guard(&self) -> bool {
        let mut status = self.status.lock();
        status.guards += u32::from(status.guards > 0);
        status.guards > 0
    }

    /// Returns the number of guards, which is more than one after re-entry.
    pub(crate) fn guards(&self) -> u32 {
        self.status.lock().guards
    }

    /// Removes a guard, and returns whether it was the last one. A hold that was handed off has none.
    pub(crate) fn remove_guard(&self) -> bool {
        let mut status = self.status.lock();
        let was_last = status.guards == 1;
        status.guards = status.guards.saturating_sub(1);
        was_last
    }

    fn observers(&self) -> &Observers {
        self.observers.get_or_init(|| {
            // No receiver sees this initial value, because `Record::states` publishes the real state first.
            let states = watch::Sender::new(HoldState::Safe);
            Box::new(Observers {
                ended: Notify::new(),
                states,
                cancellation: CancellationToken::new(),
                stop: OnceLock::new(),
                usage: Mutex::default(),
            })
        })
    }

    /// Returns the state of the request to stop, which exists even if no request has arrived.
    pub(crate) fn stop(&self) -> &Arc<Stop> {
        self.observers().stop.get_or_init(Arc::default)
    }

    /// Returns what must happen because work was dropped under this hold, if any was.
    pub(crate) fn abandoned_work(&self) -> Option<IfAbandoned> {
        self.observers.get()?.usage.lock().abandoned
    }

    /// Records that work under this hold was dropped or has panicked, which affects how the hold ends.
    pub(crate) fn abandon_work(&self, effect: IfAbandoned) {
        let mut usage = self.usage();
        usage.abandoned = usage.abandoned.max(Some(effect));
    }

    /// Cancels the hold's token if work under it was abandoned. This must precede the release or hand-off, so that the tasks
    /// and threads of that work are notified before the next holder can start.
    pub(crate) fn cancel_abandoned_work(&self) {
        if self.abandoned_work().is_some() {
            self.cancellation_token().cancel();
        }
    }

    /// Locks the record of the work that executes under this hold.
    pub(crate) fn usage(&self) -> MutexGuard<'_, Usage> {
        self.observers().usage.lock()
    }

    /// Returns the work that has acquired the hold, followed by that of the calls that are running under it.
    pub(crate) fn relying_work(&self) -> Vec<Arc<Work>> {
        self.usage().relying_work().cloned().collect()
    }

    /// Like [`usage`](Self::usage), but only if the client is closing and has yet to end the hold.
    pub(crate) fn usage_if_closing(&self) -> Option<MutexGuard<'_, Usage>> {
        Some(self.observers.get()?.usage.lock()).filter(|usage| usage.is_closing)
    }

    /// Waits until the hold ends.
    pub(crate) async fn ended(&self) -> HoldEnd {
        loop {
            // Created before the check, so that an end in between is not missed.
            let ended = self.observers().ended.notified();
            if let Some(end) = self.end() {
                // The thread that ended the hold may not have published that yet. Without this, the caller could still
                // find the old state, or a cancellation token that is not cancelled.
                self.publish_end();
                return end;
            }
            ended.await;
        }
    }

    /// Returns a receiver of the hold's state, which starts with the current state.
    pub(crate) fn states(&self, now: Moment) -> watch::Receiver<HoldState> {
        let observers = self.observers();
        self.publish(now);
        observers.states.subscribe()
    }

    /// Returns the token that tells the hold's work to stop. It is cancelled when the hold is lost.
    pub(crate) fn cancellation_token(&self) -> CancellationToken {
        let token = &self.observers().cancellation;
        // The hold may have been lost before the observers existed, when there was no token to cancel.
        if self.lost_reason().is_some() {
            token.cancel();
        }
        token.clone()
    }

    /// Sends the current state to the observers, if it has changed. That runs their wakers, which may call into the
    /// client, so the table must not be locked.
    pub(crate) fn publish(&self, now: Moment) {
        let Some(observers) = self.observers.get() else { return };
        observers.states.send_if_modified(|published| {
            // Read under the channel's lock, so that the last publisher sends the latest state.
            let state = self.state(now);
            // Only the variant is compared, because the remaining time in `AtRisk` changes with every call.
            let changed = std::mem::discriminant(published) != std::mem::discriminant(&state);
            if changed {
                *published = state;
            }
            changed
        });
    }

    /// Notifies the observers that the hold has ended. Repeating this has no effect.
    pub(crate) fn publish_end(&self) {
        // The time is used only for a hold that is at risk, so any value will do here.
        self.publish(Moment::default());
        let Some(observers) = self.observers.get() else { return };
        if self.lost_reason().is_some() {
            observers.cancellation.cancel();
        }
        observers.ended.notify_waiters();
    }
}

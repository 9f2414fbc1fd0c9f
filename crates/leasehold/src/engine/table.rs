//! The one map of a client's owners, and what is due for them.
//!
//! Nothing here sends or sleeps: it is read and changed under one mutex, in short steps.

use std::hint::black_box;
use std::mem;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Waker;

use super::alarm::Watched;
use super::holders::Holders;
use super::ordered::Ordered;
use super::pending_acquire::{PendingAcquire, ServerResidue, Spec, Stage};
use super::record::Record;
use super::timetable::RenewalQueue;
use super::waited::WaitedLocks;
use crate::backend::api::{Renew, Ticket};
use crate::base::clock::Moment;
use crate::base::key::{Keys, Kind};
use crate::base::metrics;
use crate::base::outcome::LostReason;
use crate::lease::{self, Schedule, Step};

/// Holds whose memory is asked for at once: what a processor keeps near is small.
const AHEAD: usize = 128;

/// The state of an owner. An owner in no state is gone.
pub(crate) enum State {
    /// Before its hold: a `take` of it is or was under way.
    PendingAcquire(Box<PendingAcquire>),
    Held(Arc<Record>),
    /// Another process may have its hold: what names it here means nothing until the time is over that
    /// was given away. Then it is passed.
    HandedOff(Arc<Record>),
    /// Its pass is under way; news about it means nothing any more.
    Passing,
}

/// What the table keeps with a hold. It stands in the timetable for when its schedule wakes.
#[derive(Debug)]
pub(crate) struct Place {
    pub(crate) schedule: Schedule,
    /// It was handed over and has begun; it is claimed by the first request that its schedule asks for.
    pub(crate) unclaimed: Option<Arc<Spec>>,
}

impl Place {
    fn wake(&self, record: &Record) -> Moment {
        self.schedule.wake().min(record.limit())
    }
}

#[derive(Default)]
pub(crate) struct Table {
    /// In order of age: what came together is renewed together, and lies together in memory.
    owners: Ordered<u64, State>,
    pub(crate) waited: WaitedLocks,
    renewals: RenewalQueue,
    pub(crate) watched: Watched,
    pub(crate) holders: Holders,
    /// When the watchdog wakes by itself.
    alarm: Moment,
    pub(crate) closing: bool,
}

impl Table {
    #[inline]
    pub(crate) fn get(&self, owner: u64) -> Option<&State> {
        self.owners.get(&owner)
    }

    #[inline]
    pub(crate) fn asking(&mut self, owner: u64) -> Option<&mut PendingAcquire> {
        match self.owners.get_mut(&owner) {
            Some(State::PendingAcquire(asking)) => Some(asking),
            _ => None,
        }
    }

    #[inline]
    pub(crate) fn enter(&mut self, owner: u64, spec: Arc<Spec>, waits: bool, ticket: Option<Ticket>) {
        self.owners.insert(owner, State::PendingAcquire(Box::new(PendingAcquire::new(spec, ticket))));
        if waits {
            self.begin_wait(owner);
        }
    }

    /// An asking owner is one of its lock's waiters from now on.
    pub(crate) fn begin_wait(&mut self, owner: u64) {
        let Some(State::PendingAcquire(asking)) = self.owners.get_mut(&owner) else { return };
        asking.waits = true;
        let PendingAcquire { spec, ticket, stage, .. } = &**asking;
        self.waited.enter(&spec.keys, *ticket, owner, lease::claim_time(spec.lease));
        if !matches!(stage, Stage::Waiting) {
            self.waited.set_waiting(&spec.keys, *ticket, owner, false);
        }
    }

    /// Changes an asking owner's stage, and hands back whom to wake.
    #[inline]
    pub(crate) fn turn(&mut self, owner: u64, stage: Stage) -> Option<Waker> {
        let Some(State::PendingAcquire(asking)) = self.owners.get_mut(&owner) else { return None };
        if asking.waits {
            let waits = matches!(stage, Stage::Waiting);
            self.waited.set_waiting(&asking.spec.keys, asking.ticket, owner, waits);
        }
        asking.stage = stage;
        asking.waker.take()
    }

    pub(crate) fn set_ticket(&mut self, owner: u64, ticket: Ticket) {
        let Some(State::PendingAcquire(asking)) = self.owners.get_mut(&owner) else { return };
        self.waited.set_ticket(&asking.spec.keys, asking.ticket, ticket, owner);
        asking.ticket = Some(ticket);
    }

    /// Takes an owner out, whatever its state.
    pub(crate) fn remove(&mut self, owner: u64) -> Option<State> {
        let state = self.owners.remove(&owner)?;
        self.left(owner, &state);
        Some(state)
    }

    /// An owner is in this state no more.
    fn left(&mut self, owner: u64, state: &State) {
        match state {
            State::PendingAcquire(asking) if asking.waits => {
                let claim = lease::claim_time(asking.spec.lease);
                self.waited.leave(&asking.spec.keys, asking.ticket, owner, claim);
            }
            State::Held(record) => {
                if let Some(place) = record.place().take() {
                    self.renewals.remove(place.wake(record), record);
                    if record.watched.load(Ordering::Relaxed) {
                        self.watched.remove(record.keys.name(), owner);
                    }
                }
                self.holders.remove(record.holder);
                metrics::hold_ended(&record.class, record.since);
            }
            State::HandedOff(record) => self.renewals.remove(record.deadline(), record),
            _ => {}
        }
    }

    // Checks.

    /// The oldest waiter that a `take` can be sent for, of a lock that is due for a check.
    pub(crate) fn due_check(&mut self, now: Moment, backstop: Moment) -> Option<u64> {
        loop {
            let keys = self.waited.pop_due(now, backstop)?;
            let ready = |owner: &u64| {
                let state = self.owners.get(owner);
                matches!(state, Some(State::PendingAcquire(asking)) if asking.is_idle() && asking.ticket.is_some())
            };
            let oldest = self.waited.waiters(&keys).find(ready);
            if oldest.is_some() {
                return oldest;
            }
        }
    }

    /// The next owner to enter a lost queue again.
    pub(crate) fn next_refill(&mut self, keys: &Keys) -> Option<u64> {
        loop {
            let owner = self.waited.pop_refill(keys)?;
            if self.asking(owner).is_some_and(|asking| asking.is_idle()) {
                return Some(owner);
            }
        }
    }

    /// A task `waits` that begins anew has no checks under way; what became of them is unknown. Hands
    /// back whom to wake.
    pub(crate) fn forget_checks(&mut self) -> Vec<Waker> {
        let asking = self.owners.values_mut().filter_map(|state| match state {
            State::PendingAcquire(asking) if asking.in_flight > 0 && asking.checked => Some(asking),
            _ => None,
        });
        let wakers = asking.filter_map(|asking| {
            asking.in_flight = 0;
            asking.trace = ServerResidue::Unknown;
            self.waited.set_unsure(&asking.spec.keys);
            asking.waker.take()
        });
        wakers.collect()
    }

    // Holds and their renewals.

    /// Turns an asking owner into a holder. True if its renewal is due before the watchdog wakes.
    #[inline]
    pub(crate) fn hold(
        &mut self,
        owner: u64,
        record: Arc<Record>,
        schedule: Schedule,
        unclaimed: Option<Arc<Spec>>,
    ) -> bool {
        if let Some(before) = self.owners.insert(owner, State::Held(record.clone())) {
            self.left(owner, &before);
        }
        self.holders.insert(record.holder);
        metrics::hold_began(&record.class);
        let place = Place { schedule, unclaimed };
        let due = place.wake(&record);
        *record.place() = Some(place);
        self.renewals.insert(due, record);
        let sooner = due < self.alarm;
        self.alarm = self.alarm.min(due);
        sooner
    }

    /// Changes a hold's timetable. `None` when it is held no more.
    pub(crate) fn reschedule<T>(&mut self, owner: u64, change: impl FnOnce(&mut Place) -> T) -> Option<T> {
        let Some(State::Held(record)) = self.owners.get(&owner) else { return None };
        let record = record.clone();
        self.reschedule_hold(&record, change)
    }

    /// The same where its record is at hand: then it is not searched for.
    pub(crate) fn reschedule_hold<T>(
        &mut self,
        record: &Arc<Record>,
        change: impl FnOnce(&mut Place) -> T,
    ) -> Option<T> {
        let mut place = record.place();
        let place = place.as_mut()?;
        let before = place.wake(record);
        let answer = change(place);
        let due = place.wake(record);
        self.renewals.replan(before, due, record);
        Some(answer)
    }

    /// A hold that was given away: nothing more is asked for it.
    pub(crate) fn hand_off(&mut self, owner: u64) {
        if let Some(State::Held(record)) = self.remove(owner) {
            self.renewals.insert(record.deadline(), record.clone());
            self.owners.insert(owner, State::HandedOff(record));
        }
    }

    /// A hold that is to be passed now: news about it means nothing from here on.
    #[inline]
    pub(crate) fn begin_pass(&mut self, owner: u64) -> bool {
        let Some(before) = self.owners.get_mut(&owner).map(|state| mem::replace(state, State::Passing))
        else {
            return false;
        };
        self.left(owner, &before);
        let held = matches!(before, State::Held(_) | State::HandedOff(_));
        if !held {
            self.owners.remove(&owner);
        }
        held
    }

    /// An owner that is gone is passed once more: until that is done, whatever names it says nothing new.
    pub(crate) fn begin_late_pass(&mut self, owner: u64) {
        if self.get(owner).is_none() {
            self.owners.insert(owner, State::Passing);
        }
    }

    #[inline]
    pub(crate) fn end_pass(&mut self, owner: u64) {
        if matches!(self.get(owner), Some(State::Passing)) {
            self.owners.remove(&owner);
        }
    }

    /// When the watchdog is to wake: it sleeps until then, unless it is told of something sooner.
    ///
    /// It keeps its time when the hold has ended that it was for: a task that takes one lock after the other would wake
    /// it for each.
    pub(crate) fn next_renewal(&mut self, now: Moment) -> Moment {
        let next = self.renewals.next().unwrap_or(Moment::NEVER);
        self.alarm = if self.alarm > now { next.min(self.alarm) } else { next };
        self.alarm
    }

    /// What is to be renewed, and what is over. The work grows with what is due, not with what is held.
    pub(crate) fn due_renewals(&mut self, now: Moment, horizon: Moment) -> Due {
        let horizon = RenewalQueue::whole_page(horizon);
        let ready = self.renewals.take(horizon);
        let mut due = Due { asks: Vec::with_capacity(ready.len()), ..Due::default() };
        let name = |record: &Record| record.keys.name().as_bytes().first().map_or(0, |byte| u64::from(*byte));
        for some in ready.chunks(AHEAD) {
            look_ahead(some, |record| record.glance() ^ name(record));
            for record in some {
                self.look_at(record, now, horizon, &mut due);
            }
        }
        due
    }

    /// One of those that are due, and out of the timetable: back into it, unless its time here is over.
    fn look_at(&mut self, record: &Arc<Record>, now: Moment, horizon: Moment, due: &mut Due) {
        let owner = record.owner;
        let mut place = record.place();
        let Some(place) = place.as_mut() else {
            drop(place);
            if !matches!(self.owners.get(&owner.count), Some(State::HandedOff(_))) {
                return;
            }
            if now >= record.deadline() {
                due.given.push(record.clone());
                self.begin_pass(owner.count);
            } else {
                self.renewals.insert(record.deadline(), record.clone());
            }
            return;
        };
        match place.schedule.step(now) {
            _ if now >= record.limit() => due.over.push((record.clone(), LostReason::MaxHold)),
            Step::Over => due.over.push((record.clone(), record.expiry())),
            Step::Wait(_) if !place.schedule.may_be_early(horizon) => place.schedule.unanswered(),
            // A little early is as good: it joins the batch.
            Step::Ask | Step::Wait(_) => {
                let lease = place.schedule.ask(now);
                let keys = &record.keys;
                // Others write the record of a hold that stands beside theirs.
                let mut watch = record.watched.load(Ordering::Relaxed);
                if !watch && keys.kind() == Kind::Lock {
                    watch = self.watched.insert(keys.name(), owner.count);
                    record.watched.store(watch, Ordering::Relaxed);
                }
                match &place.unclaimed {
                    Some(spec) => due.claims.push((record.clone(), spec.clone())),
                    None => due.asks.push(Ask {
                        renew: Renew { keys: keys.clone(), owner, lease, watch },
                        record: record.clone(),
                    }),
                }
            }
        }
        self.renewals.insert(place.wake(record), record.clone());
    }

    /// A watchdog that begins anew has no requests under way. The last one may have ended between a change of a
    /// schedule and that of the timetable, so that is made anew as well.
    pub(crate) fn forget_asking(&mut self, now: Moment) {
        self.renewals = RenewalQueue::default();
        for state in self.owners.values() {
            let (due, record) = match state {
                State::Held(record) => {
                    let mut place = record.place();
                    let Some(place) = place.as_mut() else { continue };
                    place.schedule.forget_asking(now);
                    (place.wake(record), record)
                }
                State::HandedOff(record) => (record.deadline(), record),
                _ => continue,
            };
            self.renewals.insert(due, record.clone());
        }
    }

    // Closing.

    pub(crate) fn all_asking(&self) -> Vec<u64> {
        self.owners
            .iter()
            .filter(|(_, state)| matches!(state, State::PendingAcquire(_)))
            .map(|(owner, _)| *owner)
            .collect()
    }

    pub(crate) fn all_held(&self) -> Vec<Arc<Record>> {
        let held = self.owners.values().filter_map(|state| match state {
            State::Held(record) => Some(record.clone()),
            _ => None,
        });
        held.collect()
    }
}

/// Has a `glance` at each of these holds. They lie far apart in memory: read in a row, many are on their way at
/// once, and whoever then works on them waits for none. A third of a renewal is such waiting else.
pub(crate) fn look_ahead(records: &[Arc<Record>], glance: impl Fn(&Record) -> u64) {
    black_box(records.iter().fold(0, |seen, record| seen ^ glance(record)));
}

/// A hold that is asked about.
pub(crate) struct Ask {
    pub(crate) renew: Renew,
    pub(crate) record: Arc<Record>,
}

#[derive(Default)]
pub(crate) struct Due {
    pub(crate) asks: Vec<Ask>,
    pub(crate) claims: Vec<(Arc<Record>, Arc<Spec>)>,
    pub(crate) over: Vec<(Arc<Record>, LostReason)>,
    /// Handed off, and the time is over that was given away.
    pub(crate) given: Vec<Arc<Record>>,
}

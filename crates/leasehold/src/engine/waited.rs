//! The locks that this client waits for: their waiters in order, and one timer each.

use std::collections::BTreeSet;
use std::time::Duration;

use super::ordered::Ordered;
use crate::backend::api::Ticket;
use crate::base::clock::Moment;
use crate::base::key::{ByKeys, Keys, Kind};
use crate::lease::Anchors;

/// This client's waiters of one lock. There while there is one.
#[derive(Default)]
struct Waited {
    /// Waiters that nothing has come for yet, oldest first.
    waiters: Ordered<Place, ()>,
    /// The owners' claim times, and how many have each, whatever their stage.
    owners: Ordered<Duration, usize>,
    /// Owners that the server's queue has lost and that are about to enter it again.
    refill: Vec<u64>,
    /// A check failed that may have been the one to be told that the queue is lost, or to enter it again;
    /// or a refill was not finished. The next answer begins a whole one.
    unsure: bool,
    due: Option<Moment>,
    /// When this client last had a pass of the lock answered: what a request sent earlier says about
    /// its own owners may be out of date.
    passed: Moment,
    /// When pushes may last have been missed: what a request sent earlier is answered puts no check off.
    missed: Moment,
    anchors: Anchors,
}

/// The only waiter of a lock, while nothing else is known of either. Most locks are free: it leaves with its first answer,
/// and no [`Waited`] was made for it.
struct Newcomer {
    keys: Keys,
    owner: u64,
    claim: Duration,
    /// Nothing has come for it yet.
    waits: bool,
}

/// Where a waiter stands: tickets are below 2^53, so those without one come behind, by age.
type Place = (u64, u64);

fn place(ticket: Option<Ticket>, owner: u64) -> Place {
    (ticket.map_or(1 << 62, |ticket| ticket.0), owner)
}

/// Invariant: a lock with waiters has a timer from its first answer on, and every answer to its oldest waiter
/// sets it.
#[derive(Default)]
pub(crate) struct WaitedLocks {
    locks: ByKeys<Waited>,
    /// Invariant: its lock is not in `locks`.
    newcomer: Option<Newcomer>,
    timers: BTreeSet<(Moment, Keys)>,
    /// When the task `waits` wakes by itself.
    alarm: Moment,
}

impl WaitedLocks {
    /// Whatever is noted of a lock goes through here, so that none of it passes a newcomer by.
    #[inline]
    fn entry(&mut self, keys: &Keys) -> Option<&mut Waited> {
        if self.newcomer_of(keys).is_some() {
            self.admit_newcomer();
        }
        self.locks.get_mut(keys)
    }

    #[inline]
    fn newcomer_of(&self, keys: &Keys) -> Option<&Newcomer> {
        self.newcomer.as_ref().filter(|new| new.keys == *keys)
    }

    #[cold]
    fn admit_newcomer(&mut self) {
        if let Some(Newcomer { keys, owner, claim, waits }) = self.newcomer.take() {
            self.admit(&keys, None, owner, claim);
            self.set_waiting(&keys, None, owner, waits);
        }
    }

    // Owners.

    #[inline]
    pub(crate) fn enter(&mut self, keys: &Keys, ticket: Option<Ticket>, owner: u64, claim: Duration) {
        if self.entry(keys).is_none() && ticket.is_none() && self.newcomer.is_none() {
            self.newcomer = Some(Newcomer { keys: keys.clone(), owner, claim, waits: true });
        } else {
            self.admit(keys, ticket, owner, claim);
        }
    }

    #[cold]
    fn admit(&mut self, keys: &Keys, ticket: Option<Ticket>, owner: u64, claim: Duration) {
        let waited = self.locks.entry(keys.clone()).or_default();
        waited.owners.insert(claim, waited.owners.get(&claim).map_or(1, |alike| alike + 1));
        waited.waiters.insert(place(ticket, owner), ());
    }

    pub(crate) fn leave(&mut self, keys: &Keys, ticket: Option<Ticket>, owner: u64, claim: Duration) {
        if self.newcomer.take_if(|new| new.owner == owner).is_some() {
            return;
        }
        let Some(waited) = self.entry(keys) else { return };
        waited.waiters.remove(&place(ticket, owner));
        if let Some(alike) = waited.owners.get_mut(&claim) {
            *alike -= 1;
            if *alike == 0 {
                waited.owners.remove(&claim);
            }
        }
        if waited.owners.is_empty() {
            if let Some(due) = waited.due {
                self.timers.remove(&(due, keys.clone()));
            }
            self.locks.remove(keys);
        }
    }

    /// Whether something has come for an owner: one that waits on is checked for.
    #[inline]
    pub(crate) fn set_waiting(&mut self, keys: &Keys, ticket: Option<Ticket>, owner: u64, waits: bool) {
        if let Some(new) = self.newcomer.as_mut().filter(|new| new.owner == owner) {
            new.waits = waits;
            return;
        }
        let Some(waited) = self.entry(keys) else { return };
        if waits {
            waited.waiters.insert(place(ticket, owner), ());
        } else {
            waited.waiters.remove(&place(ticket, owner));
        }
    }

    pub(crate) fn set_ticket(&mut self, keys: &Keys, old: Option<Ticket>, new: Ticket, owner: u64) {
        if let Some(waited) = self.entry(keys)
            && waited.waiters.remove(&place(old, owner)).is_some()
        {
            waited.waiters.insert(place(Some(new), owner), ());
        }
    }

    /// The lock's waiters that nothing has come for, oldest first.
    pub(crate) fn waiters(&self, keys: &Keys) -> impl Iterator<Item = u64> {
        let places = self.locks.get(keys).into_iter().flat_map(|waited| waited.waiters.keys());
        let newcomer = self.newcomer_of(keys).filter(|new| new.waits).map(|new| new.owner);
        places.map(|(_, owner)| *owner).chain(newcomer)
    }

    /// How soon a grant must be claimed here, whichever of the owners it is for.
    #[inline]
    pub(crate) fn shortest_claim(&self, keys: &Keys) -> Option<Duration> {
        match self.newcomer_of(keys) {
            Some(new) => Some(new.claim),
            None => self.locks.get(keys)?.owners.keys().next().copied(),
        }
    }

    pub(crate) fn keys(&self) -> Vec<Keys> {
        self.locks.keys().chain(self.newcomer.as_ref().map(|new| &new.keys)).cloned().collect()
    }

    // Timers.

    /// Sets the lock's one timer, if the lock has waiters. True if it is due before the task wakes.
    pub(crate) fn arm(&mut self, keys: &Keys, due: Moment) -> bool {
        let Some(waited) = self.entry(keys) else {
            return false;
        };
        if let Some(old) = waited.due.replace(due) {
            self.timers.remove(&(old, keys.clone()));
        }
        self.timers.insert((due, keys.clone()));
        due < self.alarm
    }

    /// Sets the timer after an answer to this owner's `take`. Only the oldest waiter's puts a check off: it is
    /// the one that checks are sent for, and it alone hears that the queue has lost it. Others keep coming to
    /// a busy lock, and their answers would starve it.
    pub(crate) fn arm_for(&mut self, keys: &Keys, owner: u64, due: Moment) -> bool {
        if self.waiters(keys).next().is_none_or(|oldest| oldest == owner) {
            self.arm(keys, due)
        } else {
            self.arm_by(keys, due)
        }
    }

    /// As [`arm`](Self::arm), but puts nothing off: the server was promised a check by then, and takes
    /// a client that does not keep its promise for late.
    pub(crate) fn arm_by(&mut self, keys: &Keys, due: Moment) -> bool {
        let sooner = self.entry(keys).is_some_and(|waited| waited.due.is_none_or(|old| due < old));
        sooner && self.arm(keys, due)
    }

    /// When the task is to wake: it sleeps until then, unless it is told of something sooner.
    pub(crate) fn next_due(&mut self) -> Moment {
        self.alarm = self.timers.first().map_or(Moment::NEVER, |first| first.0);
        self.alarm
    }

    /// A lock whose timer is due. The timer is set to `backstop`: whatever becomes of the check, the
    /// lock keeps one.
    pub(crate) fn pop_due(&mut self, now: Moment, backstop: Moment) -> Option<Keys> {
        let (due, keys) = self.timers.first()?.clone();
        if due > now {
            return None;
        }
        self.arm(&keys, backstop);
        Some(keys)
    }

    // A queue that the server has lost.

    /// Every waiter of the lock is to enter the queue again, each at its ticket. Once at a time: each
    /// of them will be told that it was missing.
    pub(crate) fn refill(&mut self, keys: &Keys, but: u64) -> bool {
        let Some(waited) = self.entry(keys).filter(|waited| waited.refill.is_empty()) else {
            return false;
        };
        // Popped from the end: the oldest goes first.
        let owners = waited.waiters.keys().rev().map(|(_, owner)| *owner);
        waited.refill = owners.filter(|owner| *owner != but).collect();
        !waited.refill.is_empty()
    }

    pub(crate) fn set_unsure(&mut self, keys: &Keys) {
        if let Some(waited) = self.entry(keys) {
            waited.unsure = true;
        }
    }

    /// Whether the queue is to be filled again at this answer, whatever it says; asked once.
    pub(crate) fn take_unsure(&mut self, keys: &Keys) -> bool {
        self.entry(keys).is_some_and(|waited| std::mem::take(&mut waited.unsure))
    }

    /// The locks with owners that are to enter their queue again.
    pub(crate) fn refilling(&self) -> Vec<Keys> {
        let locks = self.locks.iter().filter(|(_, waited)| !waited.refill.is_empty());
        locks.map(|(keys, _)| keys.clone()).collect()
    }

    pub(crate) fn pop_refill(&mut self, keys: &Keys) -> Option<u64> {
        self.entry(keys)?.refill.pop()
    }

    /// Lists that are half done would be in the way of the next one, which is whole.
    pub(crate) fn forget_refills(&mut self) {
        for waited in self.locks.values_mut() {
            waited.unsure |= !waited.refill.is_empty();
            waited.refill.clear();
        }
    }

    /// What replies have said about a lock that is waited for.
    pub(crate) fn anchors(&mut self, keys: &Keys) -> Option<&mut Anchors> {
        self.entry(keys).map(|waited| &mut waited.anchors)
    }

    // What makes an answer out of date.

    pub(crate) fn note_pass(&mut self, keys: &Keys, now: impl FnOnce() -> Moment) {
        if let Some(waited) = self.entry(keys) {
            waited.passed = now();
        }
    }

    pub(crate) fn passed_since(&self, keys: &Keys, sent: Moment) -> bool {
        self.locks.get(keys).is_some_and(|waited| waited.passed >= sent)
    }

    pub(crate) fn note_missed(&mut self, keys: &Keys, now: Moment) {
        if let Some(waited) = self.entry(keys) {
            waited.missed = now;
            // Only the oldest looks, and at a barrier one whom the server has lost keeps all others waiting.
            waited.unsure |= keys.kind() == Kind::Barrier;
            // Another server may answer by now.
            waited.anchors = Anchors::default();
        }
    }

    pub(crate) fn missed_since(&self, keys: &Keys, sent: Moment) -> bool {
        self.locks.get(keys).is_some_and(|waited| waited.missed >= sent)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    /// Does what `steps` say, each for one of three owners of two locks, and tells all that could be seen behind each.
    fn seen(steps: &[(u64, u8)], admits_at_once: bool) -> Vec<String> {
        let locks = ["a", "b"].map(|name| Keys::new("", name).unwrap());
        let (mut waited, mut tickets, mut seen) = (WaitedLocks::default(), BTreeMap::new(), Vec::new());
        for (n, &(owner, step)) in (1..).zip(steps) {
            let (keys, claim) = (&locks[usize::from(owner == 0)], Duration::from_secs(owner));
            let now = Moment::default() + Duration::from_secs(n);
            match (step, tickets.get(&owner).copied()) {
                (0, _) => drop(waited.arm_by(keys, now)),
                (1, _) => waited.note_missed(keys, now),
                (2, _) => waited.note_pass(keys, || now),
                (3, _) => drop(waited.refill(keys, owner)),
                (_, None) => {
                    let ticket = (step == 4).then_some(Ticket(n));
                    waited.enter(keys, ticket, owner, claim);
                    tickets.insert(owner, ticket);
                }
                (4, Some(ticket)) => {
                    waited.set_ticket(keys, ticket, Ticket(n), owner);
                    tickets.insert(owner, Some(Ticket(n)));
                }
                (5 | 6, Some(ticket)) => waited.set_waiting(keys, ticket, owner, step == 5),
                (_, Some(ticket)) => {
                    waited.leave(keys, ticket, owner, claim);
                    tickets.remove(&owner);
                }
            }
            if admits_at_once {
                waited.admit_newcomer();
            }
            for keys in &locks {
                let owners = (waited.waiters(keys).collect::<Vec<_>>(), waited.shortest_claim(keys));
                let listed = [waited.keys(), waited.refilling()].map(|all| (all.len(), all.contains(keys)));
                let since = (waited.passed_since(keys, now), waited.missed_since(keys, now));
                seen.push(format!("{owners:?} {listed:?} {since:?} {:?}", waited.next_due()));
            }
        }
        seen
    }

    proptest! {
        #[test]
        fn a_newcomer_is_a_waiter_like_any_other(steps in prop::collection::vec((0..3_u64, 0..9_u8), 0..60)) {
            prop_assert_eq!(seen(&steps, false), seen(&steps, true));
        }
    }
}

//! The locks that this client is waiting for, each with its waiters and one recheck timer.
//!
//! The timer makes the recheck task repeat the request of the lock's first waiter.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use super::callers::Callers;
use super::long_wait::BlockingHold;
use super::lost_races::LostRaces;
use crate::backend::api::Ticket;
use crate::base::{Keys, Kind, Moment};
use crate::lease::Anchors;

/// A waiter's ticket and owner number, in queue order.
pub(super) type Position = (u64, u64);

/// Waiters without a ticket sort last, oldest first.
pub(super) fn position(ticket: Option<Ticket>, owner: u64) -> Position {
    (ticket.map_or(u64::MAX, |ticket| ticket.0), owner)
}

/// Orders requests and the events that ask for rechecks. Their times could be equal.
#[derive(Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EventCount(u64);

/// This client's waiters for one lock. Exists while there is at least one.
#[derive(Default)]
pub(crate) struct AwaitedLock {
    /// The claim time and owner number of every waiter, in any stage. The shortest time sets the polling interval.
    pub(super) claim_times: BTreeSet<(Duration, u64)>,
    /// The waiters whose stage is `Waiting`.
    pub(super) waiting: BTreeSet<Position>,
    /// Whether the waiters' callers are running, without which the lock is not rechecked.
    pub(super) callers: Callers,
    /// Waiters that must rejoin the queue because the server has lost them. The oldest is last.
    pub(super) requeue: Vec<u64>,
    /// A waiter that must repeat its request, to show whether the server has dropped the client's waiters.
    pub(super) probe: Option<u64>,
    /// The server may have lost some of the waiters: a reply that could have shown this was lost, or a requeue was
    /// interrupted. After the next reply that queues a waiter, all other waiters rejoin the queue.
    pub(super) queue_uncertain: bool,
    /// Whether another library held the lock at the last reply. Such a library makes no hand-over, so an invalidation
    /// triggers a recheck.
    pub(super) is_foreign: bool,
    /// Decides when a waiter warns of a long wait.
    pub(super) blocking_hold: BlockingHold,
    /// Decides when to send requests without a pause, because another library's clients keep taking the lock first.
    pub(super) lost_races: LostRaces,
    /// When the next recheck is due, which is also the lock's key in `AwaitedLocks::timers`. `None` until the timer is first
    /// set.
    pub(super) recheck_at: Option<Moment>,
    /// The latest event that has asked for a recheck.
    last_event: EventCount,
    /// The timer has fired, but no waiter could repeat its request.
    pub(super) has_skipped_recheck: bool,
    /// When this client's latest release of the lock was answered. A grant in an older reply may no longer exist.
    pub(super) released_at: Moment,
    /// The replies to requests that were sent up to this time are [stale](Self::is_stale).
    stale_until: Moment,
    /// Replies that relate the server's clock to the client's, so that a hold can start before its grant is claimed.
    pub(super) anchors: Anchors,
    /// The highest ticket with which a caller that waits until the lock is free is known to have passed. It is kept
    /// because that message can arrive before the reply that tells a waiter its ticket.
    pub(super) passed: Option<Ticket>,
}

impl AwaitedLock {
    /// Returns the owners whose stage is `Waiting`, in queue order.
    pub(super) fn waiting(&self) -> impl DoubleEndedIterator<Item = u64> {
        self.waiting.iter().map(|(_, owner)| *owner)
    }

    /// Returns those of the [waiting](Self::waiting) owners that have a ticket.
    pub(crate) fn with_ticket(&self) -> impl DoubleEndedIterator<Item = u64> {
        self.waiting.range(..position(None, 0)).map(|(_, owner)| *owner)
    }

    pub(super) fn without_ticket(&self) -> impl Iterator<Item = u64> {
        self.waiting.range(position(None, 0)..).map(|(_, owner)| *owner)
    }

    /// Returns those of the [waiting](Self::waiting) owners whose ticket is at most `last`.
    pub(super) fn waiting_up_to(&self, last: Ticket) -> impl Iterator<Item = u64> {
        self.waiting.range(..=position(Some(last), u64::MAX)).map(|(_, owner)| *owner)
    }

    /// Returns the shortest claim time of the lock's waiters. A client that cannot receive push messages polls instead,
    /// and must find a grant within that time.
    pub(super) fn shortest_claim_time(&self) -> Option<Duration> {
        self.claim_times.first().map(|(claim_time, _)| *claim_time)
    }

    /// Whether the reply to a request sent at `sent` may report a grant for an owner that this client has released
    /// since. Such a grant no longer exists, so it needs no second release.
    pub(crate) fn released_since(&self, sent: Moment) -> bool {
        self.released_at >= sent
    }

    /// Whether the reply to a request from `sent` may describe an earlier state or another server. That is so if a push
    /// message may have been missed since then, or the lock was released without a hand-over.
    pub(crate) fn is_stale(&self, sent: Moment) -> bool {
        self.stale_until >= sent
    }

    /// Schedules the waiters to rejoin the queue at their tickets, and returns whether there are any. `except` is the
    /// waiter whose reply has shown the loss, so it need not repeat its request. Does nothing during a requeue,
    /// in which every reply reports the lost queue again.
    pub(super) fn start_requeue(&mut self, except: u64) -> bool {
        if !self.requeue.is_empty() {
            return false;
        }
        self.requeue = self.waiting().rev().filter(|owner| *owner != except).collect();
        !self.requeue.is_empty()
    }
}

/// The methods that set a timer return `true` if it is due before the recheck task wakes, which must then be
/// notified.
#[derive(Default)]
pub(crate) struct AwaitedLocks {
    locks: HashMap<Keys, AwaitedLock>,
    /// The locks in the order in which their rechecks are due.
    pub(super) timers: BTreeSet<(Moment, Keys)>,
    /// When the recheck task wakes unless it is notified.
    next_wakeup: Moment,
    pub(super) events: EventCount,
}

impl AwaitedLocks {
    pub(crate) fn get(&self, keys: &Keys) -> Option<&AwaitedLock> {
        self.locks.get(keys)
    }

    pub(super) fn get_mut(&mut self, keys: &Keys) -> Option<&mut AwaitedLock> {
        self.locks.get_mut(keys)
    }

    /// Returns the number of the client's waiters for a lock.
    pub(crate) fn count(&self, keys: &Keys) -> u64 {
        self.get(keys).map_or(0, |lock| lock.claim_times.len() as u64)
    }

    /// Returns the locks in order, so that the client's requests do not depend on the hasher's random seed.
    pub(super) fn locks(&self) -> impl Iterator<Item = &Keys> {
        self.locks.keys().collect::<BTreeSet<_>>().into_iter()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.locks.is_empty()
    }

    /// Adds a waiter. The first waiter for a lock creates the lock's entry.
    pub(super) fn insert(&mut self, keys: &Keys, position: Position, claim_time: Duration) {
        let lock = self.locks.entry(keys.clone()).or_default();
        lock.claim_times.insert((claim_time, position.1));
        lock.waiting.insert(position);
    }

    /// Removes a waiter. With the last waiter, the lock's entry and its timer are removed too.
    pub(super) fn remove(&mut self, keys: &Keys, position: Position, claim_time: Duration) {
        let Some(lock) = self.locks.get_mut(keys) else { return };
        lock.claim_times.remove(&(claim_time, position.1));
        lock.waiting.remove(&position);
        // `claim_times` has every waiter, whereas `waiting` omits those that have a result or are withdrawing.
        if lock.claim_times.is_empty()
            && let Some(due) = self.locks.remove(keys).and_then(|lock| lock.recheck_at)
        {
            self.timers.remove(&(due, keys.clone()));
        }
    }

    /// Sets the lock's timer, if the lock has waiters.
    pub(super) fn recheck_at(&mut self, keys: &Keys, due: Moment) -> bool {
        let Some(lock) = self.locks.get_mut(keys) else { return false };
        if let Some(old) = lock.recheck_at.replace(due) {
            self.timers.remove(&(old, keys.clone()));
        }
        self.timers.insert((due, keys.clone()));
        due < self.next_wakeup
    }

    /// Schedules the recheck that an event asks for. The replies to earlier requests cannot postpone it.
    pub(super) fn recheck_by(&mut self, keys: &Keys, due: Moment) -> bool {
        let Some(lock) = self.locks.get_mut(keys) else { return false };
        self.events.0 += 1;
        lock.last_event = self.events;
        self.bring_forward(keys, due)
    }

    /// Sets the lock's timer, but never postpones it. Each request tells the server by when the client will recheck,
    /// and the server may treat a client that is later as dead.
    fn bring_forward(&mut self, keys: &Keys, due: Moment) -> bool {
        let is_earlier = self.get(keys).is_some_and(|lock| lock.recheck_at.is_none_or(|old| due < old));
        is_earlier && self.recheck_at(keys, due)
    }

    /// Sets the lock's timer after the reply to a request that `owner` has `sent`.
    pub(super) fn recheck_after_reply(
        &mut self,
        keys: &Keys,
        owner: u64,
        sent: EventCount,
        due: Moment,
    ) -> bool {
        let Some(lock) = self.locks.get_mut(keys) else { return false };
        let has_skipped_recheck = std::mem::take(&mut lock.has_skipped_recheck);
        let is_first = lock.waiting().next().is_none_or(|first| first == owner);
        if sent < lock.last_event {
            // The reply may predate the event, so it cannot replace that event's recheck.
            let at_once = Moment::default();
            self.bring_forward(keys, if has_skipped_recheck { at_once } else { due })
        } else if is_first {
            self.recheck_at(keys, due)
        } else {
            // A lost queue shows only when a queued waiter repeats its request, so a stream of new waiters must not
            // postpone that indefinitely.
            self.bring_forward(keys, due)
        }
    }

    /// Returns and remembers the time until which the recheck task sleeps.
    pub(super) fn next_wakeup(&mut self) -> Moment {
        self.next_wakeup = self.timers.first().map_or(Moment::NEVER, |(due, _)| *due);
        self.next_wakeup
    }

    /// Returns a lock whose timer is due, and resets the timer to `fallback` so that the lock always has one.
    pub(super) fn pop_due(&mut self, now: Moment, fallback: Moment) -> Option<Keys> {
        let (_, keys) = self.timers.first().filter(|(due, _)| *due <= now)?.clone();
        self.recheck_at(&keys, fallback);
        Some(keys)
    }

    /// Returns the locks with a requeue in progress or a probe to send.
    pub(crate) fn requeueing(&self) -> Vec<Keys> {
        let requeueing =
            self.locks.iter().filter(|(_, lock)| !lock.requeue.is_empty() || lock.probe.is_some());
        requeueing.map(|(keys, _)| keys.clone()).collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Cancels the requeues of the locks that match `filter`, so that each can restart from the beginning. After a
    /// reconnect or a failover, the server may also have lost the waiters that had just rejoined.
    pub(super) fn cancel_requeues(&mut self, filter: impl Fn(&Keys) -> bool) {
        for (_, lock) in self.locks.iter_mut().filter(|(keys, _)| filter(keys)) {
            // Some waiters have not rejoined yet. The flag restarts the requeue at the next reply that queues a waiter.
            lock.queue_uncertain |= !lock.requeue.is_empty();
            lock.requeue.clear();
        }
    }

    /// Makes the replies to the lock's earlier requests stale.
    pub(super) fn mark_replies_stale(&mut self, keys: &Keys, now: Moment) {
        if let Some(lock) = self.locks.get_mut(keys) {
            lock.stale_until = now;
        }
    }

    /// Records that push messages for this lock may have been missed.
    pub(super) fn missed_push(&mut self, keys: &Keys, now: Moment) {
        let Some(lock) = self.locks.get_mut(keys) else { return };
        lock.stale_until = now;
        // Only the first waiter is rechecked, but at a barrier any waiter that the server lost blocks all others.
        lock.queue_uncertain |= keys.kind() == Kind::Barrier;
        // The client may now be connected to another server, to which the old anchors and passed ticket do not apply.
        lock.anchors = Anchors::default();
        lock.passed = None;
    }
}

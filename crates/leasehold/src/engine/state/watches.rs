//! The watched locks: when each is read next, and the latest result for its watchers.
//!
//! The server reports a renewal like any other change, and only a read tells them apart. A change that is reported
//! within a thirtieth of the lease of an expected renewal is probably that renewal. Its read is delayed briefly, so
//! that one request can read several locks. Any other change is read at once.
//!
//! A holder renews three times per lease, so a lock that is read on its own costs three requests per lease. For
//! comparison, a waiter sends 1 to 1.5 rechecks.
//!
//! A read fetches a lock's state, and asks the server to track its key. The server stops tracking a key only when it is
//! written, which may never happen to a free lock, so the key would stay in the server's tracking table. When such a
//! lock's last watcher leaves, the client therefore untracks it with a request.

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use crate::backend::api::Observation;
use crate::base::{Keys, Moment, clock};
use crate::types::failover::GROWN_LEASE;
use crate::types::limits;
use crate::types::{Error, Remaining};

/// Earlier than every reading of the clock.
const AT_ONCE: Moment = Moment::from_micros(0);

/// The longest delay of the read after a probable renewal grows by this much per watched lock, because a delay helps
/// only if other reads can join the request. With a single lock, there is hardly any delay.
const WAIT_PER_LOCK: Duration = Duration::from_micros(500);
const MAX_WAIT: Duration = Duration::from_millis(250);

/// The result of a read, with the read's number. Numbers rise in the order in which reads begin.
pub(crate) type Latest = Option<(u64, Result<Observation, Error>)>;

#[derive(Default)]
pub(crate) struct Watches {
    /// By the key of the lock's record.
    locks: HashMap<Arc<str>, Watched>,
    /// Every lock that is not being read.
    schedule: BTreeSet<(Moment, Arc<str>)>,
    /// Free locks that must be untracked, because their last watcher is gone.
    unwatched: Vec<Keys>,
    /// The number that the next reads get. A new watcher uses it to ignore the results of reads that began earlier.
    next_read: u64,
    /// The client is closed, so new watchers are refused.
    closed: bool,
}

struct Watched {
    keys: Keys,
    /// Gives the latest result to the watchers. It has `None` until the first result.
    latest: watch::Sender<Latest>,
    /// The number of watchers. The entry is removed with the last one.
    watchers: usize,
    /// The newest watcher waits for a read with at least this number.
    awaited_read: u64,
    /// The time of the next read. During a read it is `NEVER`, unless a change has been reported since.
    due: Moment,
    /// The number of the read in flight. There is at most one, so results arrive in order.
    reading: Option<u64>,
    /// When the holder is expected to renew. A change that is reported in this period is read after a short delay.
    renewals: [Option<Range<Moment>>; 2],
    /// The number of reads that have failed in a row, which determines the backoff and when watchers see an error.
    failures: u32,
    /// The server may be tracking the key of a free lock: the last read found it so, or failed with an unknown result.
    tracked_while_free: bool,
}

/// A read that has begun.
pub(crate) struct Read {
    pub(crate) keys: Keys,
    /// Lets `end_read` check that the lock's entry is still the one for which this read began.
    number: u64,
    /// The number of reads that have failed since the last success.
    pub(crate) failures: u32,
    /// The server may be tracking the key of a free lock because of an earlier read.
    was_tracked_while_free: bool,
}

/// Delivers the result of a read. It wakes tasks, so it runs after the mutex is released.
pub(crate) struct Delivery {
    sender: watch::Sender<Latest>,
    number: u64,
    awaited_read: u64,
}

impl Delivery {
    /// Stores the result, and wakes the watchers only if it can be new to one of them.
    pub(crate) fn send(self, result: Result<Observation, Error>) {
        self.sender.send_if_modified(|latest| {
            let is_new = match (&*latest, &result) {
                // The newest watcher has not had a result that is recent enough, so it needs even an equal one.
                (Some((number, _)), _) if *number < self.awaited_read => true,
                // `differs_from` ignores the remaining lease and the length of the queue, so a renewal or a new waiter
                // wakes no watcher.
                (Some((_, Ok(old))), Ok(new)) => new.differs_from(old),
                _ => true,
            };
            *latest = Some((self.number, result));
            is_new
        });
    }
}

impl Watches {
    /// Adds a watcher, and returns the number of the first read that is recent enough for it. Returns `None` if the
    /// client is closed.
    pub(crate) fn add(&mut self, keys: &Keys) -> Option<(u64, watch::Receiver<Latest>)> {
        if self.closed {
            return None;
        }
        let lock = self.locks.entry(keys.shared_name()).or_insert_with(|| Watched {
            keys: keys.clone(),
            latest: watch::Sender::new(None),
            watchers: 0,
            awaited_read: 0,
            due: Moment::NEVER,
            reading: None,
            renewals: [None, None],
            failures: 0,
            tracked_while_free: false,
        });
        lock.watchers += 1;
        lock.awaited_read = self.next_read;
        let receiver = lock.latest.subscribe();
        self.read_by(keys.name(), AT_ONCE);
        Some((self.next_read, receiver))
    }

    /// Removes a watcher. Returns `true` if the lock must now be untracked.
    pub(crate) fn remove(&mut self, keys: &Keys) -> bool {
        let Some(lock) = self.locks.get_mut(keys.name()) else { return false };
        lock.watchers -= 1;
        // A read in flight could make the server track the key again after it was untracked. In that case, `end_read`
        // decides whether to untrack it.
        let must_untrack = lock.watchers == 0 && lock.reading.is_none() && lock.tracked_while_free;
        if lock.watchers == 0 {
            self.schedule.remove(&(lock.due, keys.shared_name()));
            self.locks.remove(keys.name());
        }
        self.unwatched.extend(must_untrack.then(|| keys.clone()));
        must_untrack
    }

    /// Returns the locks that the server should stop tracking, and clears that list.
    pub(crate) fn take_unwatched(&mut self) -> Vec<Keys> {
        std::mem::take(&mut self.unwatched)
    }

    /// Refuses new watchers. Dropping the result ends the existing ones.
    pub(crate) fn close(&mut self) -> Self {
        std::mem::replace(self, Self { closed: true, ..Self::default() })
    }

    /// Schedules a read, because the lock may have changed. Returns `false` if it is not watched.
    pub(crate) fn invalidate(&mut self, key: &str, now: Moment) -> bool {
        let Some(lock) = self.locks.get(key) else { return false };
        let mut due = AT_ONCE;
        // A probable renewal is read after a delay. During a read, `renewals` is about to be replaced, so it is not
        // used.
        if lock.reading.is_none() && lock.renewals.iter().flatten().any(|renewal| renewal.contains(&now)) {
            let count = u32::try_from(self.locks.len()).unwrap_or(u32::MAX);
            let step = clock::micros((WAIT_PER_LOCK * count).min(MAX_WAIT));
            // Rounding up gives the same time to the locks that change close together, so they share a request.
            due = Moment::from_micros(now.as_micros().next_multiple_of(step));
        }
        self.read_by(key, due);
        true
    }

    /// Makes sure that the lock is read no later than `due`.
    fn read_by(&mut self, key: &str, due: Moment) {
        let Some(lock) = self.locks.get_mut(key) else { return };
        let due = lock.due.min(due);
        // A read in flight may predate the change. `end_read` then schedules another one from `lock.due`.
        if lock.reading.is_none() {
            self.schedule.remove(&(lock.due, lock.keys.shared_name()));
            self.schedule.insert((due, lock.keys.shared_name()));
        }
        lock.due = due;
    }

    /// Makes the locks that match `filter` due. Returns `false` if there are none.
    pub(crate) fn invalidate_where(&mut self, filter: impl Fn(&Keys) -> bool) -> bool {
        let matching = self.locks.iter().filter(|(_, lock)| filter(&lock.keys));
        let keys: Vec<_> = matching.map(|(key, _)| key.clone()).collect();
        for key in &keys {
            self.read_by(key, AT_ONCE);
        }
        !keys.is_empty()
    }

    /// Forgets the reads in flight, whose task has panicked, and makes all locks due.
    pub(crate) fn abandon_reads(&mut self) {
        self.locks.values_mut().for_each(|lock| lock.reading = None);
        self.invalidate_where(|_| true);
    }

    pub(crate) fn next_wakeup(&self) -> Moment {
        self.schedule.first().map_or(Moment::NEVER, |(due, _)| *due)
    }

    /// Begins a read of each lock that is due.
    pub(crate) fn begin_reads(&mut self, now: Moment) -> Vec<Read> {
        let mut reads = Vec::new();
        let number = self.next_read;
        self.next_read += 1;
        while self.next_wakeup() <= now
            && let Some((_, key)) = self.schedule.pop_first()
        {
            let Some(lock) = self.locks.get_mut(&key) else { continue };
            lock.due = Moment::NEVER;
            lock.reading = Some(number);
            reads.push(Read {
                keys: lock.keys.clone(),
                number,
                failures: lock.failures,
                was_tracked_while_free: lock.tracked_while_free,
            });
        }
        reads
    }

    /// Removes the unsent reads whose locks have lost their last watcher.
    pub(crate) fn remove_unwatched(&mut self, reads: &mut Vec<Read>) {
        let unwatched = reads.extract_if(.., |read| !self.locks.contains_key(read.keys.name()));
        // `remove` has left the untracking to the read.
        self.unwatched.extend(unwatched.filter(|read| read.was_tracked_while_free).map(|read| read.keys));
    }

    /// Ends a read, and schedules the next one within `delay`. `observation` is `None` if the read has failed. Returns
    /// `None` if its watchers are gone.
    pub(crate) fn end_read(
        &mut self,
        read: &Read,
        observation: Option<&Observation>,
        now: Moment,
        delay: Duration,
    ) -> Option<Delivery> {
        // The server may have run a failed read, and begun tracking anyway.
        let tracked_while_free =
            observation.is_none_or(|observation| observation.tracked && observation.seen.is_free());
        // The last watcher has left during the read, so `remove` could not untrack the lock.
        if tracked_while_free && !self.locks.contains_key(read.keys.name()) {
            self.unwatched.push(read.keys.clone());
        }
        // During the read, the last watcher may have left and a new one may have added the lock again. The new entry
        // has its own read, so the numbers differ.
        let lock = self.locks.get_mut(read.keys.name()).filter(|lock| lock.reading == Some(read.number))?;
        lock.reading = None;
        lock.tracked_while_free = tracked_while_free;
        lock.renewals =
            observation.and_then(|observation| expected_renewals(observation, now)).unwrap_or_default();
        lock.failures = if observation.is_none() { lock.failures.saturating_add(1) } else { 0 };
        lock.due = lock.due.min(now + delay);
        self.schedule.insert((lock.due, read.keys.shared_name()));
        Some(Delivery { sender: lock.latest.clone(), number: read.number, awaited_read: lock.awaited_read })
    }
}

/// Returns when the holder will probably renew, which it does after a third of its lease or a little earlier.
///
/// A default lease that has grown is renewed as often as before. It looks like a chosen one, so there are two times then.
fn expected_renewals(observation: &Observation, now: Moment) -> Option<[Option<Range<Moment>>; 2]> {
    // No renewal is expected if the lock is not held, its lease or expiry is unknown, or the renewal is overdue.
    let hold = observation.seen.held()?;
    let (lease, Remaining::For(remaining)) = (hold.holder().lease()?, hold.remaining()) else { return None };
    let after = |period: Duration| {
        let until_renewal = remaining.checked_sub(lease.saturating_sub(period))?;
        let slack = period / 10;
        Some(now + until_renewal.saturating_sub(slack)..now + until_renewal + slack)
    };
    Some([after(lease / 3), after(limits::LEASE / 3).filter(|_| lease == GROWN_LEASE)])
}

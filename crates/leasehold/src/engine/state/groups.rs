//! The requests that wait to be sent in a group, and when each name's next group is due.
//!
//! A name normally has one group in flight, and the next one starts [`GROUP_INTERVAL`] after it at the earliest. The
//! number of script calls therefore does not grow with the rate of requests, until the groups are full. A full group is
//! sent at once, unless [`MAX_IN_FLIGHT`] groups are unanswered.
//!
//! A client whose round trip exceeds the interval does not wait for the previous reply either. Its calls would otherwise
//! join the queue later than those of near clients, and be served less often.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use crate::base::{Keys, Moment};

/// The time over which a group collects its requests.
pub(crate) const GROUP_INTERVAL: Duration = Duration::from_millis(8);

/// The most requests in a group, which bounds the time for which its script blocks the server.
const MAX_GROUP_SIZE: usize = 128;

/// More than one, because a distant server would otherwise limit a name to `MAX_GROUP_SIZE` requests per round trip.
const MAX_IN_FLIGHT: usize = 4;

/// The longest time for which a group waits for a single request. That request's future may be dropped or unpolled, so
/// its reply may never be read.
const MAX_WAIT_FOR_SINGLE: Duration = Duration::from_millis(50);

/// Has an entry for each name that has a request, a group in flight or a recent group.
pub(crate) struct Groups<T>(BTreeMap<Keys, Queue<T>>);

struct Queue<T> {
    requests: VecDeque<T>,
    in_flight: usize,
    /// Whether a reply takes longer than [`GROUP_INTERVAL`] even from an idle server.
    is_distant: bool,
    /// The earliest time for a group that is not full.
    next_start: Moment,
    /// The owner of a single request that the groups must not overtake, and until when they wait for its reply.
    single_ahead: Option<(u64, Moment)>,
}

impl<T> Queue<T> {
    /// Returns when the next group is due or, without any requests, when the entry can be removed.
    fn due(&self) -> Moment {
        let earliest = self.single_ahead.map(|(_, until)| until).unwrap_or_default();
        let may_overlap = !self.requests.is_empty() && self.in_flight < MAX_IN_FLIGHT;
        if may_overlap && self.requests.len() >= MAX_GROUP_SIZE {
            earliest
        } else if self.in_flight == 0 || (may_overlap && self.is_distant) {
            earliest.max(self.next_start)
        } else {
            Moment::NEVER
        }
    }
}

impl<T> Default for Groups<T> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<T> Groups<T> {
    /// Returns the number of requests for this name that have not been sent.
    pub(crate) fn unsent(&self, keys: &Keys) -> usize {
        self.0.get(keys).map_or(0, |queue| queue.requests.len())
    }

    /// Adds a request. Returns `true` if the task that sends the groups must be woken.
    pub(crate) fn push(&mut self, keys: &Keys, request: T) -> bool {
        let queue = self.0.entry(keys.clone()).or_insert_with(|| Queue {
            requests: VecDeque::new(),
            in_flight: 0,
            is_distant: false,
            next_start: Moment::default(),
            single_ahead: None,
        });
        queue.requests.push_back(request);
        matches!(queue.requests.len(), 1 | MAX_GROUP_SIZE)
    }

    /// Holds the groups of this name back until the request of `owner` is answered. It may use another connection.
    pub(crate) fn wait_for_single(&mut self, keys: &Keys, owner: u64, now: Moment) {
        if let Some(queue) = self.0.get_mut(keys) {
            queue.single_ahead = Some((owner, now + MAX_WAIT_FOR_SINGLE));
        }
    }

    /// Records the end of a request of `owner`. Returns `true` if groups have waited for it.
    pub(crate) fn note_reply(&mut self, keys: &Keys, owner: u64) -> bool {
        let queue = self.0.get_mut(keys);
        queue.and_then(|queue| queue.single_ahead.take_if(|(ahead, _)| *ahead == owner)).is_some()
    }

    /// Lets the next group of this name start before its interval has passed. Returns `false` if the name has no entry.
    pub(crate) fn skip_interval(&mut self, keys: &Keys) -> bool {
        self.0.get_mut(keys).map(|queue| queue.next_start = Moment::default()).is_some()
    }

    /// Returns when [`take_due`](Self::take_due) must be called next.
    pub(crate) fn next_due(&self) -> Moment {
        self.0.values().map(Queue::due).min().unwrap_or(Moment::NEVER)
    }

    /// Returns a group that is due. It counts as in flight until [`finish`](Self::finish).
    pub(crate) fn take_due(&mut self, now: Moment) -> Option<(Keys, Vec<T>)> {
        self.0.retain(|_, queue| !queue.requests.is_empty() || queue.due() > now);
        let (keys, queue) = self.0.iter_mut().find(|(_, queue)| queue.due() <= now)?;
        queue.in_flight += 1;
        queue.next_start = now + GROUP_INTERVAL;
        let size = queue.requests.len().min(MAX_GROUP_SIZE);
        Some((keys.clone(), queue.requests.drain(..size).collect()))
    }

    /// Records that a group of this name is no longer in flight. `round_trip` excludes the time in the server's queues.
    pub(crate) fn finish(&mut self, keys: &Keys, round_trip: Duration) {
        if let Some(queue) = self.0.get_mut(keys) {
            queue.in_flight -= 1;
            queue.is_distant = round_trip > GROUP_INTERVAL;
        }
    }

    /// Drops the unsent requests for which `keep` returns `false`.
    pub(crate) fn retain(&mut self, keep: impl Fn(&T) -> bool) {
        self.0.values_mut().for_each(|queue| queue.requests.retain(&keep));
    }
}

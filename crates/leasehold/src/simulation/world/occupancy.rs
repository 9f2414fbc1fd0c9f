//! Records who holds a lock on the servers, including the holds that no client knows about.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use leasehold_model::{Entry, Server};
use parking_lot::Mutex;

use crate::base::{Keys, OwnerId};

/// The samples of one lock, oldest first. The lock is sampled for as long as this exists, and for `LINGER` more.
pub(in crate::simulation) type Samples = Arc<Mutex<Vec<Sample>>>;

/// A call can rely on a reply from shortly before its start.
const LINGER: Duration = Duration::from_secs(6);

/// The state of a taken lock on one primary.
pub(in crate::simulation) struct Sample {
    pub(in crate::simulation) at: Duration,
    pub(in crate::simulation) first_waiter: Option<OwnerId>,
    /// The server's clock, in microseconds.
    clock: i64,
    record: Entry,
    /// Parsed once, because thousands of calls may check the same sample.
    holds: OnceCell<Vec<(OwnerId, u64)>>,
}

impl Sample {
    /// Returns the owner and the share of each hold, unclaimed grant, and lock that rests for its `min_hold`.
    pub(in crate::simulation) fn holds(&self) -> &[(OwnerId, u64)] {
        self.holds.get_or_init(|| self.parse_holds())
    }

    fn parse_holds(&self) -> Vec<(OwnerId, u64)> {
        if let Some(owner) = self.record.field(b"owner") {
            return parse_owner(&owner[1..]).map(|owner| (owner, 1)).into_iter().collect();
        }
        self.record.fields().filter_map(|field| self.shared_hold(field)).collect()
    }

    /// Parses a field of a shared record. An expired hold stays in the record until a script removes it.
    fn shared_hold(&self, field: &[u8]) -> Option<(OwnerId, u64)> {
        let owner = parse_owner(field)?;
        let mut items = str::from_utf8(self.record.field(field)?).unwrap().split(' ');
        let share = items.next()?[1..].split(['/', '+']).next()?.parse().unwrap();
        let end: i64 = items.next()?[1..].parse().unwrap();
        (end > self.clock).then_some((owner, share))
    }
}

fn parse_owner(bytes: &[u8]) -> Option<OwnerId> {
    str::from_utf8(bytes).ok()?.parse().ok()
}

struct WatchedLock {
    queue_key: String,
    samples: Samples,
    last_used: Duration,
}

/// The locks that are being sampled.
#[derive(Default)]
pub(in crate::simulation) struct Occupancy(BTreeMap<String, WatchedLock>);

impl Occupancy {
    pub(in crate::simulation) fn watch(&mut self, keys: &Keys, now: Duration) -> Samples {
        let new =
            || WatchedLock { queue_key: keys.queue().concat(), samples: Samples::default(), last_used: now };
        let lock = self.0.entry(keys.name().to_owned()).or_insert_with(new);
        lock.last_used = now;
        lock.samples.clone()
    }

    /// Samples a primary after a request, so every state that a reply can describe has a sample.
    pub(super) fn sample(&mut self, server: &Server, at: Duration, clock: i64) {
        self.0.retain(|name, lock| {
            if Arc::strong_count(&lock.samples) > 1 {
                lock.last_used = at;
            }
            if let Some(record) = server.entries().get(name.as_bytes()).cloned() {
                let queue = server.entries().get(lock.queue_key.as_bytes());
                let first_waiter = queue.and_then(Entry::first_member).and_then(parse_owner);
                lock.samples.lock().push(Sample { at, first_waiter, clock, record, holds: OnceCell::new() });
            }
            at <= lock.last_used + LINGER
        });
    }
}

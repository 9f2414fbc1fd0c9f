//! Records what the clients of a simulation do, in the form that the testkit's checkers read.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use leasehold_fencing::Gate;
use leasehold_testkit::checkers::Rule;
use leasehold_testkit::{Event, Line};
use parking_lot::Mutex;
use tokio::time::sleep;

use super::world::{Process, World};
use crate::base::clock::micros;
use crate::{Error, ErrorKind, Held, HoldState};

/// The part of a primitive that a hold takes, and the capacity of the primitive.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Share(pub(super) u64, pub(super) u64);

impl Share {
    pub(super) const LOCK: Self = Self(1, 1);
    pub(super) const READER: Self = Self(1, 1_000);
    pub(super) const WRITER: Self = Self(1_000, 1_000);
}

/// The history of one simulation, and a fenced store that its holders write to. Cheap to clone.
#[derive(Clone)]
pub(super) struct History {
    world: World,
    lines: Arc<Mutex<Vec<Line>>>,
    gate: Arc<Gate>,
    /// The accepted writes for each lock.
    writes: Arc<Mutex<BTreeMap<String, Vec<String>>>>,
    has_lost_data: Arc<AtomicBool>,
}

impl History {
    pub(super) fn new(world: &World) -> Self {
        Self {
            world: world.clone(),
            lines: Arc::default(),
            gate: Arc::default(),
            writes: Arc::default(),
            has_lost_data: Arc::default(),
        }
    }

    /// Notes that a key may from now on disappear before the deadline of its holder.
    pub(super) fn note_data_loss(&self) {
        self.has_lost_data.store(true, Relaxed);
    }

    /// Records an event that belongs to no acquisition.
    pub(super) fn note(&self, event: Event) {
        tracing::info!("{event:?}");
        self.lines.lock().push(Line { at: micros(self.world.now()), op: String::new(), event });
    }

    fn record(&self, at: Duration, op: &str, event: Event) {
        tracing::debug!("{op} {event:?}");
        self.lines.lock().push(Line { at: micros(at), op: op.to_owned(), event });
    }

    /// Records the start of an acquisition.
    pub(super) fn begin(&self, process: &Process, lock: &str, share: Share) -> Operation {
        self.begin_at(self.world.now(), process, lock, share)
    }

    fn begin_at(&self, started: Duration, process: &Process, lock: &str, share: Share) -> Operation {
        let id = format!("{}.{}", process.name, self.lines.lock().len());
        self.record(started, &id, Event::Acquire { lock: lock.to_owned(), share: share.0, of: share.1 });
        Operation { history: self.clone(), process: process.clone(), id, started, share, held: None }
    }

    /// Panics if there is a key in `leftovers`.
    pub(super) fn check_leftovers(&self, leftovers: Vec<String>) {
        for what in leftovers {
            self.note(Event::Leftover { what });
        }
        self.check(&[Rule::Leftovers]);
    }

    /// Panics if the history breaks one of the rules. Otherwise returns it.
    pub(super) fn check(&self, rules: &[Rule]) -> leasehold_testkit::History {
        let (at, mut lines) = (micros(self.world.now()), self.lines.lock().clone());
        for (lock, writes) in self.writes.lock().clone() {
            lines.push(Line { at, op: String::new(), event: Event::Stored { lock, writes } });
        }
        let history = leasehold_testkit::History::new(lines);
        for rule in rules {
            let violations = rule.check(&history);
            assert!(violations.is_empty(), "{rule}: {:#?}", &violations[..violations.len().min(5)]);
        }
        history
    }
}

/// One acquisition. Dropping it records that the caller has given up, or has stopped using its hold.
pub(super) struct Operation {
    history: History,
    process: Process,
    id: String,
    started: Duration,
    share: Share,
    held: Option<Held>,
}

impl Operation {
    fn record(&self, event: Event) {
        self.history.record(self.history.world.now(), &self.id, event);
    }

    /// Returns the hold's deadline in simulated time, and checks that its key does not expire earlier.
    fn until(&self, held: &Held) -> u64 {
        let (History { world, has_lost_data, .. }, remaining) = (&self.history, held.remaining());
        let until = world.now() + self.process.true_duration(remaining);
        let expiry = world.network().latest_expiry(held.lock()).unwrap_or(Duration::MAX);
        assert!(
            until <= expiry || remaining.is_zero() || has_lost_data.load(Relaxed),
            "{} relies on {} until {until:?}, but its key is gone at {expiry:?}",
            self.id,
            held.lock()
        );
        micros(until)
    }

    pub(super) fn acquired(&mut self, held: &Held) {
        self.record(Event::Acquired {
            holder: held.owner_id(),
            token: held.token().sequence(),
            until: self.until(held),
        });
        self.held = Some(held.clone());
    }

    /// Ends this operation, and continues its hold with another share.
    pub(super) fn change_share(&mut self, share: Share) {
        let held = self.held.clone().unwrap();
        *self = self.history.begin_at(self.started, &self.process, held.lock(), share);
        self.acquired(&held);
    }

    /// Returns a second operation for the same hold, which is exclusive for its number.
    pub(super) fn for_number(&self, held: &Held) -> Self {
        self.history.begin_at(self.started, &self.process, held.token().resource(), Share::LOCK)
    }

    /// Records the state of the hold, and returns whether it is still held.
    pub(super) fn is_held(&self) -> bool {
        let held = self.held.as_ref().unwrap();
        match held.state() {
            HoldState::Lost(reason) => self.record(Event::Lost { reason: reason.to_string() }),
            HoldState::Released => {}
            HoldState::Safe | HoldState::AtRisk { .. } => {
                self.record(Event::Held { until: self.until(held) });
            }
        }
        held.is_held()
    }

    /// Keeps the hold for `duration` or until it is lost, and writes to the store meanwhile.
    pub(super) async fn work_for(&self, duration: Duration) {
        let end = self.history.world.now() + duration;
        while self.is_held() {
            let remaining = end.saturating_sub(self.history.world.now());
            // The process can be paused between its check and its write.
            sleep(remaining.min(Duration::from_millis(200))).await;
            self.write();
            if remaining.is_zero() {
                return;
            }
        }
        // The reply to a renewal may still arrive, and must not revive the hold.
        sleep(Duration::from_millis(700)).await;
        self.is_held();
    }

    /// Writes to the store, if the hold is exclusive.
    pub(super) fn write(&self) {
        if self.share.0 < self.share.1 {
            return;
        }
        let (token, id) =
            (self.held.as_ref().unwrap().token(), format!("w{}", self.history.lines.lock().len()));
        self.record(Event::Write { id: id.clone() });
        let accepted = self.history.gate.admit(&token).is_ok();
        if accepted {
            self.record(Event::Claimed);
            self.history.writes.lock().entry(token.resource().to_owned()).or_default().push(id.clone());
        }
        self.record(Event::Wrote { id, accepted: Some(accepted) });
    }
}

impl Drop for Operation {
    fn drop(&mut self) {
        self.record(if self.held.is_some() { Event::Release } else { Event::GaveUp { why: String::new() } });
    }
}

/// Returns the value, or `None` for an error that the simulated faults can cause. Panics at any other error.
#[track_caller]
pub(super) fn tolerate<T>(result: Result<T, Error>) -> Option<T> {
    use ErrorKind::{Busy, Exhausted, Lost, QueueFull, ServerFull};
    if let Err(error) = &result {
        tracing::debug!("a call failed: {error}");
        assert!(
            error.is_temporary() || matches!(error.kind(), Busy | Lost | ServerFull | QueueFull | Exhausted),
            "{error:?}"
        );
    }
    result.ok()
}

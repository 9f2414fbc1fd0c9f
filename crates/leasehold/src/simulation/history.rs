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

use super::busy::BusyCheck;
pub(super) use super::share::Share;
use super::world::{Process, World};
use crate::base::clock::micros;
use crate::{AnyClient, Error, ErrorKind, Held, HoldState, LostReason};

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

    /// Records the acquisition by which a loop has got `held`. Its start is unknown, so it counts from the longest time
    /// for which a fault can pause a process between a grant and its work.
    pub(super) fn begin_for_loop(&self, process: &Process, held: &Held) -> Operation {
        let started = self.world.now().saturating_sub(Duration::from_secs(20));
        let mut operation = self.begin_at(started, process, held.lock(), Share::LOCK);
        operation.acquired(held);
        operation
    }

    fn begin_at(&self, started: Duration, process: &Process, lock: &str, share: Share) -> Operation {
        let id = format!("{}.{}", process.name, self.lines.lock().len());
        self.record(started, &id, Event::Acquire { lock: lock.to_owned(), share: share.0, of: share.1 });
        let process = process.clone();
        Operation { history: self.clone(), process, id, started, share, held: None, has_work: false }
    }

    /// Returns the check for a call that starts now, and waits at most `limit` for `share` of each of `locks`.
    pub(super) fn busy_check(
        &self,
        client: &AnyClient,
        locks: &[&str],
        share: Share,
        limit: Duration,
    ) -> BusyCheck {
        BusyCheck::new(&self.world, client, locks, share, limit)
    }

    /// Records that the work of a call starts in `scope`.
    pub(super) fn begin_nested_work(&self, scope: &Scope, held: &Held, share: Share) -> Operation {
        // The call has the token of the scope, so its acquisition counts from the same time.
        let mut operation = self.begin_at(scope.started, &scope.process, held.lock(), share);
        operation.acquired(held);
        operation.record(Event::Work { within: Some(scope.id.clone()) });
        operation.has_work = true;
        operation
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
        let at = micros(self.world.now());
        let mut lines = self.lines.lock().clone();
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

/// Refers to an operation in whose scope other calls run. It does not keep that operation from ending.
#[derive(Clone)]
pub(super) struct Scope {
    process: Process,
    id: String,
    started: Duration,
    pub(super) share: Share,
}

/// One acquisition. Dropping it records that the caller has given up, or has stopped using its hold.
pub(super) struct Operation {
    history: History,
    process: Process,
    id: String,
    started: Duration,
    share: Share,
    held: Option<Held>,
    /// Work executes under the hold. It relies on the lease until it ends, unless a fault ends the hold first.
    has_work: bool,
}

impl Operation {
    fn record(&self, event: Event) {
        self.history.record(self.history.world.now(), &self.id, event);
    }

    /// Returns the end of `remaining` in simulated time, and checks that the hold's key does not expire earlier.
    fn until(&self, held: &Held, remaining: Duration) -> u64 {
        let History { world, has_lost_data, .. } = &self.history;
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
            until: self.until(held, held.remaining()),
        });
        self.held = Some(held.clone());
    }

    /// Records that work starts under the hold, and executes until this operation is dropped.
    pub(super) fn begin_work(&mut self) {
        self.record(Event::Work { within: None });
        self.has_work = true;
    }

    pub(super) fn scope(&self) -> Scope {
        Scope { process: self.process.clone(), id: self.id.clone(), started: self.started, share: self.share }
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

    /// Records the state of the hold, and returns whether the operation still relies on it.
    pub(super) fn is_held(&self) -> bool {
        let held = self.held.as_ref().unwrap();
        let has_ended_without_fault = match held.state() {
            HoldState::Safe | HoldState::AtRisk { .. } => false,
            HoldState::Released => true,
            HoldState::Lost(LostReason::Closed) if self.process.is_closing() => true,
            HoldState::Lost(reason) => {
                self.record(Event::Lost { reason: reason.to_string() });
                return false;
            }
        };
        // `Held::remaining` is zero once the hold has ended for its users, although the lease may continue.
        let remaining = held.record.remaining(held.driver.context.now());
        if has_ended_without_fault && (!self.has_work || remaining.is_zero()) {
            return false;
        }
        self.record(Event::Held { until: self.until(held, remaining) });
        true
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

    /// Takes a step that needs no time. The operation then relies on the hold only until now, unless it takes another.
    pub(super) fn step(&self) {
        if self.is_held() {
            self.write();
            self.record(Event::Held { until: micros(self.history.world.now()) });
        }
    }

    /// Writes to the store, if the hold is exclusive.
    pub(super) fn write(&self) {
        if self.share.0 < self.share.1 {
            return;
        }
        let token = self.held.as_ref().unwrap().token();
        let id = format!("w{}", self.history.lines.lock().len());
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

/// Returns the value, or `None` for an error that the simulated faults or a closing client can cause. Panics at any
/// other error.
#[track_caller]
pub(super) fn tolerate<T>(result: Result<T, Error>) -> Option<T> {
    use ErrorKind::{Busy, Closed, Exhausted, Lost, QueueFull, ServerFull};
    if let Err(error) = &result {
        tracing::debug!("a call failed: {error}");
        let is_expected = match error.kind() {
            Busy | Lost | ServerFull | QueueFull | Exhausted => true,
            Closed if Process::current().is_some_and(|process| process.is_closing()) => true,
            _ => error.is_temporary(),
        };
        assert!(is_expected, "{error:?}");
    }
    result.ok()
}

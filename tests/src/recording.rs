//! Lock wrappers that record every operation in a history, for `leasehold_testkit::checkers`.

use std::time::Duration;

use leasehold::{Error, Guard, HoldState, Outcome};
use leasehold_testkit::{Event, Recorder};

use crate::busy_as_none;
use crate::kinds::{Handle, Hold, Kind};
use crate::store::Store;

/// A lock that records its operations. It supports every kind except multi-locks.
#[derive(Clone)]
pub struct RecordingLock {
    /// The wrapped lock.
    pub lock: Handle,
    /// The mode in which it is acquired.
    pub kind: Kind,
    /// Receives the events.
    pub recorder: Recorder,
    /// The store to which holders write.
    pub store: Store,
}

/// How long an acquisition waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcquireMode {
    /// Waits at most this long.
    Within(Duration),
    /// Waits without a time limit.
    Wait,
}

impl RecordingLock {
    /// Wraps `lock`.
    #[must_use]
    pub fn new(lock: Handle, kind: Kind, recorder: &Recorder, store: &Store) -> Self {
        Self { lock, kind, recorder: recorder.clone(), store: store.clone() }
    }

    fn record_start(&self, op: &str) {
        let (share, of) = self.kind.share();
        self.recorder.record(op, Event::Acquire { lock: self.lock.name().to_owned(), share, of });
    }

    /// Acquires the lock. Returns `None` if it is busy. Dropping the future records a cancellation.
    ///
    /// # Errors
    ///
    /// Returns the errors of the wrapped lock.
    ///
    /// # Panics
    ///
    /// If the lock is a multi-lock.
    pub async fn acquire(&self, mode: AcquireMode) -> Result<Option<RecordingGuard>, Error> {
        let op = self.recorder.next_op_id();
        self.record_start(&op);
        let mut pending =
            PendingAcquire { recorder: &self.recorder, op: &op, reason: Some("cancelled".to_owned()) };
        let attempt = match mode {
            AcquireMode::Within(limit) => busy_as_none(self.lock.max_wait(limit).acquire().await),
            AcquireMode::Wait => self.lock.acquire().await.map(Some),
        };
        match attempt {
            Ok(Some(hold)) => {
                pending.reason = None;
                drop(pending);
                let Hold::One(guard) = hold else { panic!("multi-locks cannot be recorded") };
                self.record_acquired(&op, &guard);
                Ok(Some(RecordingGuard { guard: Some(guard), op, lock: self.clone(), writes: 0 }))
            }
            Ok(None) => {
                pending.reason = Some("busy".to_owned());
                Ok(None)
            }
            Err(error) => {
                pending.reason = Some(error.to_string());
                Err(error)
            }
        }
    }

    fn record_acquired(&self, op: &str, guard: &Guard) {
        let at = Recorder::now();
        let until = at + micros(guard.remaining());
        let holder = guard.owner_id();
        let token = guard.token().sequence();
        self.recorder.record_at(at, op, Event::Acquired { holder, token, until });
    }
}

/// Records why an acquisition ended without a hold, including when its future is dropped.
struct PendingAcquire<'a> {
    recorder: &'a Recorder,
    op: &'a str,
    reason: Option<String>,
}

impl Drop for PendingAcquire<'_> {
    fn drop(&mut self) {
        if let Some(why) = self.reason.take() {
            self.recorder.record(self.op, Event::GaveUp { why });
        }
    }
}

/// A guard that records its operations.
pub struct RecordingGuard {
    /// `None` once the release has started.
    guard: Option<Guard>,
    op: String,
    lock: RecordingLock,
    writes: usize,
}

impl RecordingGuard {
    /// Returns the wrapped guard.
    ///
    /// # Panics
    ///
    /// Never. Only `release` removes the guard, and it consumes `self`.
    pub fn guard(&self) -> &Guard {
        self.guard.as_ref().expect("already released")
    }

    /// Returns whether the lock is still held, and records the result.
    pub fn check_held(&self) -> bool {
        let at = Recorder::now();
        let remaining = self.guard().remaining();
        if let HoldState::Lost(reason) = self.guard().state() {
            self.lock.recorder.record(&self.op, Event::Lost { reason: format!("{reason:?}") });
            return false;
        }
        self.lock.recorder.record_at(at, &self.op, Event::Held { until: at + micros(remaining) });
        true
    }

    /// Writes to the store with the hold's token, even if the hold is lost. The store must reject stale
    /// writes.
    pub async fn write(&mut self) {
        self.writes += 1;
        let id = format!("{}#{}", self.op, self.writes);
        self.lock.store.append(&self.guard().token(), &id, &self.lock.recorder, &self.op).await;
    }

    /// Releases the hold.
    ///
    /// # Errors
    ///
    /// Returns the errors of [`Guard::release`].
    ///
    /// # Panics
    ///
    /// Never. Only this method removes the guard.
    pub async fn release(mut self) -> Result<Outcome, Error> {
        let guard = self.guard.take().expect("already released");
        self.lock.recorder.record(&self.op, Event::Release);
        let outcome = guard.release().await;
        let description = outcome.as_ref().map_or_else(ToString::to_string, |outcome| format!("{outcome:?}"));
        self.lock.recorder.record(&self.op, Event::Released { outcome: description });
        outcome
    }
}

impl Drop for RecordingGuard {
    fn drop(&mut self) {
        if self.guard.is_some() {
            self.lock.recorder.record(&self.op, Event::Release);
        }
    }
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

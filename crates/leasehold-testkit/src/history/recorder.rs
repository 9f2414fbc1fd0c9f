//! Records a history while a test runs.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use super::line::{Event, Line};
use super::log::History;

/// Records the events of one process. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Recorder(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    process: String,
    next: AtomicU64,
    lines: Mutex<Vec<Line>>,
}

impl Recorder {
    /// Creates a recorder. `process` is the prefix of its acquisition IDs.
    #[must_use]
    pub fn new(process: &str) -> Self {
        Self(Arc::new(Inner {
            process: process.to_owned(),
            next: AtomicU64::new(0),
            lines: Mutex::default(),
        }))
    }

    /// Returns the machine's monotonic clock in microseconds.
    #[must_use]
    pub fn now() -> u64 {
        crate::os::monotonic_micros()
    }

    /// Returns a unique ID for a new acquisition.
    #[must_use]
    pub fn next_op_id(&self) -> String {
        format!("{}.{}", self.0.process, self.0.next.fetch_add(1, Ordering::Relaxed))
    }

    /// Records `event` at the current time. `op` is empty if the event belongs to no acquisition.
    pub fn record(&self, op: &str, event: Event) {
        self.record_at(Self::now(), op, event);
    }

    /// Records `event` with the timestamp `at`.
    pub fn record_at(&self, at: u64, op: &str, event: Event) {
        self.0.lines.lock().unwrap_or_else(PoisonError::into_inner).push(Line {
            at,
            op: op.to_owned(),
            event,
        });
    }

    /// Returns the lines recorded so far.
    #[must_use]
    pub fn history(&self) -> History {
        History::new(self.0.lines.lock().unwrap_or_else(PoisonError::into_inner).clone())
    }
}

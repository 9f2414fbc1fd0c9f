//! Records a history while a test runs.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;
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
    file: Option<File>,
}

impl Recorder {
    /// Creates a recorder that keeps its lines in memory. `process` is the prefix of its acquisition IDs.
    #[must_use]
    pub fn new(process: &str) -> Self {
        Self::with_file(process, None)
    }

    /// Creates a recorder that appends each line to a file immediately, so no event is lost if the process is killed.
    ///
    /// # Errors
    /// If the file cannot be opened.
    pub fn to_file(process: &str, path: &Path) -> io::Result<Self> {
        Ok(Self::with_file(process, Some(File::options().create(true).append(true).open(path)?)))
    }

    fn with_file(process: &str, file: Option<File>) -> Self {
        let (next, lines) = (AtomicU64::new(0), Mutex::default());
        Self(Arc::new(Inner { process: process.to_owned(), next, lines, file }))
    }

    /// Returns the machine's monotonic clock in microseconds.
    #[must_use]
    pub fn now() -> u64 {
        let at = rustix::time::clock_gettime(rustix::time::ClockId::Monotonic);
        let part = |count: i64| u64::try_from(count).unwrap_or(0);
        part(at.tv_sec) * 1_000_000 + part(at.tv_nsec) / 1_000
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
    ///
    /// # Panics
    /// If the file cannot be written.
    pub fn record_at(&self, at: u64, op: &str, event: Event) {
        let line = Line { at, op: op.to_owned(), event };
        let Some(mut file) = self.0.file.as_ref() else {
            self.0.lines.lock().unwrap_or_else(PoisonError::into_inner).push(line);
            return;
        };
        // Write the whole line in one call, so that other threads' lines cannot interleave with it.
        if let Err(error) = file.write_all(format!("{line}\n").as_bytes()) {
            panic!("cannot write the history: {error}");
        }
    }

    /// Returns the lines recorded in memory so far.
    #[must_use]
    pub fn history(&self) -> History {
        History::new(self.0.lines.lock().unwrap_or_else(PoisonError::into_inner).clone())
    }
}

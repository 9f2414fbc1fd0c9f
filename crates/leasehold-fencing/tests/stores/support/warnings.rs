//! Captures this crate's warnings.

use std::fmt::{Debug, Write as _};
use std::sync::{Arc, Mutex};

use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::DefaultGuard;
use tracing::{Dispatch, Event, Level, Metadata, Subscriber};

/// The warnings of the current thread, and so of all tasks of a single-threaded test.
pub(crate) struct Warnings {
    lines: Arc<Mutex<Vec<String>>>,
    _default: DefaultGuard,
    /// With only one subscriber, tracing lets a thread that has none disable a call site for all threads.
    _second: Dispatch,
}

impl Warnings {
    pub(crate) fn capture() -> Self {
        let second = Dispatch::new(Collector(Arc::default()));
        let lines = Arc::default();
        let default = tracing::subscriber::set_default(Collector(Arc::clone(&lines)));
        Self { lines, _default: default, _second: second }
    }

    pub(crate) fn containing(&self, text: &str) -> Vec<String> {
        self.lines.lock().unwrap().iter().filter(|line| line.contains(text)).cloned().collect()
    }
}

struct Collector(Arc<Mutex<Vec<String>>>);

impl Subscriber for Collector {
    /// sqlx logs the warnings that `fence_check` raises in the database.
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        let target = metadata.target();
        *metadata.level() == Level::WARN
            && (target.starts_with("leasehold_fencing") || target == "sqlx::postgres::notice")
    }
    fn event(&self, event: &Event<'_>) {
        let mut line = String::new();
        event.record(&mut |field: &Field, value: &dyn Debug| write!(line, "{field}={value:?} ").unwrap());
        self.0.lock().unwrap().push(line);
    }
    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }
    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}

//! Captures log events for assertions.

use std::cell::RefCell;
use std::fmt::{Debug, Write as _};
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError};
use std::time::Duration;

use leasehold_testkit::eventually;
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::{DefaultGuard, Interest};
use tracing::{Event, Level, Metadata, Subscriber};

/// The captured events at info level and above. They come from the current thread and from the background
/// tasks of clients that it creates later.
#[derive(Clone, Default)]
pub struct Log(Arc<Mutex<Vec<(&'static Metadata<'static>, String)>>>);

thread_local! {
    static DEFAULT: RefCell<Option<DefaultGuard>> = const { RefCell::new(None) };
}

impl Log {
    /// Starts capturing.
    ///
    /// # Panics
    ///
    /// If the process already has another global subscriber.
    #[must_use]
    pub fn capture() -> Self {
        // With only one subscriber in the process, tracing lets a thread that has none disable a call site for all.
        static ONCE: Once = Once::new();
        ONCE.call_once(|| {
            tracing::subscriber::set_global_default(Collector(None))
                .expect("another global subscriber is set");
            tracing::callsite::rebuild_interest_cache();
        });
        let log = Self::default();
        drop(DEFAULT.take());
        DEFAULT.set(Some(tracing::subscriber::set_default(Collector(Some(log.clone())))));
        log
    }

    /// Returns the lines that contain `text`.
    #[must_use]
    pub fn containing(&self, text: &str) -> Vec<String> {
        let lines = self.lines();
        lines.iter().filter(|(_, line)| line.contains(text)).map(|(_, line)| line.clone()).collect()
    }

    /// Waits until exactly `count` lines contain `text`. The background thread logs a loss after it has reported it.
    ///
    /// # Panics
    ///
    /// If the count is different after 20 s.
    pub async fn wait_for_count(&self, text: &str, count: usize) {
        let what = format!("{count} lines contain {text:?}");
        eventually(&what, Duration::from_secs(20), async || self.containing(text).len() == count).await;
    }

    /// Returns the lines at error level.
    #[must_use]
    pub fn errors(&self) -> Vec<String> {
        self.matching(|event| *event.level() == Level::ERROR)
    }

    /// Returns the lines at error level that have this target.
    #[must_use]
    pub fn errors_of(&self, target: &str) -> Vec<String> {
        self.matching(|event| *event.level() == Level::ERROR && event.target() == target)
    }

    /// Returns the lines at warn level.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        self.matching(|event| *event.level() == Level::WARN)
    }

    fn matching(&self, is_wanted: impl Fn(&Metadata<'_>) -> bool) -> Vec<String> {
        let lines = self.lines();
        lines.iter().filter(|(event, _)| is_wanted(event)).map(|(_, line)| line.clone()).collect()
    }

    fn lines(&self) -> MutexGuard<'_, Vec<(&'static Metadata<'static>, String)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct Collector(Option<Log>);

impl Subscriber for Collector {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if *metadata.level() <= Level::INFO { Interest::sometimes() } else { Interest::never() }
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() <= Level::INFO && self.0.is_some()
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn event(&self, event: &Event<'_>) {
        let mut line = Line(String::new());
        event.record(&mut line);
        if let Some(log) = &self.0 {
            log.lines().push((event.metadata(), line.0));
        }
    }

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

struct Line(String);

impl Visit for Line {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        let _ = write!(self.0, "{field}={value:?} ");
    }
}

//! Collects the log of a simulation, with the simulated time and the process of each line.

use std::fmt::{Debug, Write as _};
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;
use tracing::field::Field;
use tracing::subscriber::Interest;
use tracing::{Event, Level, Metadata, Subscriber, span};

use super::scheduler::Scheduler;

/// The number of lines that a failure prints.
const PRINTED_LINES: usize = 40;

#[derive(Clone)]
pub(in crate::simulation) struct Trace {
    level: Level,
    scheduler: Arc<OnceLock<Weak<Scheduler>>>,
    lines: Arc<Mutex<Vec<(Level, String)>>>,
    panic_at: Arc<OnceLock<&'static str>>,
}

impl Trace {
    pub(super) fn without_debug() -> Self {
        Self {
            level: Level::INFO,
            scheduler: Arc::default(),
            lines: Arc::default(),
            panic_at: Arc::default(),
        }
    }

    pub(super) fn everything() -> Self {
        Self { level: Level::DEBUG, ..Self::without_debug() }
    }

    /// Collects what this thread logs during `work`.
    pub(super) fn record<T>(&self, work: impl FnOnce() -> T) -> T {
        // With only one subscriber, tracing lets a thread that has none disable a call site for all threads.
        static SECOND: OnceLock<tracing::Dispatch> = OnceLock::new();
        SECOND.get_or_init(|| Self::without_debug().into());
        tracing::subscriber::with_default(self.clone(), work)
    }

    pub(super) fn follow(&self, scheduler: &Arc<Scheduler>) {
        self.scheduler.get_or_init(|| Arc::downgrade(scheduler));
    }

    pub(super) fn errors(&self) -> Vec<String> {
        self.lines
            .lock()
            .iter()
            .filter(|(level, _)| *level == Level::ERROR)
            .map(|(_, line)| line.clone())
            .collect()
    }

    /// Returns the trace of the running simulation.
    pub(in crate::simulation) fn current() -> Self {
        tracing::dispatcher::get_default(|dispatch| dispatch.downcast_ref::<Self>().unwrap().clone())
    }

    /// Returns the number of lines above the debug level that contain `text`.
    pub(in crate::simulation) fn count(&self, text: &str) -> usize {
        self.lines.lock().iter().filter(|(level, line)| *level < Level::DEBUG && line.contains(text)).count()
    }

    /// Removes and returns the errors, which would otherwise fail the test.
    pub(in crate::simulation) fn take_errors(&self) -> Vec<String> {
        let errors = self.errors();
        self.lines.lock().retain(|(level, _)| *level != Level::ERROR);
        errors
    }

    /// Makes this subscriber panic at every line that contains `text`, up to the debug level.
    pub(in crate::simulation) fn panic_at(&self, text: &'static str) {
        self.panic_at.set(text).unwrap();
    }

    /// Writes all lines to a file. Returns the last lines above the debug level, and the path.
    pub(super) fn save(&self, seed: u64) -> String {
        let lines = self.lines.lock();
        let path =
            std::env::temp_dir().join(format!("leasehold-simulation-{seed}-{}.log", std::process::id()));
        let saved = std::fs::write(&path, lines.iter().map(|(_, line)| &**line).collect::<String>());
        let notable: Vec<_> =
            lines.iter().filter(|(level, _)| *level < Level::DEBUG).map(|(_, line)| &**line).collect();
        let last = notable[notable.len().saturating_sub(PRINTED_LINES)..].concat();
        match saved {
            Ok(()) => {
                format!("{last}the whole trace, with every request and reply, is in {}", path.display())
            }
            Err(error) => format!("{last}cannot write the whole trace to {}: {error}", path.display()),
        }
    }
}

impl Subscriber for Trace {
    /// Other tests of this process have other subscribers, so the answer must not be cached.
    fn register_callsite(&self, _: &'static Metadata<'static>) -> Interest {
        Interest::sometimes()
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        let level = if self.panic_at.get().is_some() { Level::DEBUG } else { self.level };
        metadata.is_event() && *metadata.level() <= level
    }

    fn event(&self, event: &Event<'_>) {
        let Some(scheduler) = self.scheduler.get().and_then(Weak::upgrade) else { return };
        let level = *event.metadata().level();
        let process = scheduler.current_process().unwrap_or_default();
        let mut line = format!("{:9.3} {process:8} {level:5}", scheduler.elapsed().as_secs_f64());
        event.record(&mut |field: &Field, value: &dyn Debug| match field.name() {
            "message" => write!(line, " {value:?}").unwrap(),
            name => write!(line, " {name}={value:?}").unwrap(),
        });
        let panics = self.panic_at.get().is_some_and(|text| line.contains(text));
        // An error fails the simulation, but scenarios let jobs fail on purpose.
        let is_about_job = event.metadata().target() == "leasehold::schedule";
        let level = if is_about_job { level.max(Level::WARN) } else { level };
        self.lines.lock().push((level, line + "\n"));
        assert!(!panics, "injected panic");
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}

//! Logging to standard error, for this program and the library.

use std::fmt::{self, Write as _};
use std::io::{self, Write};
use std::os::fd::AsFd as _;
use std::sync::atomic::{AtomicBool, Ordering};

use nix::poll::{PollFd, PollFlags, poll};
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields, MakeWriter};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt as _;

use crate::text;

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Format {
    /// Human-readable text.
    Text,
    /// One JSON object per line.
    Json,
}

/// The target of the warnings that a job did not run as planned, here and in the library. They are logged
/// even with `--quiet`, which crontab lines use.
pub(crate) const SCHEDULE: &str = "leasehold::schedule";

/// The target with which the library logs a request to stop. The supervisor of a job logs it with more detail.
const STOP: &str = "leasehold::stop";

/// The library's targets that are not part of the command's output.
const OMITTED: [&str; 3] = ["leasehold::long_wait", "leasehold::recovery", "leasehold::wait"];

/// Starts logging events of `level` and above.
pub(crate) fn start(level: Level, format: Format) {
    let schedule_level = level.max(Level::WARN);
    let filter = Targets::new()
        .with_default(level)
        .with_target(SCHEDULE, schedule_level)
        .with_target(STOP, Level::ERROR)
        .with_targets(OMITTED.map(|target| (target, LevelFilter::OFF)));
    let log = tracing_subscriber::fmt()
        .with_max_level(schedule_level)
        .with_ansi(false)
        .with_writer(StderrWriter(format));
    // `try_init` fails only if it is called twice.
    let _ = match format {
        Format::Text => log.event_format(TextFormatter).finish().with(filter).try_init(),
        Format::Json => log.json().flatten_event(true).with_target(false).finish().with(filter).try_init(),
    };
}

/// Formats an event as its message, followed by the fields whose values the message does not contain.
struct TextFormatter;

impl<S, N> FormatEvent<S, N> for TextFormatter
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        _: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut recorded = EventFields::default();
        event.record(&mut recorded);
        write!(writer, "leasehold: {}", recorded.message)?;
        for (name, value) in recorded.fields.iter().filter(|(_, value)| !recorded.message.contains(value)) {
            write!(writer, " {name}={value}")?;
        }
        writeln!(writer)
    }
}

#[derive(Default)]
struct EventFields {
    message: String,
    fields: Vec<(&'static str, String)>,
}

impl Visit for EventFields {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.fields.push((field.name(), value.to_owned()));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        if field.name() == "message" {
            // Writing to a string does not fail.
            let _ = write!(self.message, "{value:?}");
        } else {
            self.fields.push((field.name(), format!("{value:?}")));
        }
    }
}

/// How long to wait for standard error to become writable before a line is dropped.
const WRITE_TIMEOUT_MS: u8 = 100;

static MUTED: AtomicBool = AtomicBool::new(false);

/// Turns logging off or back on. `top` turns it off while it uses the whole screen.
pub(crate) fn mute(muted: bool) {
    MUTED.store(muted, Ordering::Relaxed);
}

/// Writes events to standard error with control characters escaped.
#[derive(Clone, Copy)]
struct StderrWriter(Format);

impl Write for StderrWriter {
    /// Writes one complete event.
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        if MUTED.load(Ordering::Relaxed) {
            return Ok(event.len());
        }
        let text = String::from_utf8_lossy(event);
        let text = text.trim_end_matches('\n');
        let line = match self.0 {
            Format::Text => text::escape(text),
            Format::Json => text::escape_json(text),
        };
        // Ignore write errors, so that a closed standard error does not stop the job. Drop the line if the
        // pipe is full: blocking here would delay renewals and the handling of a lost lock.
        let stderr = io::stderr();
        let mut ready = [PollFd::new(stderr.as_fd(), PollFlags::POLLOUT)];
        if poll(&mut ready, WRITE_TIMEOUT_MS) != Ok(0) {
            let _ = stderr.lock().write_all(format!("{line}\n").as_bytes());
        }
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl MakeWriter<'_> for StderrWriter {
    type Writer = Self;

    fn make_writer(&self) -> Self {
        *self
    }
}

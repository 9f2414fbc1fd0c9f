//! A slot as the server knows it: its ID, its rules and the lifetimes of its records.

use std::fmt;
use std::ops::Range;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};

use super::rfc3339::{self, timestamp};
use crate::base::ServerTime;

/// How long the record of a job outlasts the time at which the job becomes overdue.
pub(crate) const KEEP_JOB: Duration = Duration::from_hours(30 * 24);

/// How late a start may be before the job is overdue.
pub(super) const OVERDUE_AFTER: Duration = Duration::from_secs(60);

/// How early a start may be for an occurrence or a period, because the host's clock may be ahead of the server's.
pub(crate) const EARLY_START: Duration = Duration::from_secs(30);

const MIN_INTERVAL_FOR_GROWN_LEASE: Duration = Duration::from_mins(2);

/// Returns how early a start may be for a job that is due at this interval.
pub(super) fn early_start_limit(interval: Duration) -> Duration {
    EARLY_START.min(interval / 4)
}

/// With a colon, a slot's key could equal a key of another lock. A space separates the fields of a record.
const ENCODED: &AsciiSet = &CONTROLS.add(b':').add(b' ').add(b'%');

/// A named slot, one period or one occurrence, and how long its records are kept.
#[derive(Debug, Clone)]
pub(crate) struct FixedSlot {
    pub(crate) id: SlotId,
    /// When the job is due after this slot. `None` for a named slot.
    pub(crate) next_run: Option<NextRun>,
    pub(crate) rules: Rules,
    pub(crate) retention: Duration,
    pub(crate) keep_job: Duration,
    /// Stored with the success.
    pub(crate) tag: Option<u64>,
}

impl FixedSlot {
    /// Returns the time of the slot if it is an occurrence of a schedule.
    pub(crate) fn occurrence(&self) -> Option<ServerTime> {
        // The slot of an unfinished run keeps its time, even if `next_run` is of a new schedule that lacks it.
        self.next_run
            .as_ref()
            .filter(|_| self.id.period().is_none())
            .and(self.id.scheduled_at())
            .map(Into::into)
    }

    /// Returns `true` if the default lease of an attempt that starts at `now` should outlast a failover from the beginning.
    pub(crate) fn needs_grown_lease(&self, now: ServerTime) -> bool {
        match &self.next_run {
            // After a crash, the longer lease would delay the next run of a frequent job.
            Some(next) => next.due.since(now) >= MIN_INTERVAL_FOR_GROWN_LEASE,
            // Without a limit, a lost attempt costs little. Such calls are often many and short, and each would renew.
            None => self.rules.attempts < u32::MAX,
        }
    }

    /// Returns the lifetime of the slot's success.
    pub(crate) fn success_lifetime(&self) -> Lifetime {
        Lifetime {
            from: self.next_run.as_ref().map(|next| next.due).unwrap_or_default(),
            keep: self.retention,
        }
    }

    /// Returns the lifetime of the slot's attempts, which must outlast the delay between two of them.
    pub(crate) fn attempts_lifetime(&self) -> Lifetime {
        Lifetime { keep: self.retention + self.rules.retry_after, ..self.success_lifetime() }
    }

    /// Returns the minimum time for which the job's last success is kept. A periodic job that keeps failing can thus
    /// still show when it last succeeded, after that slot's own record has expired.
    pub(crate) fn keep_last(&self) -> Duration {
        if self.next_run.is_some() { KEEP_JOB } else { Duration::ZERO }
    }

    /// Returns the lifetime of the job's record.
    pub(crate) fn job_lifetime(&self) -> Lifetime {
        Lifetime {
            from: self.next_run.as_ref().map(|next| next.overdue).unwrap_or_default(),
            keep: self.keep_job,
        }
    }
}

/// When an attempt may start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Rules {
    pub(crate) attempts: u32,
    pub(crate) retry_after: Duration,
    /// The user has not chosen `retry_after`.
    pub(crate) has_default_delay: bool,
    pub(crate) force: bool,
    /// If the caller is a loop, how long it counts as alive after each request.
    pub(crate) loop_time: Option<Duration>,
}

/// A record is kept for `keep` after it is written, or after `from` if that is later.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Lifetime {
    pub(crate) from: ServerTime,
    pub(crate) keep: Duration,
}

impl Lifetime {
    /// Returns when a record that is written at `now` expires.
    pub(crate) fn end(self, now: ServerTime) -> ServerTime {
        now.max(self.from) + self.keep
    }
}

/// The schedule of a job, and when the job is due.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct NextRun {
    /// Equal for two spellings of one schedule.
    pub(crate) fingerprint: String,
    pub(crate) schedule: String,
    pub(crate) zone: String,
    /// The occurrence, or the start of the period, that precedes `due`.
    pub(crate) start: ServerTime,
    pub(crate) due: ServerTime,
    pub(crate) overdue: ServerTime,
    /// The UTC offsets of `start` and `due` in seconds, if they are known.
    pub(crate) offsets: Option<[i64; 2]>,
}

impl NextRun {
    /// Returns `true` if its slot has not begun, because the clock was set back or a caller chose a future slot.
    pub(crate) fn is_premature(&self, now: ServerTime) -> bool {
        self.start > now + EARLY_START
    }

    /// Returns `true` if this run's slot starts more than an interval from `now`, which means that the clock was set
    /// back. That counts as a lost run: the slots that now come again may be closed already, and the job cannot become
    /// overdue until the clock has caught up.
    pub(super) fn is_void(&self, now: ServerTime) -> bool {
        self.start.since(now) > self.due.since(self.start).max(EARLY_START)
    }
}

/// The recent use of one schedule, either by loops or by other callers.
#[derive(Debug, Clone)]
pub(crate) struct ScheduleUse {
    pub(crate) fingerprint: String,
    #[cfg_attr(not(feature = "memory"), expect(dead_code, reason = "only the store reads it"))]
    pub(crate) by_loop: bool,
    pub(crate) first: ServerTime,
    pub(crate) last: ServerTime,
    /// The schedule counts as retired unless it is used again by then.
    pub(crate) until: ServerTime,
    pub(crate) zone: String,
    pub(crate) schedule: String,
}

/// Identifies a slot of one lock: `slot=<encoded name>` or `period=<start, ms>+<length, ms>`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct SlotId(pub(crate) String);

impl SlotId {
    /// Returns the ID of the slot with this name.
    pub(crate) fn named(name: &str) -> Self {
        Self(format!("slot={}", utf8_percent_encode(name, ENCODED)))
    }

    /// Returns the ID of an occurrence, which is the named slot whose name is `time` in UTC.
    #[cfg(feature = "schedule")]
    pub(crate) fn occurrence(time: ServerTime) -> Self {
        Self::named(&timestamp(time.into()))
    }

    /// Returns the decoded name, or `None` for a period.
    pub(crate) fn name(&self) -> Option<String> {
        Some(percent_decode_str(self.0.strip_prefix("slot=")?).decode_utf8_lossy().into_owned())
    }

    /// Returns the start and end of a period, or `None` for a named slot.
    pub(crate) fn period(&self) -> Option<Range<SystemTime>> {
        let (start, length) = self.0.strip_prefix("period=")?.split_once('+')?;
        let start = UNIX_EPOCH.checked_add(Duration::from_millis(start.parse().ok()?))?;
        Some(start..start.checked_add(Duration::from_millis(length.parse().ok()?))?)
    }

    /// Returns the start of a period, or the time of a slot whose name is a timestamp.
    pub(crate) fn scheduled_at(&self) -> Option<SystemTime> {
        self.period().map(|period| period.start).or_else(|| rfc3339::parse(&self.name()?))
    }

    /// Returns the time span that the slot covers, for comparing the order of slots. An occurrence covers one
    /// microsecond. Returns `None` if the slot has no time, or is more than `EARLY_START` after `time`.
    pub(super) fn due_span(&self, time: ServerTime) -> Option<Range<SystemTime>> {
        let start = self.scheduled_at().filter(|start| ServerTime::from(*start) <= time + EARLY_START)?;
        self.period().or_else(|| Some(start..start.checked_add(Duration::from_micros(1))?))
    }

    /// Returns when a job is due after this period.
    pub(crate) fn next_run(&self) -> Option<NextRun> {
        let Range { start, end } = self.period()?;
        let length = end.duration_since(start).ok()?;
        let due = ServerTime::from(end);
        Some(NextRun {
            fingerprint: format!("period={}", length.as_millis()),
            schedule: format!("every {}", format_period(length)),
            zone: "UTC".to_owned(),
            start: start.into(),
            due,
            overdue: due + length,
            offsets: None,
        })
    }
}

impl fmt::Display for SlotId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = self.period().map(|period| timestamp(period.start)).or_else(|| self.name());
        f.write_str(text.as_ref().unwrap_or(&self.0))
    }
}

/// Formats a period in the largest unit that divides it.
fn format_period(period: Duration) -> String {
    let millis = period.as_millis();
    let units = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "m"), (1_000, "s")];
    let (length, unit) =
        units.into_iter().find(|(length, _)| millis.is_multiple_of(*length)).unwrap_or((1, "ms"));
    format!("{}{unit}", millis / length)
}

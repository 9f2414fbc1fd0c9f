//! Slots, which name the occasions on which a job should succeed once.

use std::ops::RangeInclusive;
use std::time::{Duration, SystemTime};

use super::fixed_slot::{FixedSlot, KEEP_JOB, Rules, SlotId, early_start_limit};
use crate::base::ServerTime;
use crate::base::clock::micros;
#[cfg(feature = "schedule")]
use crate::calendar::Schedule;
use crate::types::error::Error;
use crate::types::limits;

const DAY: Duration = Duration::from_hours(24);

/// Even if every byte is encoded, a record stays below the 1 KiB that the scripts read.
const MAX_NAME_BYTES: usize = 256;

const PERIODS: RangeInclusive<Duration> = Duration::from_secs(1)..=DAY.saturating_mul(366);
const RETENTIONS: RangeInclusive<Duration> = Duration::from_secs(1)..=DAY.saturating_mul(3660);
const RETRY_DELAYS: RangeInclusive<Duration> = Duration::ZERO..=DAY.saturating_mul(366);

/// The longest default delay of a loop.
const LOOP_DELAY: Duration = Duration::from_secs(30);

/// An occasion on which a job should succeed once, such as one night's report. See [`Lock::once`](crate::Lock::once).
///
/// ```
/// use std::time::Duration;
/// use leasehold::Slot;
///
/// let quarter_hour = Slot::every(Duration::from_mins(15))?;
/// let invoices = Slot::named("2031-05", Duration::from_hours(90 * 24))?;
/// # Ok::<(), leasehold::Error>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Slot {
    kind: SlotKind,
    retention: Duration,
    tag: Option<u64>,
    pub(crate) rules: Rules,
    /// Replaces the server's time in the choice of a period or an occurrence.
    time: Option<ServerTime>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum SlotKind {
    Named(String),
    Every(Duration),
    #[cfg(feature = "schedule")]
    Cron(Schedule),
}

impl Slot {
    fn new(kind: SlotKind, attempts: u32) -> Self {
        let rules = Rules {
            attempts,
            retry_after: Duration::ZERO,
            has_default_delay: true,
            force: false,
            loop_time: None,
        };
        Self { kind, retention: DAY, tag: None, rules, time: None }
    }

    /// Returns the slot with this name, such as a date or the time for which a scheduler started the job.
    ///
    /// Each lock has its own slots. The server remembers a success for `retention`, and **after that the work can run
    /// again.** Choose a time that outlasts every call with this name, but ends before the name is meant to be reused.
    /// The [status of the job](crate::Lock::job_status) is kept as long. If you use one lock for each order, every order
    /// therefore leaves about 1,250 bytes and a row in `leasehold jobs` for that time.
    ///
    /// With the `schedule` feature, a name such as `2031-05-17T02:00:00Z` that is an occurrence of the job's
    /// [recorded schedule](crate::JobStatus::schedule) counts as that occurrence. Use this to make up for a missed run.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if `name` is empty or longer than 256 bytes, or if `retention`
    /// is below 1 s or above 10 years.
    pub fn named(name: &str, retention: Duration) -> Result<Self, Error> {
        match name.len() {
            0 => Err(Error::invalid("the slot's name is empty")),
            1..=MAX_NAME_BYTES => Self::new(SlotKind::Named(name.to_owned()), u32::MAX).retention(retention),
            bytes => Err(Error::invalid(format!(
                "the slot's name is {bytes} bytes; at most {MAX_NAME_BYTES} are allowed"
            ))),
        }
    }

    /// Returns a slot that stands for the current period on the server's clock.
    ///
    /// Periods are aligned to the Unix epoch, so 15 minutes begin on each quarter hour, a day at midnight UTC, and a
    /// week on Thursday. A call uses the period in which it first reaches the server, even if it then waits or works
    /// into the next one. The record of a success is kept for a day after the period ends.
    ///
    /// Use it only for work that may start at any time within the period. If a timer fires near the boundary, two of its
    /// starts can fall into one period, and the second is skipped. A scheduler does not accept this kind of slot.
    ///
    /// If the current period has succeeded or has no attempts left, and has already ended on this host's clock, a call
    /// uses the next one. For that, the host's clock may be ahead of the server's by at most 30 s and at most a quarter of
    /// the period. For a job that starts at a time of day, use `Slot::cron` from the `schedule` feature.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if `period` is below 1 s, above 366 days, or not a whole
    /// number of milliseconds.
    pub fn every(period: Duration) -> Result<Self, Error> {
        limits::check("the period", period, PERIODS).map_err(Error::invalid)?;
        if !period.subsec_nanos().is_multiple_of(1_000_000) {
            let message = format!("the period must be a whole number of milliseconds, but is {period:?}");
            return Err(Error::invalid(message));
        }
        Ok(Self::new(SlotKind::Every(period), u32::MAX))
    }

    /// Returns a slot that stands for the current occurrence of `schedule` on the server's clock.
    ///
    /// A call belongs to the coming occurrence if that is at most 30 s and at most a quarter of the interval away, and
    /// otherwise to the latest one. It keeps that occurrence while it waits or works. As in cron, the work gets one
    /// [attempt](Self::attempts). The record of a success is kept for a day after the next occurrence.
    ///
    /// An occurrence is the [named](Self::named) slot whose name is its time in UTC, such as `2031-05-17T02:00:00Z`.
    /// Schedules therefore share the slots of the occurrences that they have in common.
    ///
    /// ```
    /// use leasehold::{Schedule, Slot};
    ///
    /// let nightly = Slot::cron(Schedule::new("0 2 * * *", "Europe/Berlin")?);
    /// # Ok::<(), leasehold::Error>(())
    /// ```
    #[cfg(feature = "schedule")]
    #[cfg_attr(docsrs, doc(cfg(feature = "schedule")))]
    #[must_use]
    pub fn cron(schedule: Schedule) -> Self {
        Self::new(SlotKind::Cron(schedule), 1)
    }

    /// Returns the schedule of a slot that [`cron`](Self::cron) created.
    #[cfg(feature = "schedule")]
    #[cfg_attr(docsrs, doc(cfg(feature = "schedule")))]
    #[must_use]
    pub fn schedule(&self) -> Option<&Schedule> {
        if let SlotKind::Cron(schedule) = &self.kind { Some(schedule) } else { None }
    }

    /// Limits how often the work may start in one slot, on all machines together. The default is 1 for an occurrence of
    /// a schedule, and otherwise `u32::MAX`, which means no limit.
    ///
    /// An attempt counts before the work starts, so a crash uses one. When all have failed, callers get
    /// [`ErrorKind::Exhausted`](crate::ErrorKind::Exhausted). Each caller applies its own limit to the shared count.
    ///
    /// [`retry_after`](Self::retry_after) sets the delay between them.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if `limit` is zero.
    pub fn attempts(mut self, limit: u32) -> Result<Self, Error> {
        if limit == 0 {
            return Err(Error::invalid("the number of attempts must be at least 1"));
        }
        self.rules.attempts = limit;
        Ok(self)
    }

    /// Sets the least time from a failure to the next attempt. After a crash, the time counts from the start of the attempt.
    ///
    /// A scheduler's default is 30 s, or half of the interval divided by the [attempts](Self::attempts) if that is less. The default
    /// does not apply after a crash, or after a run that a shutdown has cut short. For [`once`](crate::Lock::once), the default is zero.
    ///
    /// [`once`](crate::Lock::once) waits for it without holding the lock, or with a shorter `max_wait` fails
    /// with [`ErrorKind::TooSoon`](crate::ErrorKind::TooSoon).
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if `delay` is above 366 days.
    pub fn retry_after(mut self, delay: Duration) -> Result<Self, Error> {
        limits::check("the delay between attempts", delay, RETRY_DELAYS).map_err(Error::invalid)?;
        self.rules.retry_after = delay;
        self.rules.has_default_delay = false;
        Ok(self)
    }

    /// Runs the work under the lock even if the slot is closed, its attempts are used up, its run was stopped, its delay
    /// has not passed, or the job is paused. It never replaces the schedule in the job's record.
    ///
    /// For a schedule, this is the latest occurrence, even just before the next one.
    ///
    /// The run counts as another attempt. Its success replaces the record of the slot, and its failure leaves a closed
    /// slot closed. Every caller with this option runs the work, so use it only for a rerun that a person requests.
    #[must_use]
    pub fn force(mut self) -> Self {
        self.rules.force = true;
        self
    }

    /// Selects the period that contains `time`, or the latest occurrence at `time`, instead of the current one. It has
    /// no effect on a named slot.
    ///
    /// A slot whose [retention](Self::retention) has passed is open again.
    #[must_use]
    pub fn at(self, time: SystemTime) -> Self {
        Self { time: Some(time.into()), ..self }
    }

    /// Sets how long the success or the attempts of a slot are kept. For a period or an occurrence, it counts from
    /// the next one if that is later. For a [named](Self::named) slot, it replaces the time that was given.
    ///
    /// A named slot is open again once its record has expired. A caller that waits for the lock for longer than the
    /// retention gets an error, because it could have missed a success.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if `retention` is below 1 s or above 10 years.
    pub fn retention(self, retention: Duration) -> Result<Self, Error> {
        limits::check("the retention", retention, RETENTIONS).map_err(Error::invalid)?;
        Ok(Self { retention, ..self })
    }

    /// Stores a number with the slot's success, which [`Success::tag`](crate::Success::tag) returns. A caller that finds
    /// the slot closed can then tell which work has closed it. The tag does not select another slot.
    #[doc(hidden)]
    #[must_use]
    pub fn tag(self, tag: u64) -> Self {
        Self { tag: Some(tag), ..self }
    }

    /// Returns `true` if [`fix`](Self::fix) uses its argument.
    pub(crate) fn needs_time(&self) -> bool {
        self.time.is_none() && !matches!(self.kind, SlotKind::Named(_))
    }

    /// Returns the slot of the next period, if that has begun at `host_time` but not at the server's time `now`. Returns `None`
    /// if the clocks differ by more than an early start allows.
    pub(crate) fn early_period(&self, now: ServerTime, host_time: SystemTime) -> Option<Self> {
        let (&SlotKind::Every(period), None) = (&self.kind, self.time) else { return None };
        let end = ServerTime(now.0 - now.0 % micros(period)) + period;
        let is_early = (end..=now + early_start_limit(period)).contains(&host_time.into());
        is_early.then(|| self.clone().at(end.into()))
    }

    /// Returns the slot that this one stands for at `now`.
    #[cfg_attr(not(feature = "schedule"), expect(clippy::unnecessary_wraps, reason = "a schedule can fail"))]
    pub(crate) fn fix(&self, now: ServerTime) -> Result<FixedSlot, Error> {
        let time = self.time.unwrap_or(now);
        let (id, next_run) = match &self.kind {
            SlotKind::Named(name) => (SlotId::named(name), None),
            SlotKind::Every(period) => {
                let start = time.0 - time.0 % micros(*period);
                let id = SlotId(format!("period={}+{}", start / 1_000, period.as_millis()));
                let next_run = id.next_run();
                (id, next_run)
            }
            #[cfg(feature = "schedule")]
            SlotKind::Cron(schedule) => {
                let next_run =
                    super::occurrence::select(schedule, time, self.time.is_none() && !self.rules.force)?;
                (SlotId::occurrence(next_run.start), Some(next_run))
            }
        };
        let keep_job = if next_run.is_some() { KEEP_JOB } else { self.retention };
        let mut rules = self.rules;
        if let Some(next) = next_run.as_ref().filter(|_| rules.has_default_delay && rules.loop_time.is_some())
        {
            rules.retry_after = loop_delay(next.due.since(next.start), rules.attempts);
        }
        Ok(FixedSlot { id, next_run, retention: self.retention, keep_job, tag: self.tag, rules })
    }
}

/// Returns the default delay of a loop, which leaves at least half of the `interval` for the work of its attempts.
fn loop_delay(interval: Duration, attempts: u32) -> Duration {
    let delay = LOOP_DELAY.min(interval / 2 / attempts);
    // The server stores whole milliseconds.
    Duration::new(delay.as_secs(), delay.subsec_millis() * 1_000_000)
}

//! Slots, which name the occasions on which a job should succeed once.

use std::ops::{Range, RangeInclusive};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};

use super::error::Error;
use super::limits;
use crate::base::ServerTime;
use crate::base::clock::micros;

const DAY: Duration = Duration::from_secs(24 * 3600);

/// Even if every byte is encoded, a record stays below the 1 KiB that the scripts read.
const MAX_NAME_BYTES: usize = 256;

const PERIODS: RangeInclusive<Duration> = Duration::from_secs(1)..=DAY.saturating_mul(366);
const RETENTIONS: RangeInclusive<Duration> = Duration::from_secs(1)..=DAY.saturating_mul(3660);

/// The least time for which the last success of a periodic job is kept. It matters most when the job keeps failing.
const KEEP_LAST_PERIOD: Duration = DAY.saturating_mul(30);

/// With a colon, a slot's key could equal a key of another lock. A space separates the fields of a record.
const ENCODED: &AsciiSet = &CONTROLS.add(b':').add(b' ').add(b'%');

/// An occasion on which a job should succeed once, such as one night's report. See [`Lock::once`](crate::Lock::once).
///
/// ```
/// use std::time::Duration;
/// use leasehold::Slot;
///
/// let quarter_hour = Slot::every(Duration::from_secs(15 * 60))?;
/// let invoices = Slot::named("2031-05")?.retention(Duration::from_secs(90 * 24 * 3600))?;
/// # Ok::<(), leasehold::Error>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Slot {
    kind: SlotKind,
    retention: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum SlotKind {
    Named(String),
    Every(Duration),
}

impl Slot {
    /// Returns the slot with this name, such as a date or the time for which a scheduler started the job.
    ///
    /// Each lock has its own slots. The record of a success is kept for 7 days.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if `name` is empty or longer than 256 bytes.
    pub fn named(name: &str) -> Result<Self, Error> {
        match name.len() {
            0 => Err(Error::invalid("the slot's name is empty")),
            1..=MAX_NAME_BYTES => Ok(Self { kind: SlotKind::Named(name.to_owned()), retention: DAY * 7 }),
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
    /// A machine whose clock is ahead of the server's can start a scheduled job before its period begins. Schedule
    /// the job some seconds into the period, or [name](Self::named) the slot after the scheduled time.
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
        Ok(Self { kind: SlotKind::Every(period), retention: DAY })
    }

    /// Sets how long the record of a success is kept. For a period, it counts from the period's end if that is later.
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

    pub(crate) fn is_periodic(&self) -> bool {
        matches!(self.kind, SlotKind::Every(_))
    }

    /// Returns the slot that this one stands for at `now`. Only a periodic slot depends on the time.
    pub(crate) fn at(&self, now: ServerTime) -> FixedSlot {
        let (id, end, keep_last) = match &self.kind {
            SlotKind::Named(name) => {
                (format!("slot={}", utf8_percent_encode(name, ENCODED)), 0, Duration::ZERO)
            }
            SlotKind::Every(period) => {
                let start = now.0 - now.0 % micros(*period);
                let id = format!("period={}+{}", start / 1_000, period.as_millis());
                (id, start.saturating_add(micros(*period)), KEEP_LAST_PERIOD)
            }
        };
        FixedSlot { id: SlotId(id), end: ServerTime(end), retention: self.retention, keep_last }
    }
}

/// A named slot or one period, and how long its success is kept.
#[derive(Debug, Clone)]
pub(crate) struct FixedSlot {
    pub(crate) id: SlotId,
    /// The end of the period, or zero for a named slot.
    pub(crate) end: ServerTime,
    /// The record is kept for this long after it is written, or after `end` if that is later.
    pub(crate) retention: Duration,
    /// The last success is kept as long as the record, and at least this long.
    pub(crate) keep_last: Duration,
}

/// Identifies a slot of one lock: `slot=<encoded name>` or `period=<start, ms>+<length, ms>`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct SlotId(pub(crate) String);

impl SlotId {
    pub(crate) fn name(&self) -> Option<String> {
        Some(percent_decode_str(self.0.strip_prefix("slot=")?).decode_utf8_lossy().into_owned())
    }

    pub(crate) fn period(&self) -> Option<Range<SystemTime>> {
        let (start, length) = self.0.strip_prefix("period=")?.split_once('+')?;
        let start = UNIX_EPOCH.checked_add(Duration::from_millis(start.parse().ok()?))?;
        Some(start..start.checked_add(Duration::from_millis(length.parse().ok()?))?)
    }
}

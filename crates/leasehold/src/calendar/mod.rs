//! A cron expression in a time zone. Nothing here reads a clock or contacts a server.
//!
//! croner parses the fields and jiff supplies the zones. Two spellings of one schedule must share their slots, also at
//! a clock change.

mod expression;
mod field;
mod host;
mod pattern;
mod search;
#[cfg(test)]
mod tests;
mod text;
mod weekdays;
mod zone;

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use jiff::tz::{Offset, TimeZone};

use self::expression::Expression;
use self::pattern::Pattern;
use self::zone::Zone;
use crate::types::error::Error;

/// A cron expression in a time zone: the instants, or *occurrences*, at which a job is due.
///
/// Cloning is cheap. Two schedules are equal if they select the same local times in the same zone, however the
/// expression and the zone are spelled.
///
/// ```
/// use std::time::{Duration, UNIX_EPOCH};
///
/// use leasehold::Schedule;
///
/// let nightly = Schedule::new("0 2 * * *", "Europe/Berlin")?;
/// assert_eq!(nightly.to_string(), "0 2 * * * in Europe/Berlin");
/// assert_eq!(nightly, Schedule::new("0 0 2 * * ?", "europe/berlin")?);
///
/// // In winter, 02:00 in Berlin is 01:00 UTC.
/// let new_year = UNIX_EPOCH + Duration::from_secs(1_798_761_600);
/// assert_eq!(nightly.next_after(new_year), Some(new_year + Duration::from_secs(3600)));
/// # Ok::<(), leasehold::Error>(())
/// ```
///
/// # Syntax
///
/// An expression has the five fields of a crontab, or the six of Spring, which begin with the second. A seventh field
/// for the year must be `*`.
///
/// | Field | Values | Also |
/// |---|---|---|
/// | Second (six fields only) | `0-59` | |
/// | Minute | `0-59` | |
/// | Hour | `0-23` | |
/// | Day of month | `1-31` | `?` (any), `L` (last day), `L-3` (three days before it), `15W` (the day from Monday to Friday that is nearest to the 15th, in the same month), `LW` (the last such day) |
/// | Month | `1-12`, `JAN-DEC` | |
/// | Day of week | `0-7`, `SUN-SAT`; 0 and 7 are Sunday | `?` (any), `FRI#2` (second Friday), `5L` (last Friday) |
///
/// A field is a comma-separated list of values (`5`), ranges (`1-5`), `*` and steps (`*/15`, `0/15`, `10-40/15`).
/// A step starts again in each hour, day or month, so one that exceeds its field, such as `*/90` for the minute, is
/// an error. So is a range that runs backwards. Names can be in any case, and abbreviated to three letters or not.
///
/// `@hourly`, `@daily`, `@midnight`, `@weekly`, `@monthly`, `@yearly` and `@annually` replace all fields. A prefix
/// `CRON_TZ=Europe/Berlin` or `TZ=Europe/Berlin` names the zone. Surrounding white space and quotes are ignored.
///
/// Where cron and Spring differ, the number of fields decides:
///
/// | | Five fields, as in Vixie cron | Six fields, as in Spring |
/// |---|---|---|
/// | Day of month `13`, day of week `FRI` | The 13th, and every Friday | Friday the 13th |
/// | Day of month `*/2`, day of week `FRI` | Fridays with an odd date: if a day field starts with `*`, both must match | The same |
/// | Day of week `*/2` | Sunday, Tuesday, Thursday, Saturday | Monday, Wednesday, Friday, Sunday |
///
/// Quartz numbers the days of the week differently, from 1 for Sunday. With six fields, write the days as names.
/// Numbers are an error if Quartz would select other days for them.
///
/// # Clock changes
///
/// - A local time that is skipped occurs at the instant of the change. Several skipped times make one occurrence.
///   A schedule that selects all 24 hours, such as `30 * * * *`, just continues.
/// - A local time that is repeated occurs the first time only. A schedule runs through both passes if it selects
///   all 24 hours, or if its minutes are those of `*` or of a step from `*/2` to `*/29`.
///
/// These rules depend on the selected times, not on their spelling: `0,15,30,45` behaves like `*/15`.
///
/// # Zones
///
/// The rules of a zone come from the host's zone files, or from a built-in copy if the host lacks that zone. They
/// are read when the schedule is created. Occurrences range from 1970 to the end of 9998, in UTC.
///
/// Hosts with different rules for one zone run each local time once, and log a warning if their times differ. If
/// an update of the rules skips a local time, that counts as a lost run.
#[derive(Clone)]
pub struct Schedule(Arc<Inner>);

#[derive(Clone)]
struct Inner {
    expression: String,
    pattern: Pattern,
    zone: Zone,
    fingerprint: String,
    /// The user has named no zone, so it is the host's.
    has_host_zone: bool,
}

impl Schedule {
    /// Creates a schedule in an IANA time zone, such as `Europe/Berlin` or `UTC`. The name can be in any case.
    ///
    /// # Errors
    ///
    /// Returns [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if the expression is malformed, never occurs or is
    /// longer than 256 bytes, if the zone is unknown, or if a `CRON_TZ=` prefix names a different zone.
    pub fn new(expression: &str, zone: &str) -> Result<Self, Error> {
        let expression = Expression::parse(expression)?.refuse_weekday_numbers()?;
        let zone = Zone::named(zone)?;
        if let Some(prefix) = &expression.zone
            && prefix.identity != zone.identity
        {
            return Err(Error::invalid(format!(
                "the cron expression names the time zone {}, but the schedule's zone is {}; remove one of them",
                prefix.name, zone.name
            )));
        }
        Ok(Self::assemble(expression, zone))
    }

    /// Creates a schedule in the host's time zone, as cron does.
    ///
    /// The zone is the first of: a `CRON_TZ=` or `TZ=` prefix in the expression, the `TZ` environment variable,
    /// `/etc/localtime`, and UTC. `TZ` can hold a name, the path of a zone file or a POSIX rule. Prefer
    /// [`new`](Self::new) if the hosts of one job can be in different zones.
    ///
    /// Without a prefix, the job does not run on this host while its record has the same expression in a zone with other
    /// occurrences. [`Lock::once`](crate::Lock::once) then fails, and a scheduler logs an error and keeps checking. To
    /// move a job to another zone, name that zone.
    ///
    /// # Errors
    ///
    /// Returns [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if the expression is invalid, as for
    /// [`new`](Self::new), or if `TZ` or `/etc/localtime` is present but is not a time zone.
    pub fn local(expression: &str) -> Result<Self, Error> {
        let mut expression = Expression::parse(expression)?.refuse_weekday_numbers()?;
        if let Some(zone) = expression.zone.take() {
            return Ok(Self::assemble(expression, zone));
        }
        Ok(Self::assemble(expression, host::zone()?).in_host_zone())
    }

    /// Recreates the schedule in a job's record, where days of the week may be numbers.
    pub(crate) fn from_record(expression: &str, zone: &str) -> Result<Self, Error> {
        Ok(Self::assemble(Expression::parse(expression)?, Zone::named(zone)?))
    }

    fn assemble(expression: Expression, zone: Zone) -> Self {
        let Expression { text, pattern, .. } = expression;
        let mut hash = sha1_smol::Sha1::new();
        pattern.hash_into(&mut hash);
        hash.update(&zone.identity);
        let mut fingerprint = hash.digest().to_string();
        fingerprint.truncate(16);
        Self(Arc::new(Inner { expression: text, pattern, zone, fingerprint, has_host_zone: false }))
    }

    /// Marks the zone as the host's default.
    pub(crate) fn in_host_zone(mut self) -> Self {
        Arc::make_mut(&mut self.0).has_host_zone = true;
        self
    }

    pub(crate) fn has_host_zone(&self) -> bool {
        self.0.has_host_zone
    }

    /// Returns `true` if `expression` selects the same local times as this schedule.
    pub(crate) fn has_local_times_of(&self, expression: &str) -> bool {
        Expression::parse(expression).is_ok_and(|other| Self::assemble(other, self.0.zone.clone()) == *self)
    }

    /// Returns the expression as written, with single spaces and without surrounding quotes or a zone prefix.
    ///
    /// It is printable ASCII of at most 256 bytes.
    #[must_use]
    pub fn expression(&self) -> &str {
        &self.0.expression
    }

    /// Returns the name of the time zone: printable ASCII of at most 64 bytes, without spaces.
    ///
    /// A host zone without a name is reported as an IANA zone with the same rules. If there is none, this returns
    /// the POSIX rule in `TZ`, or `localtime`; [`new`](Self::new) accepts neither.
    #[must_use]
    pub fn zone(&self) -> &str {
        &self.0.zone.name
    }

    /// Returns the first occurrence strictly after `time`, or `None` if there is none before the year 9999.
    #[must_use]
    pub fn next_after(&self, time: SystemTime) -> Option<SystemTime> {
        let from = whole_seconds(time).map_or(0, |seconds| seconds.saturating_add(1));
        instant(search::first_from(&self.0.pattern, &self.0.zone.rules, from)?)
    }

    /// Returns the last occurrence at or before `time`, or `None` if there is none since 1970.
    #[must_use]
    pub fn latest_at(&self, time: SystemTime) -> Option<SystemTime> {
        instant(search::last_until(&self.0.pattern, &self.0.zone.rules, whole_seconds(time)?)?)
    }

    /// Returns the selected local time of `occurrence` minus its time in UTC, in seconds. That is the zone's offset,
    /// unless a clock change has skipped the local time.
    pub(crate) fn offset_at(&self, occurrence: SystemTime) -> Option<i64> {
        let time = whole_seconds(occurrence)?;
        let offset = self.0.zone.rules.to_offset(jiff::Timestamp::from_second(time).ok()?);
        Some(search::last_until(&self.0.pattern, &TimeZone::UTC, time + i64::from(offset.seconds()))? - time)
    }

    /// Returns this schedule on a host whose rules for the zone have this offset all year.
    pub(crate) fn with_offset(&self, seconds: i64) -> Option<Self> {
        let mut inner = Inner::clone(&self.0);
        inner.zone.rules = TimeZone::fixed(Offset::from_seconds(seconds.try_into().ok()?).ok()?);
        Some(Self(Arc::new(inner)))
    }

    /// Returns 16 hex digits that identify the schedule, whatever its spelling.
    ///
    /// Hosts compare this value through the server, so it must not change between versions.
    pub(crate) fn fingerprint(&self) -> &str {
        &self.0.fingerprint
    }
}

/// Returns Unix time, rounded down, or `None` before 1970.
fn whole_seconds(time: SystemTime) -> Option<i64> {
    let since = time.duration_since(UNIX_EPOCH).ok()?;
    Some(i64::try_from(since.as_secs()).unwrap_or(i64::MAX))
}

fn instant(seconds: i64) -> Option<SystemTime> {
    UNIX_EPOCH.checked_add(Duration::from_secs(u64::try_from(seconds).ok()?))
}

impl PartialEq for Schedule {
    fn eq(&self, other: &Self) -> bool {
        self.fingerprint() == other.fingerprint()
    }
}

impl Eq for Schedule {}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in {}", self.expression(), self.zone())
    }
}

impl fmt::Debug for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Schedule({self})")
    }
}

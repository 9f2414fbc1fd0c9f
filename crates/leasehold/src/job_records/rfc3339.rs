//! Converts between times and the names of slots. The names are stored, so their format must not change.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use jiff::civil::{DateTime, datetime};

/// jiff's `Timestamp` ends 26 hours before the year 9999 does, so times are converted as a `DateTime`.
const EPOCH: DateTime = datetime(1970, 1, 1, 0, 0, 0, 0);

/// The time from the epoch to 9999-12-31T23:59:59Z.
const LATEST: Duration = Duration::from_secs(253_402_300_799);

/// Formats a time with milliseconds, unless it is a whole second.
pub(crate) fn timestamp(time: SystemTime) -> String {
    format(time, if since_epoch(time).subsec_micros() == 0 { 0 } else { 3 })
}

/// Formats a time in UTC with `digits` decimal places, limited to the years 1970 to 9999.
#[must_use]
pub fn format(time: SystemTime, digits: usize) -> String {
    let time = EPOCH.checked_add(since_epoch(time)).unwrap_or(DateTime::MAX);
    format!("{time:.digits$}Z")
}

fn since_epoch(time: SystemTime) -> Duration {
    time.duration_since(UNIX_EPOCH).unwrap_or_default().min(LATEST)
}

/// Parses `2031-05-17T02:00:00Z`, also with a fraction or with `+00:00`. Returns `None` before 1970.
#[must_use]
pub fn parse(text: &str) -> Option<SystemTime> {
    // jiff accepts more of ISO 8601, which would turn plain names of slots into times.
    const SHAPE: &str = "0000-00-00T00:00:00";
    let text = text.strip_suffix('Z').or_else(|| text.strip_suffix("+00:00"))?;
    let (seconds, fraction) = text.split_at_checked(SHAPE.len())?;
    let digits = if fraction.is_empty() { "" } else { fraction.strip_prefix('.')? };
    let shape = seconds.bytes().map(|byte| if byte.is_ascii_digit() { b'0' } else { byte });
    if !shape.eq(SHAPE.bytes()) || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let seconds = Duration::try_from(seconds.parse::<DateTime>().ok()?.duration_since(EPOCH)).ok()?;
    let nanos = Duration::from_nanos(format!("{digits:0<9.9}").parse().ok()?);
    UNIX_EPOCH.checked_add(seconds + nanos)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_truncate_to_milliseconds_and_end_with_the_year_9999() {
        for (seconds, nanos, name) in [
            (0, 999, "1970-01-01T00:00:00Z"),
            (0, 1_000, "1970-01-01T00:00:00.000Z"),
            (951_782_400, 999_999_900, "2000-02-29T00:00:00.999Z"),
            (253_402_300_798, 500_000_000, "9999-12-31T23:59:58.500Z"),
            (300_000_000_000, 500_000_000, "9999-12-31T23:59:59Z"),
        ] {
            assert_eq!(timestamp(UNIX_EPOCH + Duration::new(seconds, nanos)), name);
        }
        assert_eq!(timestamp(UNIX_EPOCH - Duration::from_secs(1)), "1970-01-01T00:00:00Z");
    }

    #[test]
    fn only_a_name_in_rfc_3339_and_utc_is_a_time() {
        for (name, seconds, nanos) in [
            ("1970-01-01T00:00:60Z", 59, 0),
            ("1970-01-01T00:00:01.5+00:00", 1, 500_000_000),
            ("9999-12-31T23:59:59.1234567899Z", 253_402_300_799, 123_456_789),
        ] {
            assert_eq!(parse(name), Some(UNIX_EPOCH + Duration::new(seconds, nanos)), "{name}");
        }
        for name in [
            "1969-12-31T23:59:59.9Z",
            "2031-02-29T02:00:00Z",
            "2031-05-17T02:00Z",
            "2031-05-17 02:00:00Z",
            "2031-05-17t02:00:00Z",
            "2031-05-17T02:00:00",
            "2031-05-17T02:00:00,5Z",
            "2031-05-17T02:00:00.+5Z",
            "2031-05-17T02:00:00+02:00",
            "2031-05-17T02:00:0éZ",
            "20310517T020000.000Z",
        ] {
            assert_eq!(parse(name), None, "{name}");
        }
    }
}

//! Formats and parses times in UTC. The names of slots are stored, so their format must not change.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use jiff::civil::{DateTime, datetime};

/// jiff's `Timestamp` ends 26 hours before the year 9999 does, so times are converted as a `DateTime`.
const EPOCH: DateTime = datetime(1970, 1, 1, 0, 0, 0, 0);

/// The time from the epoch to 9999-12-31T23:59:59Z.
const LATEST: Duration = Duration::from_secs(253_402_300_799);

/// Formats a time with `digits` decimal places, limited to the years 1970 to 9999.
pub(crate) fn format(time: SystemTime, digits: usize) -> String {
    let elapsed = time.duration_since(UNIX_EPOCH).unwrap_or_default().min(LATEST);
    let time = EPOCH.checked_add(elapsed).unwrap_or(DateTime::MAX);
    format!("{time:.digits$}Z")
}

/// Returns the name of the slot at `time`, which has nanoseconds unless it is a whole second.
pub(crate) fn slot_name(time: SystemTime) -> String {
    let has_fraction = time.duration_since(UNIX_EPOCH).is_ok_and(|elapsed| elapsed.subsec_nanos() != 0);
    format(time, if has_fraction { 9 } else { 0 })
}

/// Parses `2031-05-17T02:00:00Z`, also with a fraction or with `+00:00`. Returns `None` before 1970.
///
/// The library reads the name of a slot by the same rules.
pub(crate) fn parse(text: &str) -> Option<SystemTime> {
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
    fn a_name_has_no_fraction_or_nine_digits() {
        for (seconds, nanos, name) in [
            (951_782_400, 500_000_000, "2000-02-29T00:00:00.500000000Z"),
            (253_402_300_799, 0, "9999-12-31T23:59:59Z"),
        ] {
            let time = UNIX_EPOCH + Duration::new(seconds, nanos);
            assert_eq!(slot_name(time), name);
            assert_eq!(parse(name), Some(time));
        }
    }

    #[test]
    fn other_forms_of_iso_8601_are_plain_names() {
        for name in ["2031-05-17 02:00:00.000Z", "20310517T020000.000Z", "1969-12-31T23:59:59.000Z"] {
            assert_eq!(parse(name), None, "{name}");
        }
    }
}

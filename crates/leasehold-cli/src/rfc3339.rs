//! Formats and parses times in UTC. The names of slots are stored, so their format must not change.

use std::time::{SystemTime, UNIX_EPOCH};

pub(crate) use leasehold::__command::{format_rfc3339 as format, parse_rfc3339 as parse};

/// Returns the name of the slot at `time`, which has nanoseconds unless it is a whole second.
pub(crate) fn slot_name(time: SystemTime) -> String {
    let has_fraction = time.duration_since(UNIX_EPOCH).is_ok_and(|elapsed| elapsed.subsec_nanos() != 0);
    format(time, if has_fraction { 9 } else { 0 })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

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
}

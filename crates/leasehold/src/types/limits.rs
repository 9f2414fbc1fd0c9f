//! Defaults and limits of options. Each check returns the error message for a value that is out of range.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::base::{MAX_LABEL_BYTES, MAX_NAME_BYTES};
use crate::lease::{MAX_LEASE, MIN_LEASE};

/// The default lease. It is renewed every 10 s, so it survives a failed renewal.
pub const LEASE: Duration = Duration::from_secs(30);

/// How long a fence counter is kept after the server's clock has passed its last token. At about 170 bytes
/// per counter, 1,000 new names per second take about 13 MB.
pub(crate) const KEEP_COUNTERS: Duration = MINUTE;

/// The capacity of a read-write lock: effectively unlimited, and exactly representable in Lua.
pub(crate) const RW_CAPACITY: u64 = 1 << 32;

/// The scripts ignore a longer value.
const MAX_LEADER_VALUE_BYTES: usize = 1024;

/// Percent-encoding can triple a reason, which must still fit into the 1 KiB that the scripts read of a field.
const MAX_STOP_REASON_BYTES: usize = 256;

/// The most numbered permits of one name.
pub(crate) const MAX_NUMBERS: u32 = 4096;

/// A latch with a longer life gets no expiry, because the server refuses one that overflows its clock.
pub(crate) const MAX_LATCH_LIFE: Duration = Duration::from_hours(100 * 366 * 24);

const MINUTE: Duration = Duration::from_secs(60);

pub(crate) const LEASES: RangeInclusive<Duration> = MIN_LEASE..=MAX_LEASE;
pub(crate) const MAX_HOLDS: RangeInclusive<Duration> = MIN_LEASE..=Duration::MAX;
pub(crate) const MIN_HOLDS: RangeInclusive<Duration> = Duration::ZERO..=MAX_LEASE;
pub(crate) const LATCH_LIFETIMES: RangeInclusive<Duration> = Duration::from_millis(1)..=Duration::MAX;
pub(crate) const TIMEOUTS: RangeInclusive<Duration> = Duration::from_millis(10)..=MINUTE;
pub(crate) const RETRY_DELAYS: RangeInclusive<Duration> = Duration::ZERO..=MINUTE;
pub(crate) const MARGINS: RangeInclusive<Duration> = Duration::ZERO..=Duration::from_secs(10);
pub(crate) const COUNTER_LIFETIMES: RangeInclusive<Duration> = MINUTE..=Duration::from_hours(10 * 366 * 24);

pub(crate) fn check(option: &str, value: Duration, range: RangeInclusive<Duration>) -> Result<(), String> {
    if value < *range.start() {
        Err(format!("{option} must be at least {:?}, but is {value:?}", range.start()))
    } else if value > *range.end() {
        Err(format!("{option} must be at most {:?}, but is {value:?}", range.end()))
    } else {
        Ok(())
    }
}

pub(crate) fn check_prefix(prefix: &str) -> Result<(), String> {
    if prefix.len() >= MAX_NAME_BYTES {
        return Err(format!(
            "the prefix is {} bytes, which leaves no room for a name; both together may have at most {MAX_NAME_BYTES}",
            prefix.len()
        ));
    }
    Ok(())
}

pub(crate) fn check_label(label: &str) -> Result<(), String> {
    if label.len() > MAX_LABEL_BYTES {
        Err(format!("the label is {} bytes; at most {MAX_LABEL_BYTES} are allowed", label.len()))
    } else if label.chars().any(char::is_control) {
        Err("the label contains a control character".to_owned())
    } else {
        Ok(())
    }
}

pub(crate) fn check_leader_value(value: &str) -> Result<(), String> {
    if value.len() > MAX_LEADER_VALUE_BYTES {
        return Err(format!(
            "the value is {} bytes; at most {MAX_LEADER_VALUE_BYTES} are allowed",
            value.len()
        ));
    }
    Ok(())
}

pub(crate) fn check_stop_reason(reason: &str) -> Result<(), String> {
    if reason.len() > MAX_STOP_REASON_BYTES {
        return Err(format!(
            "the reason is {} bytes; at most {MAX_STOP_REASON_BYTES} are allowed",
            reason.len()
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests;

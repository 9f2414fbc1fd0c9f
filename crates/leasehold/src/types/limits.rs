//! Defaults and limits of options. Each check returns the error message for a value that is out of range.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::base::holder_info::MAX_LABEL_BYTES;
use crate::lease::{MAX_LEASE, MIN_LEASE};

/// The default lease. It is renewed every 10 s, so it survives a failed renewal.
pub(crate) const LEASE: Duration = Duration::from_secs(30);

/// How long a fence counter is kept after the server's clock has passed its last token. At about 170 bytes
/// per counter, 1,000 new names per second take about 13 MB.
pub(crate) const KEEP_COUNTERS: Duration = MINUTE;

const MINUTE: Duration = Duration::from_secs(60);

fn check(option: &str, value: Duration, range: RangeInclusive<Duration>) -> Result<(), String> {
    if value < *range.start() {
        Err(format!("{option} must be at least {:?}, but is {value:?}", range.start()))
    } else if value > *range.end() {
        Err(format!("{option} must be at most {:?}, but is {value:?}", range.end()))
    } else {
        Ok(())
    }
}

pub(crate) fn check_lease(lease: Duration) -> Result<(), String> {
    check("the lease", lease, MIN_LEASE..=MAX_LEASE)
}

pub(crate) fn check_max_hold(limit: Duration) -> Result<(), String> {
    check("max_hold", limit, MIN_LEASE..=Duration::MAX)
}

pub(crate) fn check_min_hold(minimum: Duration) -> Result<(), String> {
    check("min_hold", minimum, Duration::ZERO..=MAX_LEASE)
}

pub(crate) fn check_opens_after(delay: Duration) -> Result<(), String> {
    check("opens_after", delay, Duration::from_millis(1)..=Duration::MAX)
}

pub(crate) fn check_timeout(option: &str, timeout: Duration) -> Result<(), String> {
    check(option, timeout, Duration::from_millis(10)..=MINUTE)
}

pub(crate) fn check_retry(delay: Duration, cap: Duration, jitter: Duration) -> Result<(), String> {
    if delay > cap {
        return Err(format!("the retry delay {delay:?} is above its cap {cap:?}"));
    }
    check("the retry cap", cap, Duration::ZERO..=MINUTE)?;
    check("the retry jitter", jitter, Duration::ZERO..=MINUTE)
}

pub(crate) fn check_margin(margin: Duration) -> Result<(), String> {
    check("the safety margin", margin, Duration::ZERO..=Duration::from_secs(10))
}

pub(crate) fn check_keep_counters(keep: Duration) -> Result<(), String> {
    check("keep_counters", keep, MINUTE..=Duration::from_secs(10 * 366 * 24 * 3600))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_long_labels_and_control_characters() {
        assert!(check_label("a\nb").is_err());
        assert!(check_label(&"x".repeat(33)).is_err());
        assert!(check_label(&"x".repeat(32)).is_ok());
    }
}

//! Converts the remaining time in a reply into a deadline on the client's clock.

use std::time::Duration;

use crate::base::Moment;
use crate::base::clock::micros;

/// Returns `sent + 0.9 * (remaining - 1 ms) - margin`, the time from which the hold counts as lost.
///
/// `sent` is when the *first* transmission of the request was queued. A later one would be unsafe, because the
/// reply does not say which transmission acquired the lock. The script read `remaining` after `sent`, so the key
/// outlives the deadline unless it is deleted or the two clock rates differ by more than 10% (chrony slews by up
/// to 8.3%). The millisecond covers the server's rounding.
///
/// `margin` allows for late timers and tasks, and is capped at a tenth of `remaining`.
pub(crate) fn deadline(sent: Moment, remaining: Duration, margin: Duration) -> Moment {
    let remaining = micros(remaining);
    let margin = micros(margin);
    let certain = remaining.saturating_sub(1_000) / 10 * 9;
    sent + Duration::from_micros(certain.saturating_sub(margin.min(remaining / 10)))
}

#[cfg(test)]
mod tests;

//! Timeouts and polling.

use std::time::Duration;

use tokio::time::Instant;

/// Multiplies `timeout` by `LEASEHOLD_TEST_PATIENCE`, which defaults to 1. Set the variable on slow machines.
#[must_use]
pub fn scale_timeout(timeout: Duration) -> Duration {
    let factor = std::env::var("LEASEHOLD_TEST_PATIENCE").ok().and_then(|value| value.parse::<f64>().ok());
    timeout.mul_f64(factor.filter(|factor| factor.is_finite() && *factor > 0.0).unwrap_or(1.0))
}

/// Polls `check` until it returns `true`: every 5 ms at first, and every 25 ms in a long wait. The last poll starts
/// after the timeout has elapsed.
///
/// # Panics
/// If `check` still returns `false` after `timeout`, scaled by `LEASEHOLD_TEST_PATIENCE`. The message contains
/// `condition`.
pub async fn eventually(condition: &str, timeout: Duration, mut check: impl AsyncFnMut() -> bool) {
    let start = Instant::now();
    let timeout = scale_timeout(timeout);
    loop {
        let timed_out = start.elapsed() >= timeout;
        if check().await {
            return;
        }
        assert!(!timed_out, "condition not met within {timeout:?}: {condition}");
        let interval = (start.elapsed() / 20).clamp(Duration::from_millis(5), Duration::from_millis(25));
        tokio::time::sleep(interval).await;
    }
}

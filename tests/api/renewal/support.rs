//! Helpers for the renewal tests.

use std::time::Duration;

use leasehold_testkit::{Admin, stats};
use tokio::time::Instant;

use crate::support::pttl;

/// The lease of most tests.
pub(crate) const LEASE: Duration = Duration::from_millis(1_500);

/// Far longer than any operation takes, but below the default 30 s lease, so that an expiry cannot pass for a
/// release.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(15);

/// Calls `check` repeatedly for the duration of `span`.
pub(crate) async fn check_during(span: Duration, mut check: impl AsyncFnMut()) {
    let start = Instant::now();
    while start.elapsed() < span {
        check().await;
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Asserts that no script runs during `span`, which rules out renewals, retries and polls.
pub(crate) async fn assert_no_scripts(admin: &mut Admin, span: Duration) {
    let before = stats(admin).await.scripts();
    tokio::time::sleep(span).await;
    assert_eq!(stats(admin).await.scripts(), before, "a script ran");
}

/// Returns the TTL of `key`, or zero if it has no expiry or does not exist.
pub(crate) async fn ttl(admin: &mut Admin, key: &str) -> Duration {
    Duration::from_millis(u64::try_from(pttl(admin, key).await).unwrap_or(0))
}

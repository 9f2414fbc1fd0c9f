//! The time limit of every wait in these tests.

use std::time::Duration;

use leasehold_testkit::scale_timeout;

/// Ends a test that would otherwise hang. No check depends on its value.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// Awaits `future`, and panics if it takes longer than [`TIMEOUT`].
pub(crate) async fn finish<F: Future>(what: &str, future: F) -> F::Output {
    let result = tokio::time::timeout(scale_timeout(TIMEOUT), future).await;
    result.unwrap_or_else(|_| panic!("timed out waiting for {what}"))
}

//! Helpers for the connection tests.

use std::time::Duration;

use leasehold::{Attempt, Guard, Lock};
use leasehold_testkit::eventually;

/// Much longer than any step takes.
pub(crate) const SOON: Duration = Duration::from_secs(8);

/// Retries `try_acquire` until it succeeds, ignoring errors in the meantime.
pub(crate) async fn acquire_eventually(lock: &Lock) -> Guard {
    let mut guard = None;
    eventually("the lock can be acquired", SOON, async || {
        guard = lock.try_acquire().await.ok().and_then(Attempt::acquired);
        guard.is_some()
    })
    .await;
    guard.unwrap()
}

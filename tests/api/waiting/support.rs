//! Helpers for the waiting tests.

use std::time::Duration;

use leasehold::{Guard, Lock};
use leasehold_tests::inspector::Inspector;
use tokio::task::JoinHandle;

/// Far longer than any operation takes, but shorter than the 30 s after which a waiter that missed its
/// wake-up rechecks.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(20);

/// Spawns a task that acquires `lock`, and returns once the queue of `name` has `position` entries.
pub(crate) async fn spawn_waiter(
    inspector: &mut Inspector,
    name: &str,
    lock: &Lock,
    position: usize,
) -> JoinHandle<Guard> {
    let lock = lock.clone();
    let waiter = tokio::spawn(async move { lock.acquire().await.unwrap() });
    inspector.wait_for_queue_len(name, position).await;
    waiter
}

//! A job keeps its lock whatever its runtime does, and however slow the server is.

mod blocked_runtime;
mod connections;
mod exit;
mod late_server;
mod multi_lock;
mod own_holds;
mod sharding_proxy;
mod slow_link;
mod zero_wait;

use std::time::Duration;

use leasehold::{Guard, Lock};
use leasehold_testkit::{Server, scale_timeout};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, client_without_push};

/// Far longer than any step takes, and shorter than the default lease.
const SOON: Duration = Duration::from_secs(20);

async fn with_timeout<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(scale_timeout(SOON), future).await.expect("timed out")
}

/// Acquires `lock`, whose name is `a`, by a hand-over from another client.
async fn acquire_by_hand_over(server: &Server, lock: &Lock) -> Guard {
    let first = acquire_free(&client_without_push(server).await.lock("a").unwrap()).await;
    let release = async {
        Inspector::on(server).await.wait_for_queue_len("a", 1).await;
        first.release().await.unwrap()
    };
    with_timeout(async { tokio::join!(lock.acquire(), release) }).await.0.unwrap()
}

//! Fenced writes under a heavy load, and during a long outage.

use std::thread;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use leasehold::{Client, Token};
use leasehold_fencing::{FencedCommand, RedisClaim};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::{current_thread_runtime, ms, own_process, test_size};

use crate::TIMEOUT;
use crate::heap::HEAP;

fn set(bytes: usize) -> FencedCommand {
    FencedCommand::new("SET").key("value").arg(vec![b'x'; bytes])
}

/// Writes 5 MB at a time from two tasks. Returns the number of writes.
async fn write_until(claim: &RedisClaim, end: Instant) -> u32 {
    let writers = [(); 2].map(async |()| {
        let mut writes = 0;
        while Instant::now() < end {
            claim.call(set(5_000_000)).await.unwrap();
            writes += 1;
        }
        writes
    });
    join_all(writers).await.into_iter().sum()
}

#[tokio::test]
async fn a_short_lease_survives_large_writes_from_two_runtimes() {
    own_process!();
    let server = Server::dedicated().await;
    let client = Client::builder(&server.admin_url()).lease(Duration::from_secs(3)).connect().await.unwrap();
    let guard = client.lock("job").unwrap().acquire().await.unwrap();
    let claim =
        client.redis_fence("job").unwrap().timeout(TIMEOUT).claim(&guard.token(), "mark").await.unwrap();
    let end = Instant::now() + Duration::from_secs(test_size(6, 30));
    let shared = claim.clone();
    let elsewhere = thread::spawn(move || current_thread_runtime().block_on(write_until(&shared, end)));
    let writes = [write_until(&claim, end).await, elsewhere.join().unwrap()];
    assert!(writes.iter().all(|writes| *writes > 0), "{writes:?}");
    assert!(guard.is_held(), "{:?}", guard.state());
}

#[tokio::test]
async fn calls_that_end_during_an_outage_keep_no_memory() {
    const WRITES: u32 = 1_000;
    const SIZE: usize = 10_000;
    // The test measures the heap of its process.
    own_process!();
    let server = Server::dedicated().await;
    let fence = Client::connect(&server.admin_url()).await.unwrap().redis_fence("job").unwrap();
    let token = Token::new("job", 7, [1; 16]).unwrap();
    fence.clone().timeout(TIMEOUT).claim(&token, "mark").await.unwrap();
    server.kill().await;
    let fence = fence.timeout(ms(100));
    let write = async || fence.claim_and_call(&token, "mark", set(SIZE)).await.unwrap_err().to_string();
    eventually("the error names the cause", TIMEOUT, async || write().await.contains("onnection refused"))
        .await;
    let before = HEAP.allocated();
    join_all((0..WRITES).map(async |index| {
        tokio::time::sleep(ms(1) * index).await;
        write().await;
    }))
    .await;
    let growth = HEAP.allocated().saturating_sub(before);
    assert!(growth < WRITES as usize * SIZE / 10, "{growth} bytes");
}

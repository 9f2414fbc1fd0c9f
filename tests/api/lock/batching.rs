//! Concurrent operations share script calls without affecting each other.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use leasehold::Outcome;
use leasehold_testkit::{Server, stats};
use leasehold_tests::topology::is_sharded;
use leasehold_tests::{Limited, client, own_process, redis_only};
use tokio::task::JoinSet;

const TASKS: usize = 256;
const ROUNDS: usize = 8;

#[tokio::test]
async fn concurrent_operations_are_batched_and_stay_exclusive() {
    redis_only!("needs batching");
    own_process!();
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let before = stats(&mut admin).await.of("evalsha");
    let mut tasks = JoinSet::new();
    for n in 0..TASKS {
        let lock = client.lock(&format!("own-{n}")).unwrap();
        tasks.spawn(async move {
            for _ in 0..ROUNDS {
                let guard = lock.no_wait().acquire().await.expect("the lock is uncontended");
                assert_eq!(guard.release().await.unwrap(), Outcome::Released);
            }
        });
    }
    tasks.join_all().await;
    let calls = stats(&mut admin).await.of("evalsha") - before;
    let operations = (2 * TASKS * ROUNDS) as u64;
    // A batch mixes hash tags, so a client of a cluster or proxy sends none.
    assert!(is_sharded() || calls < operations / 4, "{calls} calls for {operations} operations");

    let mut tasks = JoinSet::new();
    // Mix tries and waits on locks with low and with high contention.
    let holders: Arc<Vec<AtomicU32>> = Arc::new((0..TASKS / 4).map(|_| AtomicU32::new(0)).collect());
    for n in 0..TASKS {
        let index = if n % 2 == 0 { n / 4 } else { n % 8 };
        let lock = client.lock(&format!("shared-{index}")).unwrap();
        let holders = holders.clone();
        tasks.spawn(async move {
            for round in 0..ROUNDS {
                let guard = if round % 3 == 2 {
                    let Some(guard) = lock.no_wait().acquire().await.unless_busy() else { continue };
                    guard
                } else {
                    lock.acquire().await.unwrap()
                };
                assert_eq!(
                    holders[index].fetch_add(1, Ordering::SeqCst),
                    0,
                    "two holders of {}",
                    lock.name()
                );
                tokio::task::yield_now().await;
                holders[index].fetch_sub(1, Ordering::SeqCst);
                assert_eq!(guard.release().await.unwrap(), Outcome::Released);
            }
        });
    }
    tasks.join_all().await;
}

//! Many at once: their operations share script calls, and nothing else.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use leasehold::Outcome;
use leasehold_testkit::{Server, stats};
use leasehold_tests::client;
use tokio::task::JoinSet;

const TASKS: usize = 256;
const ROUNDS: usize = 8;

#[tokio::test]
async fn must_1_many_locks_at_once_exclude_and_share_script_calls() {
    let server = Server::own().await;
    let mut admin = server.admin().await;
    let client = client(&server).await;
    let before = stats(&mut admin).await.of("evalsha");
    let mut tasks = JoinSet::new();
    for n in 0..TASKS {
        let lock = client.lock(&format!("own-{n}")).unwrap();
        tasks.spawn(async move {
            for _ in 0..ROUNDS {
                let guard = lock.try_acquire().await.unwrap().acquired().expect("nobody else asks for it");
                assert_eq!(guard.release().await.unwrap(), Outcome::Released);
            }
        });
    }
    tasks.join_all().await;
    let calls = stats(&mut admin).await.of("evalsha") - before;
    let operations = (2 * TASKS * ROUNDS) as u64;
    assert!(calls < operations / 4, "{calls} calls for {operations} operations");

    let mut tasks = JoinSet::new();
    // Some of them want the same lock, tries and waits, among many that want their own.
    let inside: Arc<Vec<AtomicU32>> = Arc::new((0..TASKS / 4).map(|_| AtomicU32::new(0)).collect());
    for n in 0..TASKS {
        let at = if n % 2 == 0 { n / 4 } else { n % 8 };
        let (lock, inside) = (client.lock(&format!("shared-{at}")).unwrap(), inside.clone());
        tasks.spawn(async move {
            for round in 0..ROUNDS {
                let guard = if round % 3 == 2 {
                    let Some(guard) = lock.try_acquire().await.unwrap().acquired() else { continue };
                    guard
                } else {
                    lock.acquire().await.unwrap()
                };
                assert_eq!(inside[at].fetch_add(1, Ordering::SeqCst), 0, "two holders of {}", lock.name());
                tokio::task::yield_now().await;
                inside[at].fetch_sub(1, Ordering::SeqCst);
                assert_eq!(guard.release().await.unwrap(), Outcome::Released);
            }
        });
    }
    tasks.join_all().await;
}

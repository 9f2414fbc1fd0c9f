//! Waiters survive a restart of the server.

use leasehold::LostReason;
use leasehold_testkit::Server;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, client};
use tokio::task::JoinSet;

use crate::support::within;
use crate::waiting::support::{TIMEOUT, spawn_waiter};

/// The restart frees every lock and deletes every queue.
#[tokio::test]
async fn restart_serves_the_waiters_of_many_locks() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let one = client(&server).await;
    let two = client(&server).await;
    let mut held = Vec::new();
    let mut waiters = Vec::new();
    for n in 0..50 {
        let name = format!("a{n}");
        held.push(acquire_free(&one.lock(&name).unwrap()).await);
        for place in 1..=2 {
            let lock = two.lock(&name).unwrap();
            waiters.push(spawn_waiter(&mut inspector, &name, &lock, place).await);
        }
    }
    server.restart().await;
    // The reconnect triggers the rechecks, which would otherwise be due in 30 s. The queues are gone, so
    // either waiter of a lock may acquire first.
    let mut served = JoinSet::new();
    for waiter in waiters {
        served.spawn(async move { waiter.await.unwrap().release().await.unwrap() });
    }
    within("all waiters are served", TIMEOUT, served.join_all()).await;
    for guard in held {
        let lost = within("every loss is reported", TIMEOUT, guard.lost()).await;
        assert!(matches!(lost, LostReason::Gone | LostReason::Taken), "{lost}");
    }
    Inspector::on(&server).await.wait_until_clean(TIMEOUT).await;
}

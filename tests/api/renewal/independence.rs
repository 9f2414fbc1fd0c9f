//! The renewal of a hold is not affected by other holds.

use std::time::Duration;

use leasehold::{Guard, LostReason, Outcome};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::topology::is_cluster;
use leasehold_tests::{acquire_free, client, own_process, slow_on_memory};
use tokio::task::JoinSet;

use crate::renewal::support::{LEASE, TIMEOUT, check_during, ttl};
use crate::support::until_queued;

/// Asserts for the duration of `leases` leases that the hold is kept and renewed well before it expires.
async fn assert_renewed(server: &Server, guard: &Guard, leases: u32) {
    let mut admin = server.admin().await;
    check_during(LEASE * leases, async || {
        assert!(guard.is_held(), "{guard:?}");
        let left = ttl(&mut admin, guard.lock()).await;
        assert!(left >= LEASE / 3, "renewed late: {left:?} were left");
    })
    .await;
}

#[tokio::test]
async fn lost_hold_does_not_affect_renewal_of_the_next() {
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap().renewed(LEASE).unwrap();
    // A cluster takes two seconds to restart, which the first lease must outlast.
    let first = if is_cluster() { lock.clone().renewed(LEASE * 10).unwrap() } else { lock.clone() };
    let guard = acquire_free(&first).await;
    server.restart().await;
    eventually("the server is reachable", TIMEOUT, async || lock.inspect().await.is_ok()).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Lost(LostReason::Gone));
    let guard = acquire_free(&lock).await;
    assert_renewed(&server, &guard, 3).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn releasing_a_reentered_hold_does_not_stop_renewal_of_the_next() {
    let server = Server::dedicated().await;
    let (one, two) = (client(&server).await, client(&server).await);
    for (first, second) in [(&one, &two), (&one, &one)] {
        let lock = first.lock("a").unwrap().renewed(LEASE).unwrap();
        let outer = acquire_free(&lock).await;
        let inner = outer.reenter();
        assert_eq!(inner.token(), outer.token());
        let next = tokio::spawn({
            let lock = second.lock("a").unwrap().renewed(LEASE).unwrap();
            async move { lock.acquire().await.unwrap() }
        });
        until_queued(&lock, 1).await;
        assert_eq!(outer.release().await.unwrap(), Outcome::StillHeld);
        assert_eq!(inner.release().await.unwrap(), Outcome::Released);
        let guard = next.await.unwrap();
        assert_renewed(&server, &guard, 3).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn churn_on_other_locks_loses_no_hold() {
    slow_on_memory!();
    own_process!();
    // A longer lease, because the churn itself loads the machine.
    let lease = LEASE * 2;
    let server = Server::dedicated().await;
    let client = client(&server).await;
    let mut held = Vec::new();
    for n in 0..50 {
        held.push(acquire_free(&client.lock(&format!("held:{n}")).unwrap().renewed(lease).unwrap()).await);
    }
    let mut churn = JoinSet::new();
    for n in 0..50 {
        let lock = client.lock(&format!("churn:{}", n % 10)).unwrap().renewed(lease).unwrap();
        churn.spawn(async move {
            loop {
                let guard = lock.acquire().await.unwrap();
                tokio::time::sleep(Duration::from_millis(1)).await;
                if n % 2 == 0 {
                    drop(guard);
                } else {
                    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
                }
            }
        });
    }
    check_during(lease * 5, async || {
        for guard in &held {
            assert!(guard.is_held(), "{guard:?}");
        }
        assert!(churn.try_join_next().is_none(), "a churn task ended");
    })
    .await;
    churn.shutdown().await;
    for guard in held {
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
}

//! Withdrawals, which clients send since 0.4.0 when a limited wait ends.

use leasehold::{Client, Error, Guard, Outcome};
use leasehold_tests::Limited;

use crate::compat::old::{Resource, Withdrawal};
use crate::compat::snapshot::Snapshot;
use crate::compat::{Pair, join, spawn_waiter};

/// Acquires the lock named `lock`, or the only permit of the semaphore with any other name.
pub(super) async fn acquire(client: Client, resource: Resource, waits: bool) -> Result<Guard, Error> {
    if resource.name == "lock" {
        let lock = client.lock(&resource.name)?;
        if waits { lock.acquire().await } else { lock.no_wait().acquire().await }
    } else {
        let semaphore = client.semaphore(&resource.name, 1)?;
        if waits { semaphore.acquire().await } else { semaphore.no_wait().acquire().await }
    }
}

#[tokio::test]
async fn old_withdrawal_leaves_the_queue_but_keeps_a_grant_of_the_new_client() {
    Pair::each_of(Snapshot::since("0.4.0"), async |Pair { mut old, new, .. }| {
        for resource in [Resource::lock("lock"), Resource::permits("semaphore", 1, 1)] {
            let wait = || acquire(new.clone(), resource.clone(), true);
            let holder = wait().await.unwrap();
            let first = old.enqueue(&resource).await;
            let second = spawn_waiter(&mut old, &resource, wait()).await;
            let third = old.enqueue(&resource).await;

            assert_eq!(old.withdraw(&first).await, Withdrawal::Removed);
            assert_eq!(old.withdraw(&first).await, Withdrawal::NotQueued);
            assert_eq!(holder.release().await.unwrap(), Outcome::Released);
            let holder = join(second).await.unwrap();
            assert_eq!(holder.release().await.unwrap(), Outcome::Released);

            let grant = old.message().await;
            assert_eq!(grant.owner, third.id);
            assert_eq!(old.withdraw(&third).await, Withdrawal::Granted(grant.token));
            assert!(acquire(new.clone(), resource.clone(), false).await.is_busy());
            assert_eq!(old.claim(&third).await, Some(grant.token));
        }
    })
    .await;
}

//! Groups, in which 0.7.0 sends the requests of a crowd.

use leasehold::Outcome;

use crate::compat::old::Resource;
use crate::compat::snapshot::Snapshot;
use crate::compat::withdrawal::acquire;
use crate::compat::{Pair, join, spawn_waiter};

#[tokio::test]
async fn old_groups_share_a_queue_with_the_new_client() {
    Pair::each_of(vec![Snapshot::of("0.7.0")], async |Pair { mut old, new, .. }| {
        for resource in [Resource::lock("lock"), Resource::permits("semaphore", 1, 1)] {
            let wait = || acquire(new.clone(), resource.clone(), true);
            let holder = wait().await.unwrap();
            let first = spawn_waiter(&mut old, &resource, wait()).await;
            let group = [(); 3].map(|()| old.owner(&resource));
            assert_eq!(old.join_group(&group).await, [2, 3]);
            let last = spawn_waiter(&mut old, &resource, wait()).await;
            assert_eq!(old.leave_group(&group[..2]).await, [3]);

            assert_eq!(holder.release().await.unwrap(), Outcome::Released);
            assert_eq!(join(first).await.unwrap().release().await.unwrap(), Outcome::Released);
            let grant = old.message().await;
            assert_eq!(grant.owner, group[2].id);
            assert_eq!(old.claim(&group[2]).await, Some(grant.token));
            assert!(old.release(&group[2]).await);
            assert!(join(last).await.unwrap().token().sequence() > grant.token);
        }
    })
    .await;
}

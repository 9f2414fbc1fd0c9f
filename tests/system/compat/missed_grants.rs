//! Missed grants, which are stored since 0.7.0 as a leading zero in the liveness deadline of a client.

use leasehold::Outcome;

use crate::compat::Pair;
use crate::compat::old::Resource;
use crate::compat::snapshot::Snapshot;

#[tokio::test]
async fn each_version_skips_a_client_whose_missed_grant_the_other_has_noticed() {
    for old_goes_first in [true, false] {
        Pair::each_of(Snapshot::since("0.7.0"), async |Pair { mut old, new, .. }| {
            let resource = Resource::lock("lock");
            let lock = new.lock("lock").unwrap();
            let holder = lock.acquire().await.unwrap();
            let frozen = old.enqueue(&resource).await;
            let skipped = old.enqueue(&resource).await;
            assert_eq!(holder.release().await.unwrap(), Outcome::Released);
            assert_eq!(old.message().await.owner, frozen.id);
            old.expire_grant(&resource).await;

            // The first acquisition writes the zero. The second succeeds only if its script reads it.
            for is_old in [old_goes_first, !old_goes_first] {
                if is_old {
                    let owner = old.acquire_as_other_client(&resource).await;
                    assert!(old.release(&owner).await);
                } else {
                    let guard = lock.no_wait().acquire().await.unwrap();
                    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
                }
            }

            // The waiter is still queued, and is served when it rechecks.
            assert_eq!(old.inspect(&resource).await.waiters, 1);
            assert!(old.take(&skipped, "wait").await.token() > 0);
        })
        .await;
    }
}

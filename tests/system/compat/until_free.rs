//! Waiters that only wait until a lock is free, and take no hold since 0.5.0.

use leasehold::{Client, Outcome};
use leasehold_tests::inspector::Inspector;

use crate::compat::old::{OldClient, Owner, Resource, UntilFree};
use crate::compat::snapshot::Snapshot;
use crate::compat::{Pair, join, spawn_waiter};

/// Lets the old client wait until a held lock is free. Returns the owner and its ticket.
async fn enqueue_until_free(old: &mut OldClient, lock: &Resource) -> (Owner, u64) {
    let owner = old.owner(lock);
    match old.wait_until_free(&owner, None).await {
        UntilFree::Queued(ticket) => (owner, ticket),
        other => panic!("the old client did not queue: {other:?}"),
    }
}

async fn wait_until_free(client: Client) {
    client.lock("a").unwrap().wait_until_free().await.unwrap();
}

#[tokio::test]
async fn old_and_new_waiters_pass_together_when_the_new_client_releases() {
    Pair::each_of(Snapshot::since("0.5.0"), async |Pair { mut old, new, server }| {
        let resource = Resource::lock("a");
        let holder = new.lock("a").unwrap().acquire().await.unwrap();
        let first = spawn_waiter(&mut old, &resource, wait_until_free(new.clone())).await;
        Inspector::on(&server).await.wait_until_subscribed("a").await;
        let (second, ticket) = enqueue_until_free(&mut old, &resource).await;
        let next_holder = old.enqueue(&resource).await;
        let (last, last_ticket) = enqueue_until_free(&mut old, &resource).await;

        assert_eq!(holder.release().await.unwrap(), Outcome::Released);
        join(first).await;
        let passed = old.message().await;
        assert_eq!((&*passed.kind, passed.owner, passed.token), ("f", second.id, ticket));
        assert_eq!(old.message().await.owner, next_holder.id);
        assert_eq!(old.wait_until_free(&last, Some(last_ticket)).await, UntilFree::Queued(last_ticket));
    })
    .await;
}

#[tokio::test]
async fn polling_old_waiter_finds_that_it_has_passed_although_the_lock_is_held_again() {
    Pair::each_of(Snapshot::since("0.5.0"), async |Pair { mut old, new, .. }| {
        old.disable_push();
        let lock = new.lock("a").unwrap();
        let holder = lock.acquire().await.unwrap();
        let (waiter, ticket) = enqueue_until_free(&mut old, &Resource::lock("a")).await;
        assert_eq!(holder.release().await.unwrap(), Outcome::Released);
        let _holder = lock.no_wait().acquire().await.unwrap();
        assert_eq!(old.wait_until_free(&waiter, Some(ticket)).await, UntilFree::Passed);
    })
    .await;
}

#[tokio::test]
async fn old_and_new_waiters_behind_a_skipped_waiter_pass_with_the_token_0() {
    for old_releases in [true, false] {
        Pair::each_of(Snapshot::since("0.8.0"), async |Pair { mut old, new, server }| {
            let resource = Resource::lock("a");
            let (holder, token) = old.acquire(&resource).await;
            old.enqueue_unreachable(&resource).await;
            let first = spawn_waiter(&mut old, &resource, wait_until_free(new.clone())).await;
            Inspector::on(&server).await.wait_until_subscribed("a").await;
            let (second, _) = enqueue_until_free(&mut old, &resource).await;
            // This waiter keeps the lock, so the new one cannot pass without its message.
            let next_holder = old.enqueue(&resource).await;

            if old_releases {
                assert!(old.release(&holder).await);
            } else {
                let guard = new.adopt(&old.hand_off(&holder, token).parse().unwrap()).await.unwrap();
                assert_eq!(guard.release().await.unwrap(), Outcome::Released);
            }
            join(first).await;
            let passed = old.message().await;
            assert_eq!((&*passed.kind, passed.owner, passed.token), ("g", second.id, 0));
            assert!(old.claim(&next_holder).await.is_some());
            assert_eq!(old.inspect(&resource).await.waiters, 1, "the skipped waiter stays queued");
        })
        .await;
    }
}

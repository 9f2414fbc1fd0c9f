//! Requests to stop, numbered permits and waiter descriptions, which releases before 0.3.0 do not know.

use leasehold::{Outcome, StopOutcome};

use crate::compat::old::{AcquireResult, Resource};
use crate::compat::{Pair, join, spawn_waiter};

#[tokio::test]
async fn released_client_asks_a_new_holder() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        if !old.is_since_0_3() {
            return;
        }
        let exclusive = new.lock("a").unwrap().acquire().await;
        let reader = new.rw_lock("rw").unwrap().read().await;
        for (guard, resource) in
            [(exclusive.unwrap(), Resource::lock("a")), (reader.unwrap(), Resource::reader("rw"))]
        {
            assert!(old.request_stop(&resource, &guard.owner_id(), "a%20b").await);
            guard.confirm().await.unwrap();
            assert_eq!(guard.stop_reason(), Some("a b"));
        }
    })
    .await;
}

#[tokio::test]
async fn client_with_a_version_4_uuid_cannot_be_asked() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let lock = new.lock("a").unwrap();
        let rw_lock = new.rw_lock("rw").unwrap();
        let holds = [old.acquire(&Resource::lock("a")).await, old.acquire(&Resource::reader("rw")).await];
        let outcome = lock.request_stop(&lock.inspect().await.unwrap(), "why").await;
        assert_eq!(outcome.unwrap(), StopOutcome::Unsupported);
        let outcome = rw_lock.request_stop(&rw_lock.inspect().await.unwrap().holds()[0], "why").await;
        assert_eq!(outcome.unwrap(), StopOutcome::Unsupported);
        for (owner, token) in holds {
            assert_eq!(old.renew(&owner).await, Some(token));
        }
    })
    .await;
}

#[tokio::test]
async fn released_client_inspects_and_waits_for_an_asked_holder() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let lock = new.lock("a").unwrap();
        let rw_lock = new.rw_lock("rw").unwrap();
        let exclusive = lock.acquire().await.unwrap();
        let reader = rw_lock.read().await.unwrap();
        let _ = lock.request_stop(&lock.inspect().await.unwrap(), "a b+c").await.unwrap();
        let _ = rw_lock.request_stop(&rw_lock.inspect().await.unwrap().holds()[0], "a b+c").await.unwrap();
        for (guard, resource) in [(exclusive, Resource::lock("a")), (reader, Resource::writer("rw"))] {
            assert_eq!(old.inspect(&resource).await.holders[0].owner, guard.owner_id());
            let waiter = old.enqueue(&resource).await;
            guard.confirm().await.unwrap();
            assert_eq!(guard.stop_reason(), Some("a b+c"));
            assert_eq!(guard.release().await.unwrap(), Outcome::Released);
            assert!(old.claim(&waiter).await.is_some());
        }
    })
    .await;
}

#[tokio::test]
async fn waiters_of_both_versions_are_listed() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let resource = Resource::lock("a");
        let lock = new.lock("a").unwrap().label("new one").unwrap();
        let (holder, _) = old.acquire(&resource).await;
        let waiter = spawn_waiter(&mut old, &resource, async move { lock.acquire().await.unwrap() }).await;
        let last = old.enqueue(&resource).await;
        let seen = new.inspect("a").await.unwrap();
        let [first, second] = seen.waiters() else { panic!("{seen:?}") };
        let old_label = old.is_since_0_3().then_some("old-label");
        assert_eq!((first.label(), second.label(), second.owner()), (Some("new one"), old_label, &*last.id));
        assert!(old.release(&holder).await);
        join(waiter).await.confirm().await.unwrap();
    })
    .await;
}

#[tokio::test]
async fn released_client_does_not_enter_numbered_permits() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let permit = new.numbered_permits("a", 3).unwrap().acquire().await.unwrap();
        for resource in [Resource::lock("a"), Resource::reader("a"), Resource::permits("a", 1, 3)] {
            let result = old.try_acquire(&resource).await;
            assert!(matches!(result, AcquireResult::WrongKind(_) | AcquireResult::Busy), "{result:?}");
        }
        permit.confirm().await.unwrap();
    })
    .await;
}

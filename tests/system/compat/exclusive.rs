//! The exclusive lock.

use std::time::Duration;

use leasehold::{ErrorKind, Holder, Outcome};
use leasehold_testkit::{eventually, scale_timeout};
use leasehold_tests::{Limited, acquire_free, wait_for_waiters};
use tokio::task::JoinSet;

use crate::compat::old::{AcquireResult, LEASE, Resource};
use crate::compat::{HOUR, Pair, TIMEOUT, join, raise, spawn_waiter};

#[tokio::test]
async fn old_holder_excludes_new_client() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let (job, lock) = (Resource::lock("job"), new.lock("job").unwrap());
        let (owner, token) = old.acquire(&job).await;

        let busy = lock.no_wait().acquire().await.unwrap_busy();
        let seen = lock.inspect().await.unwrap();
        for holder in [busy.holder().and_then(Holder::client).unwrap(), seen.held().unwrap().holder()] {
            assert_eq!((holder.owner(), holder.token()), (&*owner.id, token));
            assert_eq!(holder.lease(), Some(Duration::from_millis(LEASE.parse().unwrap())));
            let details = (holder.process(), holder.host(), holder.label());
            assert_eq!(details, (Some(7), Some("old-host"), Some("old-label")));
        }

        assert_eq!(old.renew(&owner).await, Some(token));
        assert!(old.release(&owner).await);
        assert!(acquire_free(&lock).await.token().sequence() > token);
    })
    .await;
}

#[tokio::test]
async fn new_holder_excludes_old_client() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let job = Resource::lock("job");
        let (stale, _) = old.acquire(&job).await;
        assert!(old.release(&stale).await);
        let lock = new.lock("job").unwrap().renewed(Duration::from_secs(90)).unwrap().label("new").unwrap();
        let guard = acquire_free(&lock).await;
        let token = guard.token().sequence();

        assert_eq!(old.try_acquire(&job).await, AcquireResult::Busy);
        let holder = old.inspect(&job).await.holders.remove(0);
        assert_eq!((holder.owner, holder.token, holder.lease_ms), (guard.owner_id(), token, 90_000));
        let process = format!("p{}@", std::process::id());
        assert!(holder.info.starts_with(&process) && holder.info.ends_with("/new"), "{}", holder.info);

        // Late requests from a former holder leave the hold alone.
        assert_eq!(old.renew(&stale).await, None);
        assert_eq!(old.claim(&stale).await, None);
        assert_eq!(old.raise(&stale, token + HOUR).await, None);
        assert!(!old.release(&stale).await);
        guard.confirm().await.unwrap();

        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        assert!(old.acquire(&job).await.1 > token);
    })
    .await;
}

#[tokio::test]
async fn waiters_of_both_versions_are_served_in_order() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let (job, lock) = (Resource::lock("job"), new.lock("job").unwrap());
        let waiter = || {
            let lock = lock.clone();
            async move { lock.acquire().await.unwrap() }
        };
        let (holder, mut token) = old.acquire(&job).await;
        let first = spawn_waiter(&mut old, &job, waiter()).await;
        let second = old.enqueue(&job).await;
        let third = spawn_waiter(&mut old, &job, waiter()).await;
        let fourth = old.enqueue(&job).await;
        assert_eq!(lock.inspect().await.unwrap().held().unwrap().waiters(), 4);

        assert!(old.release(&holder).await);
        for (new_waiter, old_waiter) in [(first, second), (third, fourth)] {
            let guard = join(new_waiter).await;
            let new_token = guard.token().sequence();
            assert!(new_token > token);
            assert_eq!(old.claim(&old_waiter).await, None);
            assert_eq!(guard.release().await.unwrap(), Outcome::Released);
            token = old.claim(&old_waiter).await.unwrap();
            assert!(token > new_token);
            assert!(old.release(&old_waiter).await);
        }
        assert!(lock.inspect().await.unwrap().is_free());
    })
    .await;
}

#[tokio::test]
async fn old_waiters_are_served_in_order_after_a_limited_wait_between_them_ends() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let (job, lock) = (Resource::lock("job"), new.lock("job").unwrap());
        let (mut holder, _) = old.acquire(&job).await;
        let first = old.enqueue(&job).await;
        // The call is not polled while the last waiter joins, so it cannot leave before that.
        let mut limited =
            Box::pin(async { lock.max_wait(scale_timeout(Duration::from_secs(3))).acquire().await });
        tokio::select! {
            result = &mut limited => panic!("the wait ended before it was seen in the queue: {result:?}"),
            () = wait_for_waiters(&lock, 2, TIMEOUT) => {}
        }
        let last = old.enqueue(&job).await;
        assert_eq!(old.inspect(&job).await.waiters, 3);
        // The call times out if the reply to its withdrawal is late. It must leave the queue in both cases.
        let error = limited.await.unwrap_err();
        assert!(matches!(error.kind(), ErrorKind::Busy | ErrorKind::TimedOut), "{error}");
        eventually("the new waiter has left", TIMEOUT, async || old.inspect(&job).await.waiters == 2).await;

        for waiter in [first, last] {
            assert!(old.release(&holder).await);
            assert!(old.claim(&waiter).await.is_some());
            holder = waiter;
        }
    })
    .await;
}

#[tokio::test]
async fn old_batch_skips_locks_that_new_client_holds_or_awaits() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let [held, awaited, free] = ["held", "awaited", "free"].map(Resource::lock);
        let guard = acquire_free(&new.lock("held").unwrap()).await;
        let owners = [&held, &awaited, &free].map(|lock| old.owner(lock));
        let (token, results) = old.gather(&owners, &[]).await;
        assert_eq!(results, "nyy");

        let lock = new.lock("awaited").unwrap();
        assert_eq!(lock.inspect().await.unwrap().held().unwrap().holder().token(), token);
        let waiter = spawn_waiter(&mut old, &awaited, async move { lock.acquire().await.unwrap() }).await;
        assert_eq!(old.gather(&[], &owners).await.1, "nny");

        assert!(old.release(&owners[1]).await);
        assert!(join(waiter).await.token().sequence() > token);
        assert!(acquire_free(&new.lock("free").unwrap()).await.token().sequence() > token);
        guard.confirm().await.unwrap();
    })
    .await;
}

/// There are enough concurrent operations for the new client to batch them.
#[tokio::test]
async fn concurrent_new_operations_respect_old_holders_and_waiters() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let names: Vec<_> = (0..64).map(|index| format!("job-{index}")).collect();
        for name in names.iter().step_by(2) {
            old.acquire(&Resource::lock(name)).await;
        }
        let mut attempts = JoinSet::new();
        for (index, name) in names.iter().enumerate() {
            let lock = new.lock(name).unwrap();
            attempts.spawn(async move { (index, lock.no_wait().acquire().await.unless_busy()) });
        }

        let mut guards = Vec::new();
        let mut waiters = Vec::new();
        for (index, guard) in attempts.join_all().await {
            assert_eq!(guard.is_some(), index % 2 == 1, "{}", names[index]);
            if let Some(guard) = guard {
                waiters.push((old.enqueue(&Resource::lock(&names[index])).await, guard.token().sequence()));
                guards.push(guard);
            }
        }

        let releases: JoinSet<_> = guards.into_iter().map(leasehold::Guard::release).collect();
        for outcome in releases.join_all().await {
            assert_eq!(outcome.unwrap(), Outcome::Released);
        }
        for (waiter, token) in waiters {
            assert!(old.claim(&waiter).await.unwrap() > token);
        }
    })
    .await;
}

#[tokio::test]
async fn overlapping_lock_sets_exclude_each_other() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let [a, b, c] = ["a", "b", "c"].map(Resource::lock);
        let set = new.all(["b", "c"]).unwrap();

        let guard = set.no_wait().acquire().await.unwrap();
        let first = old.inspect(&b).await.holders[0].token;
        let owners = [old.owner(&a), old.owner(&b)];
        assert_eq!(old.take_all(&owners).await, AcquireResult::Busy);
        assert!(new.lock("a").unwrap().inspect().await.unwrap().is_free());
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);

        let owners = [old.owner(&b), old.owner(&a)];
        let second = old.take_all(&owners).await.token();
        assert!(second > first);
        assert!(set.no_wait().acquire().await.is_busy());
        assert!(old.inspect(&c).await.holders.is_empty());
        assert!(old.release(&owners[0]).await);

        let _guard = set.no_wait().acquire().await.unwrap();
        assert!(old.inspect(&b).await.holders[0].token > second);
    })
    .await;
}

#[tokio::test]
async fn new_client_adopts_old_hand_off() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let (giver, token) = old.acquire(&Resource::lock("job")).await;
        let guard = new.adopt(&old.hand_off(&giver, token).parse().unwrap()).await.unwrap();
        assert!(guard.token().sequence() > token);
        assert_eq!(old.renew(&giver).await, None);
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        // The tombstone stops a delayed copy of the giver's request.
        assert_eq!(old.take(&giver, "try").await, AcquireResult::Void);
    })
    .await;
}

#[tokio::test]
async fn old_client_adopts_new_hand_off() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let hand_off = acquire_free(&new.lock("job").unwrap()).await.hand_off().unwrap();
        let owner = old.owner(&Resource::lock("job"));
        let token = old.adopt(&owner, &hand_off.to_string()).await.unwrap();
        assert!(token > hand_off.token().sequence());
        assert!(new.adopt(&hand_off).await.is_err(), "adopted twice");
        assert_eq!(old.renew(&owner).await, Some(token));
    })
    .await;
}

#[tokio::test]
async fn raised_counter_applies_to_both_versions() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let job = Resource::lock("job");
        let (owner, token) = old.acquire(&job).await;
        let raised = old.raise(&owner, token + HOUR).await.unwrap();
        assert!(raised > token + HOUR);
        assert!(old.release(&owner).await);

        let guard = acquire_free(&new.lock("job").unwrap()).await;
        assert!(guard.token().sequence() > raised);
        let raised = raise(&guard, raised + HOUR).await;
        assert_eq!(old.inspect(&job).await.holders[0].token, raised);
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        assert!(old.acquire(&job).await.1 > raised);
    })
    .await;
}

#[tokio::test]
async fn tokens_keep_rising_after_the_counter_expires() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let job = Resource::lock("job");
        let (owner, first) = old.acquire(&job).await;
        assert!(old.release(&owner).await);
        old.expire_counter(&job).await;

        let guard = acquire_free(&new.lock("job").unwrap()).await;
        let second = guard.token().sequence();
        assert!(second > first);
        old.expire_counter(&job).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        assert!(old.acquire(&job).await.1 > second);
    })
    .await;
}

#[tokio::test]
async fn minimum_hold_time_applies_to_both_versions() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let (owner, _) = old.acquire(&Resource::lock("a")).await;
        assert!(old.release_with_min_hold(&owner, LEASE).await);
        let attempt = new.lock("a").unwrap().no_wait().acquire().await;
        assert!(matches!(attempt.unwrap_busy().holder(), Some(Holder::Resting(_))));

        let lock = new.lock("b").unwrap().min_hold(Duration::from_secs(600)).unwrap();
        assert_eq!(acquire_free(&lock).await.release().await.unwrap(), Outcome::Released);
        assert_eq!(old.try_acquire(&Resource::lock("b")).await, AcquireResult::Busy);
        assert!(old.inspect(&Resource::lock("b")).await.resting);
    })
    .await;
}

/// The scripts before 0.5.0 grant the lock to every waiter, and the new client then passes it on.
#[tokio::test]
async fn wait_until_free_keeps_its_place_between_old_waiters() {
    Pair::per_release(async |Pair { mut old, new, .. }| {
        let job = Resource::lock("job");
        let until_free = || {
            let lock = new.lock("job").unwrap();
            async move { lock.wait_until_free().await.unwrap() }
        };
        let (holder, _) = old.acquire(&job).await;
        let first = spawn_waiter(&mut old, &job, until_free()).await;
        let second = spawn_waiter(&mut old, &job, until_free()).await;
        let waiter = old.enqueue(&job).await;
        let last = spawn_waiter(&mut old, &job, until_free()).await;

        assert!(old.release(&holder).await);
        join(first).await;
        join(second).await;
        // Since 0.5.0, the old client's own release makes the grant, and reports it in the reply instead of a message.
        if !old.is_since_0_5() {
            assert_eq!(old.message().await.owner, waiter.id);
        }
        assert!(old.claim(&waiter).await.is_some());
        assert!(!last.is_finished());

        assert!(old.release(&waiter).await);
        join(last).await;
        assert!(new.lock("job").unwrap().inspect().await.unwrap().is_free());
    })
    .await;
}

//! Acquiring, renewing, extending, inspecting and releasing.

use std::time::{Duration, UNIX_EPOCH};

use leasehold::{ErrorKind, Evicted, HoldState, Outcome, Remaining};
use leasehold_testkit::eventually;
use leasehold_tests::kinds::Handle;
use leasehold_tests::topology::is_memory;
use leasehold_tests::{Limited, client, ms};

use crate::all_kinds::support::{Fixture, for_each_kind, tokens};
use crate::support::{TIMEOUT, within};

#[tokio::test]
async fn every_kind_acquires_excludes_and_releases() {
    for_each_kind(|fixture: Fixture| async move {
        let handle = fixture.handle();
        let rival = fixture.rival();
        let mut last = Vec::new();
        for _ in 0..2 {
            assert!(handle.inspect_holds().await.is_empty() && rival.inspect_holds().await.is_empty());
            let hold = handle.acquire_free().await;
            assert_eq!((hold.is_held(), hold.state()), (true, HoldState::Safe));
            assert!(rival.no_wait().acquire().await.is_busy());
            let holds = hold.holds();
            let view = holds[0].clone();
            assert!(tokio::spawn(async move { view.is_held() }).await.unwrap(), "another task sees the hold");
            assert_eq!(handle.inspect_holds().await.len(), holds.len());
            assert!(tokens(&hold) > last, "tokens increase");
            last = tokens(&hold);
            assert!(hold.confirm().await.unwrap() > Duration::ZERO);
            assert_eq!(hold.release().await.unwrap(), Outcome::Released);
            assert!(holds.iter().all(|held| held.state() == HoldState::Released && !held.is_held()));
        }
        let conflicting = rival.acquire_free().await;
        assert!(handle.no_wait().acquire().await.is_busy());
        assert_eq!(conflicting.release().await.unwrap(), Outcome::Released);
    })
    .await;
}

#[tokio::test]
async fn every_kind_is_renewed_while_its_guard_lives() {
    for_each_kind(|fixture: Fixture| async move {
        let hold = fixture.handle().renewed(Duration::from_secs(12)).acquire_free().await;
        let acquired = tokens(&hold);
        eventually("every hold is renewed", TIMEOUT, async || {
            let seen = fixture.kind.handle(&fixture.two, "a").inspect_holds().await;
            let current: Vec<_> = seen.iter().map(|hold| hold.holder().token()).collect();
            assert_eq!(current, acquired, "the hold has expired or has a new token");
            seen.iter().all(|hold| {
                let renewed = hold.renewed_ago().unwrap() + Duration::from_secs(1);
                hold.holder().held_for().unwrap() > renewed
            })
        })
        .await;
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
    })
    .await;
}

#[tokio::test]
async fn extension_counts_from_now_and_never_shortens() {
    const LEASE: Duration = Duration::from_secs(60);
    for_each_kind(|fixture: Fixture| async move {
        for handle in [fixture.handle().fixed(LEASE), fixture.handle().renewed(LEASE)] {
            let hold = handle.acquire_free().await;
            let extended = LEASE * 3..=LEASE * 5;
            for span in [LEASE * 5, LEASE * 5, LEASE / 6] {
                let remaining = hold.extend_to(span).await.unwrap();
                assert!(extended.contains(&remaining), "{remaining:?} after an extension to {span:?}");
                fixture.assert_remaining(extended.clone()).await;
            }
            for bad in [Duration::ZERO, ms(199), Duration::from_secs(24 * 3_600 + 1), Duration::MAX] {
                assert_eq!(hold.extend_to(bad).await.unwrap_err().kind(), ErrorKind::Invalid, "{bad:?}");
            }
            fixture.assert_remaining(extended.clone()).await;
            assert!(hold.holds().iter().all(|held| extended.contains(&held.remaining())));
            assert_eq!(hold.release().await.unwrap(), Outcome::Released);
        }
    })
    .await;
}

#[tokio::test]
async fn inspect_shows_the_holder_of_every_kind() {
    for_each_kind(|mut fixture: Fixture| async move {
        let hold = fixture.handle().label("report").fixed(Duration::from_secs(60)).acquire_free().await;
        tokio::time::sleep(Duration::from_millis(20)).await; // so that the hold has a measurable age
        let seen = fixture.kind.handle(&fixture.two, "a").inspect_holds().await;
        let holds = hold.holds();
        assert_eq!(seen.len(), holds.len());
        for (seen, held) in seen.iter().zip(&holds) {
            let holder = seen.holder();
            assert_eq!(holder.owner(), held.owner_id());
            assert_eq!(holder.token(), held.token().sequence());
            assert_eq!(holder.label(), Some("report"));
            assert_eq!(holder.process(), Some(std::process::id()));
            assert!(holder.host().is_some_and(|host| !host.is_empty()));
            assert_eq!(holder.lease(), Some(Duration::from_secs(60)));
            assert!((ms(15)..TIMEOUT).contains(&holder.held_for().unwrap()), "{holder:?}");
            let Remaining::For(remaining) = seen.remaining() else { panic!("{seen:?}") };
            assert!((Duration::from_secs(30)..=Duration::from_secs(60)).contains(&remaining), "{seen:?}");
            assert!(seen.renewed_ago().unwrap() < TIMEOUT);
            let since = holder.since().unwrap().duration_since(UNIX_EPOCH).unwrap().as_secs();
            if !is_memory() {
                // `since` comes from the server's clock.
                let now = fixture.inspector.admin.call(&["TIME"]).await.texts()[0].parse::<u64>().unwrap();
                assert!((now - TIMEOUT.as_secs()..=now).contains(&since), "{since} of {now}");
            }
        }
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
    })
    .await;
}

#[tokio::test]
async fn force_release_ends_only_the_inspected_hold_and_serves_a_waiter() {
    for_each_kind(|mut fixture: Fixture| async move {
        let operator = fixture.kind.handle(&client(&fixture.server).await, "a");
        let earlier = fixture.handle().acquire_free().await;
        let outdated = operator.inspect_holds().await.remove(0);
        assert_eq!(earlier.release().await.unwrap(), Outcome::Released);
        assert_eq!(operator.force_release(&outdated).await.unwrap(), Evicted::Changed, "the name is free");
        let free =
            if let Handle::Lock(lock) = &operator { Some(lock.inspect().await.unwrap()) } else { None };

        // The lease is long enough that only the forced release can admit the waiter.
        let hold = fixture.handle().fixed(Duration::from_secs(3_600)).acquire_free().await;
        let evicted = operator.force_release(&outdated).await.unwrap();
        assert_eq!(evicted, Evicted::Changed, "a new hold of the same client is a different hold");
        if let (Handle::Lock(lock), Some(free)) = (&operator, free) {
            assert_eq!(
                lock.force_release(&free).await.unwrap(),
                Evicted::Changed,
                "the snapshot has no hold"
            );
        }
        assert!(hold.confirm().await.is_ok());

        let rival = fixture.rival();
        let waiter = tokio::spawn(async move { rival.acquire().await.unwrap() });
        fixture.until_queued().await;
        let seen = operator.inspect_holds().await;
        for one in &seen {
            assert_eq!(operator.force_release(one).await.unwrap(), Evicted::Freed);
        }
        let next = within("the waiter is notified", Duration::from_secs(25), waiter).await.unwrap();
        assert!(tokens(&next).last() > tokens(&hold).last());
        for one in &seen {
            assert_eq!(operator.force_release(one).await.unwrap(), Evicted::Changed, "the hold has ended");
        }
        assert!(matches!(hold.release().await.unwrap(), Outcome::Lost(_)));
        assert!(next.confirm().await.is_ok(), "the next hold is untouched");
        assert_eq!(next.release().await.unwrap(), Outcome::Released);
    })
    .await;
}

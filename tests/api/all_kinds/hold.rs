//! Acquiring, renewing, inspecting and releasing.

use std::time::Duration;

use leasehold::{Evicted, HoldState, Outcome};
use leasehold_testkit::eventually;
use leasehold_tests::Limited;

use crate::all_kinds::support::{Fixture, for_each_kind, tokens};
use crate::support::TIMEOUT;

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
            assert_eq!(handle.inspect_holds().await.len(), holds.len());
            assert!(tokens(&hold) > last, "tokens increase");
            last = tokens(&hold);
            assert!(hold.confirm().await.unwrap() > Duration::ZERO);
            assert_eq!(hold.release().await.unwrap(), Outcome::Released);
            assert!(holds.iter().all(|held| held.state() == HoldState::Released));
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
        eventually("every hold is renewed", TIMEOUT, async || {
            let seen = fixture.kind.handle(&fixture.two, "a").inspect_holds().await;
            assert!(!seen.is_empty(), "the hold expired");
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
async fn inspect_shows_the_holder_of_every_kind() {
    for_each_kind(|fixture: Fixture| async move {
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
            assert!(holder.since().is_some() && holder.held_for().unwrap() >= Duration::from_millis(15));
        }
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
    })
    .await;
}

#[tokio::test]
async fn force_release_ends_only_the_inspected_hold() {
    for_each_kind(|fixture: Fixture| async move {
        let operator = fixture.kind.handle(&fixture.two, "a");
        let hold = fixture.handle().acquire_free().await;
        let seen = operator.inspect_holds().await;
        for one in &seen {
            assert_eq!(operator.force_release(one).await.unwrap(), Evicted::Freed);
            assert_eq!(
                operator.force_release(one).await.unwrap(),
                Evicted::Changed,
                "the hold is already gone"
            );
        }
        let next = fixture.kind.exclusive().handle(&fixture.two, "a").acquire_free().await;
        for one in &seen {
            assert_eq!(
                operator.force_release(one).await.unwrap(),
                Evicted::Changed,
                "another owner holds the name now"
            );
        }
        assert!(matches!(hold.release().await.unwrap(), Outcome::Lost(_)));
        assert!(next.confirm().await.is_ok(), "the next hold is untouched");
        assert_eq!(next.release().await.unwrap(), Outcome::Released);
    })
    .await;
}

//! Who waits, for how long, and who enters again.

use std::time::{Duration, Instant};

use leasehold::{ErrorKind, Outcome, Remaining};
use leasehold_tests::kinds::{Hold, Kind};

use super::{Set, each, tokens};
use crate::kinds::SOON;

#[tokio::test]
async fn conf_5_6_8_a_limited_wait_ends_and_leaves_nothing() {
    each(|mut set: Set| async move {
        let theirs = set.rival().take().await;
        let began = Instant::now();
        let within = Duration::from_secs(3);
        assert!(set.handle().acquire_within(within).await.unwrap().is_none());
        assert!(began.elapsed() >= within, "{:?}", began.elapsed());
        set.inspector.queue_is(&set.kind.waits_at("a"), 0).await;
        assert!(theirs.confirm().await.is_ok());
    })
    .await;
}

#[tokio::test]
async fn case_s7_conf_10_who_waits_enters_when_it_is_released() {
    each(|mut set: Set| async move {
        // So long that nobody enters by its end, or by a look at the time.
        let theirs = set.rival().fixed(Duration::from_secs(3_600)).take().await;
        let handle = set.handle();
        let waits = tokio::spawn(async move { handle.acquire_within(SOON * 4).await.unwrap() });
        set.until_waiting().await;
        let released = Instant::now();
        assert_eq!(theirs.release().await.unwrap(), Outcome::Released);
        let hold = waits.await.unwrap().expect("it is served");
        assert!(released.elapsed() < Duration::from_secs(25), "by a look: {:?}", released.elapsed());
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
    })
    .await;
}

#[tokio::test]
async fn a_full_queue_is_told_at_once() {
    each(|mut set: Set| async move {
        let theirs = set.rival().take().await;
        let handle = set.handle().max_waiters(1);
        let first = tokio::spawn({
            let handle = handle.clone();
            async move { handle.acquire().await.unwrap() }
        });
        set.until_waiting().await;
        // Of several locks the first one has what is in front of that queue.
        if set.kind != Kind::All {
            assert_eq!(handle.acquire().await.unwrap_err().kind(), ErrorKind::QueueFull);
        }
        drop(theirs);
        drop(first.await.unwrap());
    })
    .await;
}

#[tokio::test]
async fn conf_3_8_hold_count_and_reentrancy() {
    each(|set: Set| async move {
        let hold = set.handle().take().await;
        let again = hold.reenter();
        assert_eq!(tokens(&again), tokens(&hold));
        assert_eq!(hold.release().await.unwrap(), Outcome::StillHeld, "2, so one is left");
        assert!(set.rival().try_acquire().await.unwrap().is_none());
        let third = again.reenter();
        drop(again);
        assert_eq!(third.release().await.unwrap(), Outcome::Released, "1, so none is left");
        assert!(set.rival().try_acquire().await.unwrap().is_some());
    })
    .await;
}

/// Where it can be held once, the same task is not let in twice, unless it says that it is meant.
#[tokio::test]
async fn conf_10_non_reentrant_but_in_a_scope() {
    each(|set: Set| async move {
        let hold = set.handle().take().await;
        let again = set.handle().try_acquire().await.unwrap();
        assert_eq!(again.is_some(), matches!(set.kind, Kind::Reader | Kind::Permit));
        assert!(again.is_none_or(|again| tokens(&again) != tokens(&hold)), "a hold of its own");
        hold.scope(async {
            for again in [
                set.handle().take().await,
                set.handle().acquire().await.unwrap(),
                set.handle().acquire_within(SOON).await.unwrap().unwrap(),
            ] {
                assert_eq!(tokens(&again), tokens(&hold));
                assert_eq!(again.release().await.unwrap(), Outcome::StillHeld);
            }
        })
        .await;
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
    })
    .await;
}

/// What the server gives each of the holds still.
async fn left(set: &Set) -> Vec<Duration> {
    let seen = set.kind.of(&set.two, "a").seen().await;
    let left = seen.iter().map(|hold| match hold.remaining() {
        Remaining::For(span) => span,
        other => panic!("{other:?}"),
    });
    left.collect()
}

#[tokio::test]
async fn case_e3_case_e8_case_s9_conf_3_6_a_second_entry_adds_nothing_to_the_lease() {
    each(|set: Set| async move {
        let lease = Duration::from_secs(60);
        let hold = set.handle().fixed(lease).take().await;
        let all_within = async |least: Duration, most: Duration| {
            let left = left(&set).await;
            assert!(left.iter().all(|left| (least..=most).contains(left)), "{left:?}");
        };
        for other in [Duration::from_secs(1), Duration::from_secs(600)] {
            let entered = hold.scope(async { set.handle().renewed(other).take().await }).await;
            all_within(lease / 2, lease).await;
            assert_eq!(entered.release().await.unwrap(), Outcome::StillHeld);
            all_within(lease / 2, lease).await;
        }
        // Only this moves its end: to the time that is given, never by it, and never back.
        for span in [300, 300, 10] {
            assert!(hold.extend_to(Duration::from_secs(span)).await.unwrap() > lease * 2);
            all_within(lease * 3, Duration::from_secs(300)).await;
        }
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
    })
    .await;
}

/// An owner's handle enters that hold, and nothing else of the same name.
#[tokio::test]
async fn an_owner_enters_its_own_kind_only() {
    each(|set: Set| async move {
        let hold = set.handle().take().await;
        let Hold::One(guard) = &hold else { return };
        let owner = guard.owner();
        let (lock, rw_lock) = (set.one.lock("a").unwrap(), set.one.rw_lock("a").unwrap());
        let semaphore = set.one.semaphore("a", 3).unwrap();
        let entered = [lock.acquire_as(&owner), rw_lock.acquire_as(&owner), semaphore.acquire_as(&owner)];
        let own = match set.kind {
            Kind::Lock | Kind::All => 0,
            Kind::Reader | Kind::Writer => 1,
            Kind::Permit | Kind::Permits => 2,
        };
        for (n, entered) in entered.into_iter().enumerate() {
            match entered {
                Ok(again) => assert_eq!((n, again.token()), (own, guard.token())),
                Err(error) => assert!(n != own && error.kind() == ErrorKind::Invalid, "{error}"),
            }
        }
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
    })
    .await;
}

//! What is held is held: alone, for as long as its guard lives, and for everyone to see.

use std::time::Duration;

use leasehold::{Evicted, HoldState, Outcome};
use leasehold_testkit::eventually;

use super::{Set, each, tokens};
use crate::kinds::SOON;

#[tokio::test]
async fn conf_3_8_lock_unlock_is_locked_is_held() {
    each(|set: Set| async move {
        let (handle, rival) = (set.handle(), set.rival());
        let mut last = Vec::new();
        for _ in 0..2 {
            assert!(handle.seen().await.is_empty() && rival.seen().await.is_empty());
            let hold = handle.take().await;
            assert_eq!((hold.is_held(), hold.state()), (true, HoldState::Safe));
            assert!(rival.try_acquire().await.unwrap().is_none());
            let holds = hold.holds();
            assert_eq!(handle.seen().await.len(), holds.len());
            assert!(tokens(&hold) > last, "they rise");
            last = tokens(&hold);
            assert!(hold.confirm().await.unwrap() > Duration::ZERO);
            assert_eq!(hold.release().await.unwrap(), Outcome::Released);
            assert!(holds.iter().all(|held| held.state() == HoldState::Released));
        }
        let theirs = rival.take().await;
        assert!(handle.try_acquire().await.unwrap().is_none());
        assert_eq!(theirs.release().await.unwrap(), Outcome::Released);
    })
    .await;
}

#[tokio::test]
async fn a_hold_is_renewed_while_its_guard_lives() {
    each(|set: Set| async move {
        let hold = set.handle().renewed(Duration::from_secs(12)).take().await;
        eventually("each is renewed a while after it was taken", SOON, async || {
            let seen = set.kind.of(&set.two, "a").seen().await;
            assert!(!seen.is_empty(), "it is over");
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
async fn others_see_who_holds_it_since_when_and_what_for() {
    each(|set: Set| async move {
        let hold = set.handle().label("report").fixed(Duration::from_secs(60)).take().await;
        tokio::time::sleep(Duration::from_millis(20)).await; // so that there is an age to show
        let seen = set.kind.of(&set.two, "a").seen().await;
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
async fn conf_3_force_unlock_ends_exactly_the_hold_that_was_seen() {
    each(|set: Set| async move {
        let ops = set.kind.of(&set.two, "a");
        let hold = set.handle().take().await;
        let seen = ops.seen().await;
        for one in &seen {
            assert_eq!(ops.force_release(one).await.unwrap(), Evicted::Freed);
            assert_eq!(ops.force_release(one).await.unwrap(), Evicted::Changed, "it is gone");
        }
        let next = set.kind.whole().of(&set.two, "a").take().await;
        for one in &seen {
            assert_eq!(ops.force_release(one).await.unwrap(), Evicted::Changed, "another's now");
        }
        assert!(matches!(hold.release().await.unwrap(), Outcome::Lost(_)));
        assert!(next.confirm().await.is_ok(), "nobody has touched it");
        assert_eq!(next.release().await.unwrap(), Outcome::Released);
    })
    .await;
}

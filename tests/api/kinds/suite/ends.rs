//! A hold that nobody released is lost: with its reason, once, and whoever works under it is told.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use leasehold::{ErrorKind, Evicted, Held, HoldState, LostReason, Outcome};
use leasehold_testkit::{Server, eventually, patience};
use leasehold_tests::kinds::{Hold, KINDS};

use super::{Set, each};
use crate::kinds::SOON;

/// Sees to it that the loss is told: in every way, once, and for ever.
async fn is_lost(hold: Hold, reason: LostReason) {
    let mut states: Vec<_> = hold.holds().iter().map(Held::states).collect();
    let told = tokio::time::timeout(patience(SOON), hold.lost()).await.expect("the loss is told");
    assert_eq!(told, reason);
    assert!(!hold.is_held());
    assert_eq!(hold.state(), HoldState::Lost(reason));
    assert_eq!(hold.confirm().await.unwrap_err().kind(), ErrorKind::Lost);
    let mut lost = 0;
    for (held, states) in hold.holds().iter().zip(&mut states) {
        if held.state().is_lost() {
            lost += 1;
            // It may have been told before this looked.
            states.changed().await;
            assert_eq!(states.get(), HoldState::Lost(reason));
            assert!(held.cancellation_token().is_cancelled());
            assert_eq!(held.lost().await, reason, "whoever asks later hears the same");
        }
    }
    assert!(lost > 0);
    let views = hold.holds();
    assert_eq!(hold.release().await.unwrap(), Outcome::Lost(reason));
    for (held, states) in views.iter().zip(&states) {
        assert!(!held.state().is_lost() || !states.has_changed(), "told twice");
    }
}

#[tokio::test]
async fn a_record_that_is_deleted_is_gone() {
    each(|mut set: Set| async move {
        // Told by the next renewal.
        let hold = set.handle().renewed(Duration::from_secs(12)).take().await;
        set.rob().await;
        is_lost(hold, LostReason::Gone).await;
        set.until_free().await;
    })
    .await;
}

#[tokio::test]
async fn a_hold_that_is_ended_by_force_is_taken() {
    each(|set: Set| async move {
        // Whoever has waited a moment ago is told by a push.
        let other = set.two.lock("other").unwrap().acquire().await.unwrap();
        let waited = set.one.lock("other").unwrap().acquire_within(Duration::from_secs(3)).await;
        assert!(waited.unwrap().is_busy());
        let hold = set.handle().renewed(Duration::from_secs(3_600)).take().await;
        let ops = set.kind.of(&set.two, "a");
        let seen = ops.seen().await.pop().unwrap();
        assert_eq!(ops.force_release(&seen).await.unwrap(), Evicted::Freed);
        is_lost(hold, LostReason::Taken).await;
        drop(other);
    })
    .await;
}

#[tokio::test]
async fn conf_3_6_expire_a_lease_that_ends_lets_others_in() {
    each(|set: Set| async move {
        let hold = set.handle().fixed(Duration::from_secs(3)).take().await;
        let rival = set.rival();
        let next = tokio::spawn(async move { rival.acquire().await.unwrap() });
        is_lost(hold, LostReason::Expired).await;
        let next = tokio::time::timeout(SOON, next).await.expect("it is let in").unwrap();
        assert!(next.confirm().await.is_ok(), "the late release has not touched it");
    })
    .await;
}

#[tokio::test]
async fn a_longest_hold_ends_it() {
    each(|set: Set| async move {
        let hold = set.handle().max_hold(Duration::from_millis(400)).take().await;
        is_lost(hold, LostReason::MaxHold).await;
        set.until_free().await;
    })
    .await;
}

#[tokio::test]
async fn a_client_that_is_closed_loses_its_holds_and_its_waits() {
    each(|mut set: Set| async move {
        let hold = set.handle().take().await;
        let theirs = set.kind.rival(&set.two, "b").take().await;
        let waits = set.kind.of(&set.one, "b");
        let waits = tokio::spawn(async move { waits.acquire().await.map(drop) });
        set.inspector.queue_is(&set.kind.waits_at("b"), 1).await;
        set.one.close_within(SOON).await;
        assert_eq!(waits.await.unwrap().unwrap_err().kind(), ErrorKind::Closed);
        assert_eq!(hold.lost().await, LostReason::Closed);
        // Released, not left to the lease of 30 s.
        assert!(set.rival().try_acquire().await.unwrap().is_some());
        assert_eq!(set.handle().acquire().await.unwrap_err().kind(), ErrorKind::Closed);
        drop(theirs);
    })
    .await;
}

#[tokio::test]
async fn a_server_that_is_gone_is_unreachable() {
    let server = Server::own().await;
    let client = leasehold_tests::client(&server).await;
    let mut holds = Vec::new();
    for (n, kind) in KINDS.into_iter().enumerate() {
        let lease = Duration::from_secs(4);
        holds.push(kind.of(&client, &format!("a{n}")).renewed(lease).take().await);
    }
    server.kill().await;
    for hold in holds {
        let told = tokio::time::timeout(patience(SOON), hold.lost()).await.expect("the loss is told");
        assert_eq!(told, LostReason::Unreachable, "{hold:?}");
    }
}

/// The server comes back empty under every kind of hold.
#[tokio::test]
async fn conf_10_after_a_restart_the_next_hold_of_the_name_is_renewed() {
    let server = Server::own().await;
    let client = leasehold_tests::client(&server).await;
    let handles = KINDS.map(|kind| kind.of(&client, &format!("{kind:?}")).renewed(Duration::from_secs(12)));
    let mut holds = Vec::new();
    for handle in &handles {
        holds.push(handle.take().await);
    }
    server.restart().await;
    eventually("it answers", SOON, async || client.lock("x").unwrap().inspect().await.is_ok()).await;
    for hold in holds {
        assert_eq!(hold.release().await.unwrap(), Outcome::Lost(LostReason::Gone));
    }
    let mut holds = Vec::new();
    for handle in &handles {
        holds.push(handle.take().await);
    }
    for handle in &handles {
        eventually("it is renewed", SOON, async || {
            let seen = handle.seen().await;
            let late = |hold: &leasehold::SeenHold| {
                hold.holder().held_for().unwrap() > hold.renewed_ago().unwrap() + Duration::from_secs(1)
            };
            !seen.is_empty() && seen.iter().all(late)
        })
        .await;
    }
    for hold in holds {
        assert_eq!(hold.release().await.unwrap(), Outcome::Released);
    }
}

/// Says that it was dropped.
struct Work(Arc<AtomicBool>);

impl Drop for Work {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Release);
    }
}

#[tokio::test]
async fn run_drops_the_work_when_the_hold_is_lost() {
    each(|mut set: Set| async move {
        let handle = set.handle().renewed(Duration::from_secs(12));
        let done = handle.run(async { 7 }).await.unwrap();
        assert_eq!((done.output, done.release.unwrap()), (7, Outcome::Released));
        let dropped = Arc::new(AtomicBool::new(false));
        let work = Work(dropped.clone());
        let running = tokio::spawn(async move {
            handle
                .run(async move {
                    let _work = work;
                    std::future::pending::<()>().await;
                })
                .await
        });
        eventually("it runs", SOON, async || !set.kind.of(&set.two, "a").seen().await.is_empty()).await;
        set.rob().await;
        let error = tokio::time::timeout(SOON, running).await.expect("it ends").unwrap().unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Lost);
        assert!(error.to_string().contains(&set.inspector.key("a")), "{error}");
        assert!(dropped.load(Ordering::Acquire));
        set.until_free().await;
    })
    .await;
}

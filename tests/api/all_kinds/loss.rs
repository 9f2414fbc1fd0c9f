//! A hold that ends without a release is reported lost, once and with its reason.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use leasehold::{ErrorKind, Evicted, Held, HoldState, LostReason, Outcome};
use leasehold_testkit::{eventually, scale_timeout};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::kinds::Hold;
use leasehold_tests::topology::is_cluster;

use crate::all_kinds::support::{Fixture, for_each_kind};
use crate::support::{DropFlag, TIMEOUT};

/// Asserts that every accessor reports the loss, and that the state changes only once.
async fn assert_lost(hold: Hold, reason: LostReason) {
    let mut states: Vec<_> = hold.holds().iter().map(Held::states).collect();
    let reported =
        tokio::time::timeout(scale_timeout(TIMEOUT), hold.lost()).await.expect("the loss is reported");
    assert_eq!(reported, reason);
    assert!(!hold.is_held());
    assert_eq!(hold.state(), HoldState::Lost(reason));
    assert_eq!(hold.confirm().await.unwrap_err().kind(), ErrorKind::Lost);
    let mut lost = 0;
    for (held, states) in hold.holds().iter().zip(&mut states) {
        if held.state().is_lost() {
            lost += 1;
            // The loss may have been reported before this point.
            states.changed().await;
            assert_eq!(states.get(), HoldState::Lost(reason));
            assert!(held.cancellation_token().is_cancelled());
            assert_eq!(held.lost().await, reason, "a later call returns the same reason");
        }
    }
    assert!(lost > 0);
    let views = hold.holds();
    assert_eq!(hold.release().await.unwrap(), Outcome::Lost(reason));
    for (held, states) in views.iter().zip(&states) {
        assert!(!held.state().is_lost() || !states.has_changed(), "the loss was reported twice");
    }
}

#[tokio::test]
async fn deleted_hold_is_lost_as_gone() {
    for_each_kind(|mut fixture: Fixture| async move {
        // The next renewal detects the loss.
        let hold = fixture.handle().renewed(Duration::from_secs(12)).acquire_free().await;
        fixture.delete_record().await;
        assert_lost(hold, LostReason::Gone).await;
        fixture.until_free().await;
    })
    .await;
}

#[tokio::test]
async fn force_released_hold_is_lost_as_taken() {
    for_each_kind(|fixture: Fixture| async move {
        // A wait opens the client's push connection, on which the eviction is reported.
        // In a cluster, it is reported on the shard channel of the lock's hash tag.
        let name =
            if is_cluster() { format!("{{t:{}}}", fixture.kind.queue_name("a")) } else { "other".to_owned() };
        let ours = fixture.one.lock(&name).unwrap();
        let theirs = fixture.two.lock(&name).unwrap();
        let other = theirs.acquire().await.unwrap();
        let mut inspector = Inspector::on(&fixture.server).await;
        let waiter = tokio::spawn(async move { ours.acquire().await.map(drop) });
        inspector.wait_for_queue_len(&name, 1).await;
        inspector.wait_until_subscribed(&name).await;
        waiter.abort();
        let hold = fixture.handle().renewed(Duration::from_secs(3_600)).acquire_free().await;
        let operator = fixture.kind.handle(&fixture.two, "a");
        let seen = operator.inspect_holds().await.pop().unwrap();
        assert_eq!(operator.force_release(&seen).await.unwrap(), Evicted::Freed);
        assert_lost(hold, LostReason::Taken).await;
        drop(other);
    })
    .await;
}

#[tokio::test]
async fn expired_hold_is_lost_and_admits_a_waiter() {
    for_each_kind(|fixture: Fixture| async move {
        let hold = fixture.handle().fixed(Duration::from_secs(3)).acquire_free().await;
        let rival = fixture.rival();
        let next = tokio::spawn(async move { rival.acquire().await.unwrap() });
        assert_lost(hold, LostReason::Expired).await;
        let next = tokio::time::timeout(TIMEOUT, next).await.expect("the waiter acquires").unwrap();
        assert!(next.confirm().await.is_ok(), "the late release left the next hold alone");
    })
    .await;
}

#[tokio::test]
async fn max_hold_and_a_stall_end_every_kind() {
    for_each_kind(|fixture: Fixture| async move {
        let hold = fixture.handle().max_hold(Duration::from_millis(400)).acquire_free().await;
        assert_lost(hold, LostReason::MaxHold).await;
        fixture.until_free().await;
        let hold = fixture.handle().stall_after(Duration::from_millis(400)).acquire_free().await;
        assert_lost(hold, LostReason::Stalled).await;
        fixture.until_free().await;
        let handle = fixture.handle().stall_after(Duration::from_millis(400));
        let run = handle.run(std::future::pending::<()>());
        let error = tokio::time::timeout(TIMEOUT, run).await.expect("run drops the work").unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Lost);
        assert!(error.to_string().contains("stopped reporting progress"), "{error}");
    })
    .await;
}

#[tokio::test]
async fn close_ends_holds_and_waits_of_every_kind() {
    for_each_kind(|mut fixture: Fixture| async move {
        let hold = fixture.handle().acquire_free().await;
        let conflicting = fixture.kind.rival(&fixture.two, "b").acquire_free().await;
        let waiter = fixture.kind.handle(&fixture.one, "b");
        let waiter = tokio::spawn(async move { waiter.acquire().await.map(drop) });
        fixture.inspector.wait_for_queue_len(&fixture.kind.queue_name("b"), 1).await;
        let rival = fixture.rival().no_wait();
        let holder = async move {
            assert_eq!(hold.lost().await, LostReason::Closed);
            assert!(rival.acquire().await.is_err_and(|error| error.kind() == ErrorKind::Busy));
        };
        tokio::join!(fixture.one.close_within(TIMEOUT), holder);
        assert_eq!(waiter.await.unwrap().unwrap_err().kind(), ErrorKind::Closed);
        // The hold was released and not left to expire after 30 s.
        assert!(fixture.rival().no_wait().acquire().await.is_ok());
        assert_eq!(fixture.handle().acquire().await.unwrap_err().kind(), ErrorKind::Closed);
        drop(conflicting);
    })
    .await;
}

#[tokio::test]
async fn run_drops_the_work_of_every_kind_on_loss() {
    for_each_kind(|mut fixture: Fixture| async move {
        let handle = fixture.handle().renewed(Duration::from_secs(12));
        let done = handle.run(async { 7 }).await.unwrap();
        assert_eq!((done.output, done.release.unwrap()), (7, Outcome::Released));
        let dropped = Arc::new(AtomicBool::new(false));
        let work = DropFlag(dropped.clone());
        let running = tokio::spawn(async move {
            handle
                .run(async move {
                    let _work = work;
                    std::future::pending::<()>().await;
                })
                .await
        });
        eventually("the work starts", TIMEOUT, async || {
            !fixture.kind.handle(&fixture.two, "a").inspect_holds().await.is_empty()
        })
        .await;
        fixture.delete_record().await;
        let error = tokio::time::timeout(TIMEOUT, running).await.expect("run returns").unwrap().unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Lost);
        assert!(error.to_string().contains(&fixture.inspector.key("a")), "{error}");
        assert!(dropped.load(Ordering::Acquire));
        fixture.until_free().await;
    })
    .await;
}

//! Acquires and releases that are dropped after each number of polls leave nothing behind.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use leasehold_testkit::Server;
use leasehold_tests::Limited;
use leasehold_tests::cancel::{CancelPoint, Sweep, poll_up_to};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::kinds::KINDS;

use crate::all_kinds::support::Fixture;
use crate::support::TIMEOUT;

/// Runs the test for one kind at a time, each on its own server, so that any leftover key belongs to it.
async fn for_each_kind_in_isolation(test: impl AsyncFn(&mut Fixture)) {
    for kind in KINDS {
        println!("{kind:?}");
        let mut fixture = Fixture::on(Server::dedicated().await, kind).await;
        // Load the scripts and open the push connection, since both need extra polls.
        fixture.until_free().await;
        let conflicting = fixture.rival().acquire_free().await;
        let handle = fixture.handle();
        let warm = tokio::spawn(async move { drop(handle.acquire().await.unwrap()) });
        fixture.until_queued().await;
        drop(conflicting);
        warm.await.unwrap();
        fixture.inspector.wait_until_clean(TIMEOUT).await;
        test(&mut fixture).await;
    }
}

#[tokio::test]
async fn every_kind_cancels_at_any_poll_when_free() {
    for_each_kind_in_isolation(async |fixture: &mut Fixture| {
        for when in [CancelPoint::AfterPoll, CancelPoint::WhenWoken] {
            let mut sweep = Sweep::with_at_least(2);
            loop {
                let handle = fixture.handle();
                let done = poll_up_to(sweep.polls(), when, async {
                    drop(handle.no_wait().acquire().await.unless_busy());
                    handle.acquire().await.unwrap().release().await.unwrap()
                });
                let done = done.await.is_some();
                fixture.inspector.wait_until_clean(TIMEOUT).await;
                if sweep.ends_after(done) {
                    break;
                }
            }
        }
    })
    .await;
}

#[tokio::test]
async fn every_kind_cancels_at_any_poll_when_contended() {
    for_each_kind_in_isolation(async |fixture: &mut Fixture| {
        for when in [CancelPoint::AfterPoll, CancelPoint::WhenWoken] {
            let mut sweep = Sweep::with_at_least(2);
            loop {
                let done = poll_contended(fixture, when, sweep.polls()).await;
                fixture.inspector.wait_until_clean(TIMEOUT).await;
                if sweep.ends_after(done) {
                    break;
                }
            }
        }
    })
    .await;
}

/// Polls an acquire up to `polls` times and returns whether it completed. A conflicting hold is released once
/// the acquire is queued or has ended.
async fn poll_contended(fixture: &Fixture, when: CancelPoint, polls: usize) -> bool {
    let conflicting = fixture.rival().acquire_free().await;
    let ended = Arc::new(AtomicBool::new(false));
    let release = tokio::spawn({
        let mut inspector = Inspector::on(&fixture.server).await;
        let name = fixture.kind.queue_name("a");
        let ended = ended.clone();
        async move {
            while inspector.queued(&name).await == 0 && !ended.load(Ordering::Acquire) {
                tokio::task::yield_now().await;
            }
            conflicting.release().await.unwrap()
        }
    });
    let handle = fixture.handle();
    let done = poll_up_to(polls, when, async { drop(handle.acquire().await.unwrap()) }).await;
    ended.store(true, Ordering::Release);
    let _ = release.await.unwrap();
    done.is_some()
}

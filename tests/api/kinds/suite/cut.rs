//! Acquisitions and releases that are dropped, after their first poll, their second, and so on: nothing is left.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use leasehold_testkit::Server;
use leasehold_tests::cancel::{Cut, poll_up_to};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::kinds::KINDS;

use super::Set;
use crate::kinds::SOON;

/// No future here needs more polls than this.
const POLLS: usize = 60;

/// On a server of their own, one after the other: whatever is left there is left by them.
async fn each_alone(test: impl AsyncFn(&mut Set)) {
    for kind in KINDS {
        println!("{kind:?}");
        let mut set = Set::on(Server::own().await, kind).await;
        // Scripts that the server does not know yet have polls of their own, and so has the first wait.
        set.until_free().await;
        let theirs = set.rival().take().await;
        let handle = set.handle();
        let warm = tokio::spawn(async move { drop(handle.acquire().await.unwrap()) });
        set.until_waiting().await;
        drop(theirs);
        warm.await.unwrap();
        set.inspector.nothing_left(SOON).await;
        test(&mut set).await;
    }
}

#[tokio::test]
async fn dropped_at_any_poll_of_a_free_one() {
    each_alone(async |set: &mut Set| {
        for cut in [Cut::AtOnce, Cut::WhenWoken] {
            for polls in 1..=POLLS {
                assert!(polls < POLLS, "it is never done");
                let handle = set.handle();
                let done = poll_up_to(polls, cut, async {
                    drop(handle.try_acquire().await.unwrap());
                    handle.acquire().await.unwrap().release().await.unwrap()
                });
                let done = done.await.is_some();
                set.inspector.nothing_left(SOON).await;
                if done {
                    assert!(polls > 2, "it was never dropped");
                    break;
                }
            }
        }
    })
    .await;
}

#[tokio::test]
async fn dropped_at_any_poll_of_a_wait() {
    each_alone(async |set: &mut Set| {
        for cut in [Cut::AtOnce, Cut::WhenWoken] {
            for polls in 1..=POLLS {
                assert!(polls < POLLS, "it is never done");
                let done = waits(set, cut, polls).await;
                set.inspector.nothing_left(SOON).await;
                if done {
                    assert!(polls > 2, "it was never dropped");
                    break;
                }
            }
        }
    })
    .await;
}

/// Somebody has it until the wait stands in the queue, or is over.
async fn waits(set: &Set, cut: Cut, polls: usize) -> bool {
    let theirs = set.rival().take().await;
    let over = Arc::new(AtomicBool::new(false));
    let release = tokio::spawn({
        let (mut inspector, name, over) =
            (Inspector::on(&set.server).await, set.kind.waits_at("a"), over.clone());
        async move {
            while inspector.queued(&name).await == 0 && !over.load(Ordering::Acquire) {
                tokio::task::yield_now().await;
            }
            theirs.release().await.unwrap()
        }
    });
    let handle = set.handle();
    let done = poll_up_to(polls, cut, async { drop(handle.acquire().await.unwrap()) }).await;
    over.store(true, Ordering::Release);
    let _ = release.await.unwrap();
    done.is_some()
}

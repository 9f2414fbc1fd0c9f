//! Each future is dropped after its first poll, then after its second, and so on until it completes.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use leasehold::{Client, Lock, Outcome};
use leasehold_testkit::Server;
use leasehold_tests::cancel::{CancelPoint, Sweep, poll_up_to};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{Limited, acquire_free, client, client_without_push};

use crate::cancel::support::{TIMEOUT, until_tasks_at_most};
use crate::support::task_count;

#[derive(Clone, Copy, Debug)]
enum Call {
    TryAcquire,
    Acquire,
    AcquireWithin,
    WaitUntilFree,
}

const CALLS: [Call; 4] = [Call::TryAcquire, Call::Acquire, Call::AcquireWithin, Call::WaitUntilFree];

/// Makes the call and releases the guard that it returns, if any.
async fn make_call(call: Call, lock: &Lock) {
    let guard = match call {
        Call::TryAcquire => lock.no_wait().acquire().await.unless_busy(),
        Call::Acquire => Some(lock.acquire().await.unwrap()),
        Call::AcquireWithin => lock.max_wait(TIMEOUT * 6).acquire().await.unless_busy(),
        Call::WaitUntilFree => {
            lock.wait_until_free().await.unwrap();
            None
        }
    };
    // Release by drop, so that only the polls of the call itself are counted.
    drop(guard);
}

#[tokio::test]
async fn cancel_at_any_poll_on_a_free_lock() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    // The first call gets a NOSCRIPT reply and needs extra polls, so make it now.
    drop(acquire_free(&client.lock("warm").unwrap()).await);
    inspector.wait_until_clean(TIMEOUT).await;
    let tasks = task_count();
    for call in CALLS {
        for when in [CancelPoint::AfterPoll, CancelPoint::WhenWoken] {
            println!("{call:?} {when:?}");
            let mut sweep = Sweep::with_at_least(1);
            loop {
                let done = poll_up_to(sweep.polls(), when, make_call(call, &client.lock("a").unwrap())).await;
                inspector.wait_until_clean(TIMEOUT).await;
                until_tasks_at_most(tasks).await;
                if sweep.ends_after(done.is_some()) {
                    break;
                }
            }
        }
    }
    assert_usable(&client, &mut inspector).await;
}

#[tokio::test]
async fn cancel_at_any_poll_on_a_contended_lock() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let holder = client(&server).await;
    let waiting = client(&server).await;
    for call in CALLS {
        for when in [CancelPoint::AfterPoll, CancelPoint::WhenWoken] {
            println!("{call:?} {when:?}");
            let mut sweep = Sweep::with_at_least(1);
            loop {
                let done = contended(&server, &holder, &waiting, call, when, sweep.polls()).await;
                if sweep.ends_after(done.is_some()) {
                    break;
                }
            }
        }
    }
    assert_usable(&waiting, &mut inspector).await;
}

/// A client's first wait also opens its push connection.
#[tokio::test]
async fn cancel_at_any_poll_of_the_first_wait() {
    let server = Server::dedicated().await;
    let holder = client(&server).await;
    for when in [CancelPoint::AfterPoll, CancelPoint::WhenWoken] {
        let mut sweep = Sweep::with_at_least(2);
        loop {
            let waiting = client(&server).await;
            let done = contended(&server, &holder, &waiting, Call::Acquire, when, sweep.polls()).await;
            assert_usable(&waiting, &mut Inspector::on(&server).await).await;
            waiting.close_within(TIMEOUT).await;
            if sweep.ends_after(done.is_some()) {
                break;
            }
        }
    }
}

/// Polls a call up to `polls` times on a lock that `holder` keeps until the call is queued or has ended.
/// Returns `None` if the call was cancelled.
async fn contended(
    server: &Server,
    holder: &Client,
    waiting: &Client,
    call: Call,
    when: CancelPoint,
    polls: usize,
) -> Option<()> {
    let mut inspector = Inspector::on(server).await;
    let tasks = task_count();
    let guard = acquire_free(&holder.lock("a").unwrap()).await;
    let ended = Arc::new(AtomicBool::new(false));
    let release = tokio::spawn({
        let mut inspector = Inspector::on(server).await;
        let ended = ended.clone();
        async move {
            while inspector.queued("a").await == 0 && !ended.load(Ordering::Acquire) {
                tokio::task::yield_now().await;
            }
            guard.release().await.unwrap()
        }
    });
    let done = poll_up_to(polls, when, make_call(call, &waiting.lock("a").unwrap())).await;
    ended.store(true, Ordering::Release);
    let _ = release.await.unwrap();
    inspector.wait_until_clean(TIMEOUT).await;
    // A client's first wait opens its push connection, which keeps a few tasks.
    until_tasks_at_most(tasks + 8).await;
    done
}

/// Asserts that the client can still wait for a contended lock and acquire it.
async fn assert_usable(client: &Client, inspector: &mut Inspector) {
    let lock = client.lock("probe").unwrap();
    let guard = acquire_free(&lock).await;
    let waiter = tokio::spawn(async move { drop(lock.acquire().await.unwrap()) });
    inspector.wait_for_queue_len("probe", 1).await;
    drop(guard);
    tokio::time::timeout(TIMEOUT, waiter).await.expect("the lock is handed over").unwrap();
    inspector.wait_until_clean(TIMEOUT).await;
}

/// A cancelled release finishes in the background.
#[tokio::test]
async fn cancel_at_any_poll_of_a_release() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client(&server).await;
    drop(acquire_free(&client.lock("warm").unwrap()).await);
    inspector.wait_until_clean(TIMEOUT).await;
    let tasks = task_count();
    for when in [CancelPoint::AfterPoll, CancelPoint::WhenWoken] {
        let mut sweep = Sweep::with_at_least(1);
        loop {
            let guard = acquire_free(&client.lock("a").unwrap()).await;
            let held = guard.held();
            let done = poll_up_to(sweep.polls(), when, guard.release()).await;
            assert!(!held.is_held(), "the hold ends at the first poll of the release");
            inspector.wait_until_clean(TIMEOUT).await;
            until_tasks_at_most(tasks).await;
            let done = done.map(|outcome| assert_eq!(outcome.unwrap(), Outcome::Released));
            if sweep.ends_after(done.is_some()) {
                break;
            }
        }
    }
    // A release that is never polled.
    let guard = acquire_free(&client.lock("a").unwrap()).await;
    drop(guard.release());
    inspector.wait_until_clean(TIMEOUT).await;
}

/// A cancelled adoption frees the lock, because the previous holder has already given it up.
#[tokio::test]
async fn cancel_at_any_poll_of_an_adoption() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let sender = client(&server).await;
    let client = client(&server).await;
    let hand_off = async || acquire_free(&sender.lock("a").unwrap()).await.hand_off().unwrap();
    // The first adoption gets a NOSCRIPT reply and needs extra polls, so make it now.
    drop(client.adopt(&hand_off().await).await.unwrap());
    inspector.wait_until_clean(TIMEOUT).await;
    for when in [CancelPoint::AfterPoll, CancelPoint::WhenWoken] {
        let mut sweep = Sweep::with_at_least(1);
        loop {
            let given = hand_off().await;
            let done =
                poll_up_to(sweep.polls(), when, async { drop(client.adopt(&given).await.unwrap()) }).await;
            inspector.wait_until_clean(TIMEOUT).await;
            if sweep.ends_after(done.is_some()) {
                break;
            }
        }
    }
}

/// A cancelled `confirm` does not affect the hold.
#[tokio::test]
async fn cancel_at_any_poll_of_a_confirm() {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let client = client_without_push(&server).await;
    let lock = client.lock("a").unwrap();
    drop(acquire_free(&lock).await);
    inspector.wait_until_clean(TIMEOUT).await;
    let tasks = task_count();
    for when in [CancelPoint::AfterPoll, CancelPoint::WhenWoken] {
        let guard = acquire_free(&lock).await;
        let mut sweep = Sweep::with_at_least(1);
        loop {
            let done = poll_up_to(sweep.polls(), when, guard.confirm()).await;
            assert!(guard.is_held(), "{when:?} {sweep:?}");
            until_tasks_at_most(tasks).await;
            let done = done.map(|remaining| assert!(remaining.unwrap() > Duration::ZERO));
            if sweep.ends_after(done.is_some()) {
                break;
            }
        }
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        inspector.wait_until_clean(TIMEOUT).await;
    }
}

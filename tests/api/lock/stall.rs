//! `stall_after` and `progress`.

use std::time::Duration;

use leasehold::{ErrorKind, HoldState, LostReason};
use leasehold_testkit::Server;
use leasehold_tests::{acquire_free, client, ms};

use crate::support::{TIMEOUT, loss_reason, until_queued, within};

#[tokio::test]
async fn progress_keeps_a_hold_and_its_absence_admits_the_next() {
    let server = Server::start().await;
    let (one, two) = (client(&server).await, client(&server).await);
    let lock = one.lock("a").unwrap().renewed(ms(600_000)).unwrap().stall_after(ms(1_000)).unwrap();
    let guard = acquire_free(&lock).await;
    let rival = two.lock("a").unwrap();
    let waiter = tokio::spawn(async move { rival.acquire().await.unwrap() });
    for _ in 0..30 {
        guard.progress();
        tokio::time::sleep(ms(50)).await;
    }
    assert!(guard.is_held(), "{:?}", guard.state());
    assert!(guard.remaining() <= ms(1_000));
    until_queued(&lock, 1).await;

    // Nothing reads the guard's state here, so the client's own timer must end the hold.
    let next = within("the waiter gets the lock", TIMEOUT, waiter).await.unwrap();
    assert!(next.token().sequence() > guard.token().sequence());
    assert_eq!(guard.state(), HoldState::Lost(LostReason::Stalled));
}

#[tokio::test]
async fn run_drops_work_that_hangs() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("a").unwrap().stall_after(ms(200)).unwrap();
    let run = lock.run(|_| std::future::pending::<()>());
    let error = within("the work is dropped", TIMEOUT, run).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Lost);
    assert!(error.to_string().contains("stopped reporting progress"), "{error}");
}

#[tokio::test]
async fn progress_does_not_postpone_max_hold() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("a").unwrap().max_hold(ms(300)).unwrap();
    let guard = acquire_free(&lock.stall_after(Duration::MAX).unwrap()).await;
    guard.progress();
    assert_eq!(loss_reason(&guard).await, LostReason::MaxHold);
}

#[tokio::test]
async fn stall_after_rejects_a_limit_below_the_minimum() {
    let server = Server::start().await;
    let error = client(&server).await.lock("a").unwrap().stall_after(Duration::ZERO).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Invalid);
    assert!(error.to_string().contains("stall_after must be at least 200ms"), "{error}");
}

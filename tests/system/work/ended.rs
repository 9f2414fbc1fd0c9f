//! `Held::ended`.

use futures_util::FutureExt as _;
use leasehold::holds::HoldEnd;
use leasehold::memory::Store;
use leasehold::{LostReason, blocking};
use tokio::runtime::Handle;

use super::{SECOND, settle};

#[tokio::test(start_paused = true)]
async fn says_how_the_hold_has_ended() {
    let client = Store::new().client();
    let guard = client.lock("released").unwrap().acquire().await.unwrap();
    let held = guard.held();
    drop(guard.reenter());
    assert_eq!(held.ended().now_or_never(), None);
    drop(guard);
    assert_eq!(held.ended().await, HoldEnd::Released);
    assert_eq!(held.lost().now_or_never(), None);
    assert_eq!(blocking::Held::from(held).ended(), HoldEnd::Released);

    let guard = client.lock("handed off").unwrap().acquire().await.unwrap();
    drop(guard.hand_off().unwrap());
    assert_eq!(guard.ended().await, HoldEnd::HandedOff);

    let guard = client.lock("lost").unwrap().max_hold(SECOND).unwrap().acquire().await.unwrap();
    assert_eq!(guard.ended().await, HoldEnd::Lost(LostReason::MaxHold));
}

#[tokio::test(start_paused = true)]
async fn multi_lock_reports_a_loss_although_its_other_locks_were_released() {
    let store = Store::new();
    let guard = store.client().all(["a", "b"]).unwrap().acquire().await.unwrap();
    let held = guard.held();
    assert!(store.expire("b"));
    guard.lost().await;
    drop(guard);
    assert_eq!(held.ended().await, HoldEnd::Lost(LostReason::Expired));
}

#[tokio::test(start_paused = true)]
async fn tasks_that_watch_released_holds_end() {
    let lock = Store::new().client().lock("a").unwrap();
    let tasks = || Handle::current().metrics().num_alive_tasks();
    let before = tasks();
    for _ in 0..100 {
        let guard = lock.acquire().await.unwrap();
        let held = guard.held();
        tokio::spawn(async move { held.ended().await });
        settle().await;
    }
    settle().await;
    assert_eq!(tasks(), before);
}

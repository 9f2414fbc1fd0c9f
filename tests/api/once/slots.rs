//! Which callers run the work, and what closes a slot. These tests use only the public API.

use std::future::pending;
use std::time::Duration;

use leasehold::__command::Start;
use leasehold::{ErrorKind, Evicted, Lock, LostReason, Once, Outcome, Seen, Slot};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::memory::keep_real_time;
use leasehold_tests::{Limited, acquire_free, client, client_builder, ms};
use tokio::sync::oneshot;
use tokio::time::sleep;

use super::support::{already_done, close, expect_open, is_open, must_not_run, named, ran};
use crate::support::{TIMEOUT, until_queued, within};

async fn evict(lock: &Lock) {
    assert_eq!(lock.force_release(&lock.inspect().await.unwrap()).await.unwrap(), Evicted::Freed);
}

#[tokio::test]
async fn a_late_caller_learns_who_ran_the_slot_without_waiting() {
    let server = Server::start().await;
    let one = client_builder(&server).label("web 1|a").connect().await.unwrap().lock("report").unwrap();
    let two = client(&server).await.lock("report").unwrap();
    assert!(two.last_success().await.unwrap().is_none());
    let slot = named("2031-05-17 02:00");
    let first = ran(one
        .once(&slot, async |held| {
            sleep(ms(30)).await;
            Ok::<_, ()>((held.token().sequence(), held.owner_id()))
        })
        .await);
    assert_eq!(first.release.unwrap(), Outcome::Released);

    let _busy = acquire_free(&one).await;
    let late = already_done(within("the late caller", TIMEOUT, two.once(&slot, must_not_run)).await);
    let skipping = already_done(two.no_wait().once(&slot, must_not_run).await);
    let record = first.record.unwrap();
    let last = two.last_success().await.unwrap().unwrap();
    for success in [&record, &late, &skipping, &last] {
        let holder = success.holder();
        assert_eq!((success.token(), holder.owner()), (first.output.0, &*first.output.1));
        assert_eq!((holder.label(), holder.process()), (Some("web 1|a"), Some(std::process::id())));
        assert_eq!((success.slot_name().as_deref(), success.period()), (Some("2031-05-17 02:00"), None));
        assert_eq!(success.finished_at(), record.finished_at());
        assert!(success.finished_at() >= holder.since().unwrap() + ms(30));
    }
    assert!(record.age().is_zero() && late.age() <= last.age() && last.age() < TIMEOUT);
    assert!(late.to_string().starts_with("run by web 1|a (process "), "{late}");
}

#[tokio::test]
async fn waiters_run_the_work_until_the_first_success() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let guard = acquire_free(&lock).await;
    let mut callers = Vec::new();
    for n in 1..=4 {
        let lock = client_builder(&server).label(&format!("web-{n}")).connect().await.unwrap().lock("report");
        let lock = lock.unwrap();
        let work = move |_| async move { if n == 1 { Err("no database") } else { Ok(n) } };
        let waiter = lock.clone();
        callers.push(tokio::spawn(async move { waiter.once(&named("monday"), work).await }));
        until_queued(&lock, n).await;
    }
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let mut results = Vec::new();
    for caller in callers {
        results.push(within("a caller", TIMEOUT, caller).await.unwrap());
    }
    let mut results = results.into_iter();
    assert!(matches!(results.next().unwrap(), Ok(Once::Failed("no database"))));
    assert_eq!(ran(results.next().unwrap()).output, 2);
    for result in results {
        assert_eq!(already_done(result).holder().label(), Some("web-2"));
    }
    assert!(matches!(lock.inspect().await.unwrap(), Seen::Free { waiters: 0 }));
}

#[tokio::test]
async fn once_without_waiting_skips_a_busy_lock_and_leaves_the_slot_open() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let slot = named("monday");
    let guard = acquire_free(&lock).await;
    let busy = lock.no_wait().once(&slot, must_not_run).await.unwrap_busy();
    assert_eq!(busy.holder().unwrap().client().unwrap().owner(), guard.owner_id());
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    ran(lock.no_wait().once(&slot, async |_| Ok::<_, ()>(())).await).record.unwrap();
    assert!(!is_open(&lock, &slot).await);
}

#[tokio::test]
async fn an_error_a_panic_or_a_cancellation_leaves_the_slot_open() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let slot = named("monday");
    assert!(matches!(lock.once(&slot, async |_| Err::<(), _>(7)).await, Ok(Once::Failed(7))));

    let panicking = lock.clone();
    let task = tokio::spawn(async move { panicking.once(&named("monday"), must_not_run).await });
    assert!(task.await.unwrap_err().is_panic());

    let (started, has_started) = oneshot::channel();
    let hanging = lock.once(&slot, async |_| {
        started.send(()).unwrap();
        pending::<Result<(), ()>>().await
    });
    tokio::select! {
        result = hanging => panic!("{result:?}"),
        started = has_started => started.unwrap(),
    }

    assert!(lock.last_success().await.unwrap().is_none());
    within("the lock is released", Duration::from_secs(20), close(&lock, &slot)).await;
}

#[tokio::test]
async fn a_lost_lock_leaves_the_slot_open_and_keeps_the_output() {
    // A paused clock does not advance while the thread is blocked.
    keep_real_time();
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let slot = named("monday");
    let limited = lock.clone().max_hold(ms(200)).unwrap();
    let error = limited.once(&slot, |_| pending::<Result<(), ()>>()).await.unwrap_err();
    assert_eq!(error.lost_reason(), Some(LostReason::MaxHold));

    // The holder has not noticed this loss, so the server must refuse its record.
    let open = expect_open(&lock, &slot).await;
    let guard = lock.acquire().await.unwrap();
    evict(&lock).await;
    assert_eq!(open.record_success(&guard).await.unwrap_err().kind(), ErrorKind::Lost);
    let guard = lock.acquire().await.unwrap();
    evict(&lock).await;
    assert_eq!(open.start(&guard).await.unwrap_err().kind(), ErrorKind::Lost);

    // The lease ends during the last poll of the work.
    let short = lock.clone().fixed(ms(500)).unwrap();
    let mut has_started = false;
    let mut attempts = 0;
    let unrecorded = loop {
        let blocked = short.once(&slot, async |held| {
            has_started = true;
            while held.is_held() {
                std::thread::sleep(ms(5));
            }
            Ok::<_, ()>("pages")
        });
        let result = blocked.await;
        attempts += 1;
        // On a busy machine, the lease can end before the work starts.
        if has_started || attempts == 10 {
            break ran(result);
        }
    };
    assert_eq!((unrecorded.output, unrecorded.record.unwrap_err().kind()), ("pages", ErrorKind::Lost));
    assert!(is_open(&lock, &slot).await && lock.last_success().await.unwrap().is_none());
}

#[tokio::test]
async fn the_first_record_of_a_slot_stays() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let monday = expect_open(&lock, &named("monday")).await;
    let first = close(&lock, &named("monday")).await;
    close(&lock, &named("tuesday")).await;

    let guard = acquire_free(&lock).await;
    let Start::AlreadyDone(found) = monday.start(&guard).await.unwrap() else { panic!("the slot is open") };
    assert_eq!(found.token(), first.token());
    let second = monday.record_success(&guard).await.unwrap();
    assert_eq!((second.token(), second.finished_at()), (first.token(), first.finished_at()));
    assert_eq!(lock.last_success().await.unwrap().unwrap().slot_name().unwrap(), "tuesday");
}

#[tokio::test]
async fn different_locks_and_slots_never_share_a_record() {
    let server = Server::start().await;
    let client = client(&server).await;
    let longest = "%".repeat(256);
    let slots = ["x", "x:fence", "x%3Afence", "x:fence:slot=x", "fence", "{y}", "é \n", &longest];
    for name in ["a", "{a}", "a{b}", "a{b}:fence", "a{b}:fence:slot=x:queue", "a{}", "a}"] {
        let lock = client.lock(name).unwrap();
        assert!(lock.last_success().await.unwrap().is_none(), "{name}");
        for slot in slots {
            let token = close(&lock, &named(slot)).await.token();
            let success = already_done(lock.once(&named(slot), must_not_run).await);
            assert_eq!((success.token(), success.slot_name().as_deref()), (token, Some(slot)));
        }
    }
}

#[tokio::test]
async fn a_record_expires_and_a_longer_wait_fails_instead_of_repeating_the_work() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let slot = named("monday").retention(Duration::from_secs(1)).unwrap();
    let open = expect_open(&lock, &slot).await;
    let guard = acquire_free(&lock).await;
    let waiter = tokio::spawn({
        let lock = lock.clone();
        let slot = slot.clone();
        async move { lock.once(&slot, must_not_run).await }
    });
    until_queued(&lock, 1).await;
    open.record_success(&guard).await.unwrap();
    eventually("the records expire", TIMEOUT, async || {
        is_open(&lock, &slot).await && lock.last_success().await.unwrap().is_none()
    })
    .await;

    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let error = within("the waiter", TIMEOUT, waiter).await.unwrap().unwrap_err();
    assert!(error.kind() == ErrorKind::TimedOut && error.to_string().contains("retention of 1s"), "{error}");
    // The same slot, with a retention that this call cannot outlast.
    close(&lock, &named("monday")).await;
}

#[test]
fn invalid_slots_are_rejected() {
    let retention = |retention| named("monday").retention(retention);
    for (result, cause) in [
        (Slot::named("", leasehold_tests::WEEK), "name is empty"),
        (Slot::named(&"x".repeat(257), leasehold_tests::WEEK), "is 257 bytes; at most 256"),
        (Slot::every(Duration::ZERO), "period must be at least 1s"),
        (Slot::every(Duration::MAX), "period must be at most"),
        (Slot::every(Duration::from_micros(1_000_500)), "whole number of milliseconds"),
        (retention(Duration::ZERO), "retention must be at least 1s"),
        (retention(Duration::MAX), "retention must be at most"),
    ] {
        let error = result.unwrap_err();
        assert!(error.kind() == ErrorKind::Invalid && error.to_string().contains(cause), "{error}");
    }
}

#[tokio::test]
async fn another_kind_and_another_hold_are_rejected() {
    let server = Server::start().await;
    let one = client(&server).await;
    let two = client(&server).await;
    let lock = one.lock("a").unwrap();
    let slot = named("monday");
    let permit = one.semaphore("a", 2).unwrap().acquire().await.unwrap();
    let error = lock.once(&slot, must_not_run).await.unwrap_err();
    assert!(error.kind() == ErrorKind::WrongKind && error.to_string().contains("a semaphore"), "{error}");

    let open = expect_open(&lock, &slot).await;
    assert_eq!(open.record_success(&permit).await.unwrap_err().kind(), ErrorKind::Invalid);
    assert_eq!(permit.release().await.unwrap(), Outcome::Released);
    for other in [one.lock("b").unwrap(), two.lock("a").unwrap()] {
        let error = open.record_success(&acquire_free(&other).await.held()).await.unwrap_err();
        assert!(error.to_string().contains("belongs to another lock or client"), "{error}");
    }
    assert!(is_open(&lock, &slot).await);
}

//! Limits, delays and forced reruns. These tests use only the public API.

use std::future::pending;
use std::time::Duration;

use leasehold::__command::Start;
use leasehold::{ErrorKind, Held, Outcome, Slot};
use leasehold_testkit::Server;
use leasehold_tests::{Limited, acquire_free, client, client_builder, ms};

use super::support::{already_done, close, expect_open, fail, must_not_run, named, ran, status};
use crate::support::{TIMEOUT, until_queued, within};

const HOUR: Duration = Duration::from_secs(3600);

#[tokio::test]
async fn used_up_attempts_are_an_error_that_describes_the_last_failure() {
    let server = Server::start().await;
    let lock = client_builder(&server).label("web-1").connect().await.unwrap().lock("report").unwrap();
    let slot = named("monday").attempts(2).unwrap();
    assert_eq!([fail(&lock, &slot, "no mail").await, fail(&lock, &slot, "no database").await], [1, 2]);

    // The caller does not wait for the lock to learn this.
    let guard = acquire_free(&lock).await;
    let error = within("the caller", TIMEOUT, lock.once(&slot, must_not_run)).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Exhausted);
    for part in ["\"monday\" has no attempts left", "attempt 2 by web-1 (process ", "no database"] {
        assert!(error.to_string().contains(part), "{error}");
    }
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert_eq!(close(&lock, &named("tuesday").attempts(1).unwrap()).await.attempt(), 1);
    assert_eq!(close(&lock, &named("monday")).await.attempt(), 3, "by default there is no limit");
}

#[tokio::test]
async fn a_caller_waits_for_the_last_attempt_and_learns_its_result() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    for succeeds in [true, false] {
        let slot = named(&succeeds.to_string()).attempts(1).unwrap();
        let open = expect_open(&lock, &slot).await;
        let guard = acquire_free(&lock).await;
        assert!(matches!(open.start(&guard).await.unwrap(), Start::Attempt(_)));
        assert!(lock.no_wait().once(&slot, must_not_run).await.is_busy());
        let waiter = lock.clone();
        let waiter = tokio::spawn(async move { waiter.once(&slot, must_not_run).await });
        until_queued(&lock, 1).await;
        if succeeds {
            open.record_success(&guard).await.unwrap();
        }
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
        match within("the waiter", TIMEOUT, waiter).await.unwrap() {
            Err(error) => assert!(!succeeds && error.to_string().contains("without a result"), "{error}"),
            done => assert!(succeeds && already_done(done).attempt() == 1),
        }
    }
}

#[tokio::test]
async fn a_panic_and_a_lost_lock_each_use_an_attempt() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let slot = named("monday").attempts(2).unwrap();
    let panicking = lock.clone();
    let own = slot.clone();
    assert!(tokio::spawn(async move { panicking.once(&own, must_not_run).await }).await.is_err());
    let loses_the_lock = async |held: Held| {
        assert_eq!(
            lock.force_release(&lock.inspect().await.unwrap()).await.unwrap(),
            leasehold::Evicted::Freed
        );
        drop(held.confirm().await);
        pending::<Result<(), ()>>().await
    };
    let error = lock.once(&slot, loses_the_lock).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Lost);

    let failure = status(&lock).await.last_failure().cloned().unwrap();
    assert!(failure.attempt().number() == 2 && failure.error().unwrap().contains("lost"), "{failure}");
    assert_eq!(lock.once(&slot, must_not_run).await.unwrap_err().kind(), ErrorKind::Exhausted);
}

#[tokio::test]
async fn the_next_attempt_waits_for_the_delay_without_the_lock() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let long = named("monday").retry_after(HOUR).unwrap();
    let checked_before = expect_open(&lock, &long).await;
    fail(&lock, &long, "no mail").await;
    assert_eq!(lock.no_wait().once(&long, must_not_run).await.unwrap_err().kind(), ErrorKind::TooSoon);
    assert!(expect_open(&lock, &long).await.retry_in() > HOUR / 2);
    tokio::select! {
        biased;
        result = lock.once(&long, must_not_run) => panic!("{result:?}"),
        () = tokio::time::sleep(ms(100)) => {}
    }
    let guard = acquire_free(&lock).await;
    assert!(matches!(checked_before.start(&guard).await, Ok(Start::RetryIn(left)) if left > HOUR / 2));
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);

    let failed_at = status(&lock).await.last_failure().unwrap().failed_at();
    let success = close(&lock, &named("monday").retry_after(ms(600)).unwrap()).await;
    assert!(success.attempt() == 2 && success.finished_at() >= failed_at + ms(600));
}

#[tokio::test]
async fn force_reruns_a_failed_or_closed_slot_under_the_lock() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let slot = named("monday").attempts(1).unwrap().retry_after(HOUR).unwrap();
    let forced = slot.clone().force();
    fail(&lock, &slot, "no mail").await;
    let guard = acquire_free(&lock).await;
    assert!(lock.no_wait().once(&forced, must_not_run).await.is_busy());
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    assert_eq!(close(&lock, &forced).await.attempt(), 2);

    assert_eq!(fail(&lock, &forced, "no paper").await, 3);
    assert!(status(&lock).await.is_failed());
    assert_eq!(already_done(lock.once(&slot, must_not_run).await).attempt(), 2);
    let rerun = close(&lock, &forced).await;
    let found = already_done(lock.once(&slot, must_not_run).await);
    assert_eq!((found.attempt(), found.token()), (4, rerun.token()));
    assert!(!status(&lock).await.is_failed());
}

#[tokio::test]
async fn one_hold_can_make_several_attempts() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let slot = named("monday").attempts(3).unwrap();
    let open = expect_open(&lock, &slot).await;
    let guard = acquire_free(&lock).await;
    for number in [1, 2] {
        assert!(matches!(open.start(&guard).await.unwrap(), Start::Attempt(_)));
        // A repeated start returns the same attempt.
        let Start::Attempt(attempt) = open.start(&guard).await.unwrap() else { panic!("not started") };
        assert_eq!(attempt.number(), number);
        open.record_failure(&attempt, "no mail", Some(-3)).await.unwrap();
        let other = expect_open(&lock, &named("tuesday")).await;
        assert_eq!(other.record_failure(&attempt, "", None).await.unwrap_err().kind(), ErrorKind::Invalid);
    }
    assert_eq!(status(&lock).await.last_failure().unwrap().exit_code(), Some(-3));
    assert_eq!(guard.scope(fail(&lock, &slot, "no mail")).await, 3);
    assert_eq!(open.start(&guard).await.unwrap_err().kind(), ErrorKind::Exhausted);
}

#[tokio::test]
async fn a_late_failure_describes_its_own_attempt_and_spares_the_next() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let slot = named("monday");
    let open = expect_open(&lock, &slot).await;
    let guard = acquire_free(&lock).await;
    let Start::Attempt(first) = open.start(&guard).await.unwrap() else { panic!("not started") };
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    let work = async |_| {
        open.record_failure(&first, "too slow", None).await?;
        lock.job_status().await
    };
    let job = ran(lock.once(&slot, work).await).output.unwrap();
    assert_eq!((job.running().unwrap().number(), job.last_failure().unwrap().error()), (2, Some("too slow")));
    open.record_failure(&first, "again", None).await.unwrap();
    assert!(!status(&lock).await.is_failed());
}

#[tokio::test]
async fn the_work_learns_a_slot_of_any_kind() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let at = super::support::time("2131-05-17T02:10:00Z");
    for (slot, text, is_time) in [
        (named("a b:%"), "a b:%", false),
        (Slot::every(HOUR).unwrap().at(at), "2131-05-17T02:00:00Z", true),
        (Slot::every(ms(1_500)).unwrap().at(at + ms(2_000)), "2131-05-17T02:10:01.500Z", true),
        (super::support::cron("5 4 * * *", "Europe/Berlin").at(at), "2131-05-17T02:05:00Z", true),
    ] {
        let work = async |held: Held| held.slot_attempt().cloned().ok_or(());
        let attempt = ran(lock.once(&slot, work).await).output;
        assert_eq!((&*attempt.slot(), attempt.number()), (text, 1));
        assert_eq!(attempt.scheduled_at(), is_time.then(|| super::support::time(text)));
    }
    assert!(acquire_free(&lock).await.slot_attempt().is_none());
}

#[test]
fn invalid_limits_are_rejected() {
    for (result, cause) in
        [(named("a").attempts(0), "at least 1"), (named("a").retry_after(Duration::MAX), "must be at most")]
    {
        let error = result.unwrap_err();
        assert!(error.kind() == ErrorKind::Invalid && error.to_string().contains(cause), "{error}");
    }
}

#[tokio::test]
async fn a_retry_allows_exactly_one_more_attempt_without_a_delay() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let retry = async |slot| lock.retry_job(slot).await.unwrap().map(|failure| failure.attempt().number());
    let slot = named("monday").attempts(2).unwrap().retry_after(HOUR).unwrap();
    assert_eq!(retry(None).await, None);
    for _ in 0..3 {
        fail(&lock, &slot.clone().force(), "no mail").await;
    }

    assert_eq!([retry(None).await, retry(None).await], [Some(3); 2]);
    assert!(status(&lock).await.is_failed());
    let work = async |_| Err::<(), _>(retry(None).await);
    let during = lock.no_wait().once(&slot, work).await.unwrap();
    assert!(matches!(during, leasehold::Once::Failed(None)), "{during:?}");
    assert_eq!(lock.once(&slot, must_not_run).await.unwrap_err().kind(), ErrorKind::Exhausted);

    // The job is no longer failed, so the slot has to be named.
    close(&lock, &named("tuesday")).await;
    assert_eq!([retry(None).await, retry(Some(&slot)).await], [None, Some(4)]);
    assert_eq!(close(&lock, &slot).await.attempt(), 5);

    fail(&lock, &slot.clone().force(), "no mail").await;
    assert_eq!(retry(None).await, None, "the slot has succeeded");
}

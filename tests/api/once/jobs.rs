//! The record of a job. These tests use only the public API.

use leasehold::{ErrorKind, Held, Once};
use leasehold_testkit::Server;
use leasehold_tests::client;

use super::support::{already_done, close, cron, fail, must_not_run, named, ran, status};

#[tokio::test]
async fn a_job_is_failed_from_a_failure_until_the_next_success() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    assert!(lock.job_status().await.unwrap().is_none());
    let failed = lock.once(&named("monday"), async |_| Err::<(), _>(std::fmt::Error)).await;
    assert!(matches!(failed, Ok(Once::Failed(_))));
    let job = status(&lock).await;
    assert!(job.is_failed() && job.running().is_none() && job.last_success().is_none() && !job.is_overdue());
    assert!(job.last_failure().unwrap().error().unwrap().contains("fmt::Error"), "{job:?}");

    let work = async |held: Held| Ok::<_, ()>((held.owner_id(), status(&lock).await));
    let (owner, during) = ran(lock.once(&named("tuesday"), work).await).output;
    assert!(during.is_failed() && during.running().unwrap().holder().owner() == owner);
    let job = status(&lock).await;
    assert!(!job.is_failed() && job.running().is_none() && job.next_occurrence().is_none());
    assert_eq!(job.last_success().unwrap().slot_name().unwrap(), "tuesday");
    assert_eq!(job.last_failure().unwrap().attempt().slot(), "monday");
}

#[tokio::test]
async fn the_longest_names_and_errors_are_stored_within_their_bounds() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap().label(&"|".repeat(32)).unwrap();
    let name = "%".repeat(256);
    let long = format!("a|\n\0{}", "é".repeat(100_000));
    fail(&lock, &named(&name), &long).await;
    let failure = status(&lock).await.last_failure().cloned().unwrap();
    let error = failure.error().unwrap();
    assert!((510..=512).contains(&error.len()) && long.starts_with(error.trim_end_matches('.')));
    assert_eq!(
        (failure.attempt().slot(), failure.attempt().holder().label()),
        (name.clone(), Some(&*"|".repeat(32)))
    );
    assert!(!failure.to_string().contains(['\n', '\0']));
    assert_eq!(close(&lock, &named(&name)).await.attempt(), 2);
}

#[tokio::test]
async fn a_registered_job_is_due_at_the_next_occurrence_of_its_latest_schedule() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    for (expression, zone) in [("0 0 29 2 *", "UTC"), ("0 0 1 7 *", "Asia/Tokyo")] {
        let slot = cron(expression, zone);
        let job = lock.register_job(&slot).await.unwrap();
        assert_eq!((job.schedule(), job.zone()), (Some(expression), Some(zone)));
        assert_eq!(job.next_occurrence(), slot.schedule().unwrap().next_after(job.read_at()));
        assert!(!job.is_failed() && !job.is_overdue() && job.last_success().is_none());
    }
    assert_eq!(lock.register_job(&named("x")).await.unwrap_err().kind(), ErrorKind::Invalid);
}

#[tokio::test]
async fn a_forgotten_job_keeps_its_slots_closed() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    let success = close(&lock, &named("monday")).await;
    assert_eq!([lock.forget_job().await.unwrap(), lock.forget_job().await.unwrap()], [true, false]);
    assert!(lock.job_status().await.unwrap().is_none());
    assert_eq!(already_done(lock.once(&named("monday"), must_not_run).await).token(), success.token());
}

#[tokio::test]
async fn endless_retries_of_a_named_slot_do_not_hide_its_failure() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("report").unwrap();
    for number in 1..=11 {
        fail(&lock, &named("release"), "no mail").await;
        assert_eq!(status(&lock).await.is_retry_due(), number <= 10);
    }
}

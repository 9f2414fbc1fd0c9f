//! Closing a client.

use std::time::Instant;

use super::*;

#[tokio::test]
async fn close_ends_all_tasks() {
    let harness = Harness::new();
    close(&harness.driver, Duration::from_secs(60)).await;
    assert_eq!(Arc::strong_count(&harness.driver.context), 1);
}

#[tokio::test]
async fn close_keeps_its_time_limit_if_the_server_is_silent() {
    let harness = Harness::with_timeout(SHORT);
    let mut records = Vec::new();
    for n in 0..640 {
        records.push(harness.hold(&format!("a{n}"), LEASE).await);
    }
    let started = Instant::now();
    close(&harness.driver, Duration::from_millis(200)).await;
    assert!(started.elapsed() < Duration::from_millis(400), "{:?}", started.elapsed());
    assert!(records.iter().all(|record| record.lost_reason() == Some(LostReason::Closed)));
    sleep(Duration::from_secs(1)).await;
    assert_eq!(Arc::strong_count(&harness.driver.context), 1, "the tasks have ended");
}

#[tokio::test]
async fn close_waits_for_a_release_in_flight() {
    let harness = Harness::new();
    let record = harness.hold("a", LEASE).await;
    let owner = record.owner;
    let releasing = harness.spawn(|context| async move { release(&context, &record).await });
    let responder = harness.expect_release_of(owner).await;
    let driver = harness.driver.clone();
    let closing = tokio::spawn(async move { close(&driver, Duration::from_secs(10)).await });
    sleep(Duration::from_millis(50)).await;
    assert!(!closing.is_finished());
    responder.send(released());
    assert_eq!(releasing.await.unwrap().unwrap(), Outcome::Released);
    closing.await.unwrap();
}

#[tokio::test]
async fn close_does_not_wait_for_a_cancelled_release_that_was_resent() {
    let harness = Harness::new();
    let record = harness.hold("a", LEASE).await;
    let owner = record.owner;
    let releasing = harness.spawn(|context| async move { release(&context, &record).await });
    let _unanswered = harness.expect_release_of(owner).await;
    releasing.abort();
    harness.expect_release_of(owner).await.send(released());
    timeout(SHORT, close(&harness.driver, Duration::from_secs(10))).await.expect("close should not wait");
}

#[tokio::test]
async fn closing_during_a_request_reports_a_possible_change() {
    let harness = Harness::new();
    let task = harness.spawn(|context| async move { try_acquire(&context, &spec("a", LEASE)).await.err() });
    let (owner, responder) = harness.expect_acquire().await;
    harness.context().table().remove(owner.count);
    responder.send(acquired(LEASE));
    let error = task.await.unwrap().unwrap();
    assert_eq!((error.kind(), error.may_have_changed_server()), (ErrorKind::Closed, true));
}

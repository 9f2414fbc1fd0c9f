//! The client's side: what is over is not sent, and not waited for.

use std::future::poll_fn;
use std::task::Poll;
use std::time::{Duration, Instant};

use http::HeaderMap;
use leasehold::LostReason;
use leasehold_fencing::PgFence;
use leasehold_fencing::http::{FENCE_TOKEN, attach};
use leasehold_testkit::Server;
use leasehold_tests::{client, take};
use sqlx::error::DatabaseError;
use sqlx::query;

use crate::support::bases;

#[tokio::test]
async fn a_request_carries_the_token_until_the_hold_is_over_and_is_not_sent_after() {
    let server = Server::start().await;
    let client = client(&server).await;
    let guard = take(&client.lock("outlived").unwrap().fixed(Duration::from_millis(300)).unwrap()).await;
    let mut headers = HeaderMap::new();
    attach(&guard, &mut headers).unwrap();
    assert_eq!(headers[FENCE_TOKEN].to_str().unwrap(), guard.token().to_string());
    guard.lost().await;
    let mut headers = HeaderMap::new();
    assert_eq!(attach(&guard, &mut headers).unwrap_err().token, guard.token());
    assert!(headers.is_empty());
}

#[tokio::test]
async fn a_statement_is_waited_for_as_long_as_the_hold_lasts_and_no_longer() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("statement").unwrap();
    let guard = take(&lock.clone().fixed(Duration::from_millis(400)).unwrap()).await;
    assert_eq!(guard.timeout(async { 7 }).await, Ok(7));
    let started = Instant::now();
    let cut = guard.timeout(std::future::pending::<()>()).await;
    assert_eq!(cut, Err(LostReason::Expired));
    assert!(started.elapsed() < Duration::from_secs(2), "{:?}", started.elapsed());
    assert_eq!(guard.timeout(async { 7 }).await, Err(LostReason::Expired), "not even polled");

    // A renewed hold outlives its lease, and the statement with it.
    let guard = lock.renewed(Duration::from_millis(300)).unwrap().acquire().await.unwrap();
    let work = tokio::time::sleep(Duration::from_millis(900));
    assert_eq!(guard.timeout(work).await, Ok(()));
}

/// Its guard is elsewhere, and the next holder may write.
#[tokio::test]
async fn a_statement_ends_with_the_release_of_its_hold() {
    let server = Server::start().await;
    let guard = take(&client(&server).await.lock("released").unwrap()).await;
    let held = guard.held();
    let work = tokio::spawn(async move {
        let cut = held.timeout(std::future::pending::<()>()).await;
        (cut, held.timeout(async { 7 }).await.unwrap_err())
    });
    tokio::task::yield_now().await;
    drop(guard);
    assert_eq!(work.await.unwrap(), (Err(LostReason::Released), LostReason::Released));
}

/// Whoever was frozen is polled before any timer fires.
#[tokio::test]
async fn a_statement_does_not_go_on_when_its_task_was_frozen_beyond_the_deadline() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("frozen").unwrap().fixed(Duration::from_millis(400)).unwrap();
    let guard = take(&lock).await;
    // Meanwhile the client's tasks have gone to sleep until the hold's end.
    guard.confirm().await.unwrap();
    tokio::task::yield_now().await;
    let mut polls = 0;
    let work = poll_fn(|context| {
        polls += 1;
        std::thread::sleep(Duration::from_millis(500));
        context.waker().wake_by_ref();
        if polls == 1 { Poll::Pending } else { Poll::Ready(()) }
    });
    assert_eq!(guard.timeout(work).await, Err(LostReason::Expired));
    assert_eq!(polls, 1);
}

/// What this process drops, the database would go on with, and the successor would wait for it. The transaction is
/// not ended here either: as if the process had frozen.
#[tokio::test]
async fn the_database_ends_a_statement_when_the_lease_does() {
    let Some((pool, _alive)) = bases::postgres().await else { return };
    let server = Server::start().await;
    let lock = client(&server).await.lock("statement").unwrap();
    let fence = PgFence::new(lock.name());
    let guard = take(&lock.clone().fixed(Duration::from_secs(3)).unwrap()).await;
    let mut tx = fence.begin(&pool, &guard.token()).await.unwrap();
    tx.limit(guard.remaining()).await.unwrap();
    let cut = query("SELECT pg_sleep(600)").execute(&mut *tx).await.unwrap_err();
    let code = cut.as_database_error().and_then(DatabaseError::code);
    assert_eq!(code.as_deref(), Some("57014"), "{cut}");

    let next = lock.acquire().await.unwrap();
    fence.begin(&pool, &next.token()).await.unwrap().commit().await.unwrap();
    assert!(fence.begin(&pool, &guard.token()).await.unwrap_err().is_refused());
}

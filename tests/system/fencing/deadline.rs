//! Tests that a client neither sends requests nor waits for work after its hold has ended.

use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;

use http::HeaderMap;
use leasehold::LostReason;
use leasehold::memory::Store;
use leasehold_fencing::PgFence;
use leasehold_fencing::http::{FENCE_TOKEN, attach};
use leasehold_testdb::databases;
use leasehold_testkit::Server;
use leasehold_tests::{acquire_free, client};
use sqlx::error::DatabaseError;
use sqlx::query;
use tokio::time::Instant;

use crate::support::SHORT;

#[tokio::test(start_paused = true)]
async fn attach_fails_after_the_hold_ends() {
    let client = Store::new().client();
    let guard =
        acquire_free(&client.lock("request").unwrap().fixed(Duration::from_millis(300)).unwrap()).await;
    let mut headers = HeaderMap::new();
    attach(&guard, &mut headers).unwrap();
    assert_eq!(headers[FENCE_TOKEN].to_str().unwrap(), guard.token().to_string());
    guard.lost().await;
    let mut headers = HeaderMap::new();
    assert_eq!(attach(&guard, &mut headers).unwrap_err().token, guard.token());
    assert!(headers.is_empty());
}

#[tokio::test(start_paused = true)]
async fn timeout_lasts_as_long_as_the_hold() {
    let lock = Store::new().client().lock("statement").unwrap();
    let guard = acquire_free(&lock.clone().fixed(Duration::from_millis(400)).unwrap()).await;
    assert_eq!(guard.timeout(async { 7 }).await, Ok(7));
    let started = Instant::now();
    let certain = guard.remaining();
    let result = guard.timeout(std::future::pending::<()>()).await;
    assert_eq!(result, Err(LostReason::Expired));
    assert!((certain..Duration::from_millis(400)).contains(&started.elapsed()), "{:?}", started.elapsed());
    assert_eq!(
        guard.timeout(async { 7 }).await,
        Err(LostReason::Expired),
        "the work is not polled after expiry"
    );

    // A renewed hold outlasts its initial lease, so the work can too.
    let guard = lock.renewed(Duration::from_millis(300)).unwrap().acquire().await.unwrap();
    let work = tokio::time::sleep(Duration::from_millis(900));
    assert_eq!(guard.timeout(work).await, Ok(()));
}

/// Another task drops the guard, after which the next holder may write.
#[tokio::test]
async fn timeout_ends_on_release() {
    let server = Server::start().await;
    let guard = acquire_free(&client(&server).await.lock("released").unwrap()).await;
    let held = guard.held();
    let work = tokio::spawn(async move {
        let result = held.timeout(std::future::pending::<()>()).await;
        (result, held.timeout(async { 7 }).await.unwrap_err())
    });
    tokio::task::yield_now().await;
    drop(guard);
    assert_eq!(work.await.unwrap(), (Err(LostReason::Released), LostReason::Released));
}

/// A task that resumes after a freeze is polled before any timer fires.
#[tokio::test]
async fn timeout_does_not_poll_after_a_freeze_past_the_deadline() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("frozen").unwrap().fixed(SHORT).unwrap();
    let guard = acquire_free(&lock).await;
    // Let the client's background tasks go to sleep until the hold expires.
    guard.confirm().await.unwrap();
    tokio::task::yield_now().await;
    let mut polls = 0;
    let work = poll_fn(|context| {
        polls += 1;
        std::thread::sleep(SHORT);
        context.waker().wake_by_ref();
        if polls == 1 { Poll::Pending } else { Poll::Ready(()) }
    });
    assert_eq!(guard.timeout(work).await, Err(LostReason::Expired));
    assert_eq!(polls, 1);
}

/// The database would keep running a statement that the client has dropped, and block the next holder. The
/// test leaves the transaction open, as a frozen process would.
#[tokio::test]
async fn database_cancels_a_statement_when_the_lease_ends() {
    let Some((pool, _database)) = databases::postgres().await else { return };
    let server = Server::start().await;
    let lock = client(&server).await.lock("statement").unwrap();
    let fence = PgFence::new(lock.name());
    let guard = acquire_free(&lock.clone().fixed(Duration::from_secs(3)).unwrap()).await;
    let mut tx = fence.begin(&pool, &guard.token()).await.unwrap();
    tx.limit(guard.remaining()).await.unwrap();
    let error = query("SELECT pg_sleep(600)").execute(&mut *tx).await.unwrap_err();
    let code = error.as_database_error().and_then(DatabaseError::code);
    assert_eq!(code.as_deref(), Some("57014"), "{error}");

    let next = lock.acquire().await.unwrap();
    fence.begin(&pool, &next.token()).await.unwrap().commit().await.unwrap();
    assert!(fence.begin(&pool, &guard.token()).await.unwrap_err().is_refused());
}

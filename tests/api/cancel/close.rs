//! A client that is closed or dropped leaves no subscription, connection or task.

use std::time::Duration;

use leasehold::{ErrorKind, LostReason};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::cancel::{CancelPoint, poll_up_to};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::topology::until_quiet;
use leasehold_tests::{acquire_free, client, client_without_push, redis_only};

use crate::cancel::support::{TIMEOUT, until_tasks_at_most};
use crate::support::task_count;

#[tokio::test]
async fn close_leaves_no_subscription_connection_or_task() {
    redis_only!("inspects connections");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let other = client_without_push(&server).await;
    let other_guard = acquire_free(&other.lock("b").unwrap()).await;
    until_quiet(&mut inspector.admin).await;
    let tasks = task_count();
    let connections = inspector.connections().await.len();
    for _ in 0..3 {
        let closing = client(&server).await;
        let guard = acquire_free(&closing.lock("a").unwrap()).await;
        // Queue some waiters, then cancel a few more at different polls.
        let mut waiters = tokio::task::JoinSet::new();
        for name in ["a", "b", "b"] {
            let lock = closing.lock(name).unwrap();
            waiters.spawn(async move { lock.acquire().await.map(drop).unwrap_err() });
        }
        inspector.wait_for_queue_len("a", 1).await;
        inspector.wait_for_queue_len("b", 2).await;
        inspector.wait_until_subscribed("a").await;
        inspector.wait_until_subscribed("b").await;
        for polls in 1..5 {
            let lock = closing.lock("b").unwrap();
            // A queued waiter is not woken again, so the timeout ends the later iterations.
            let acquire = poll_up_to(polls, CancelPoint::AfterPoll, lock.acquire());
            let result = tokio::time::timeout(Duration::from_millis(50), acquire).await;
            assert!(!matches!(result, Ok(Some(_))), "{polls}");
        }
        assert_eq!(inspector.channels().await.len(), 1, "one channel for all locks");
        let holder = async move { assert_eq!(guard.lost().await, LostReason::Closed) };
        tokio::join!(closing.close_within(TIMEOUT), holder);
        // The socket is closed, but the server may take a moment to notice.
        eventually("the client's channel is closed", TIMEOUT, async || inspector.channels().await.is_empty())
            .await;
        eventually("the client's connections are closed", TIMEOUT, async || {
            inspector.connections().await.len() == connections
        })
        .await;
        for error in waiters.join_all().await {
            assert_eq!(error.kind(), ErrorKind::Closed, "{error}");
        }
        assert_eq!(inspector.queued("b").await, 0, "the waiters left the queue");
        assert_eq!(inspector.holder("a").await, None, "the client released its holds");
        until_tasks_at_most(tasks).await;
        let error = closing.lock("a").unwrap().acquire().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Closed, "{error}");
    }
    assert!(other_guard.is_held());
}

/// Dropping the last handle cleans up like `close_within`, but in the background.
#[tokio::test]
async fn last_drop_leaves_no_subscription_connection_or_task() {
    redis_only!("inspects connections");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let other = client_without_push(&server).await;
    let other_guard = acquire_free(&other.lock("b").unwrap()).await;
    let name = |connection: &String| {
        connection.split(' ').find(|field| field.starts_with("name=")).map(str::to_owned)
    };
    until_quiet(&mut inspector.admin).await;
    let tasks = task_count();
    let others = inspector.connections().await.iter().map(name).collect::<Vec<_>>();
    let dropped = client(&server).await;
    let guard = acquire_free(&dropped.lock("a").unwrap()).await;
    let lock = dropped.lock("b").unwrap();
    let waiter = tokio::spawn(async move { lock.acquire().await.map(drop) });
    inspector.wait_for_queue_len("b", 1).await;
    waiter.abort();
    drop((guard, dropped));
    assert!(waiter.await.unwrap_err().is_cancelled());
    until_tasks_at_most(tasks).await;
    eventually("the client's connections are closed", TIMEOUT, async || {
        inspector.connections().await.iter().all(|connection| others.contains(&name(connection)))
    })
    .await;
    // The socket is closed, but the server may take a moment to notice.
    eventually("the client's channel is closed", TIMEOUT, async || inspector.channels().await.is_empty())
        .await;
    assert_eq!(inspector.queued("b").await, 0);
    assert_eq!(inspector.holder("a").await, None);
    drop(other_guard);
}

/// A program may share one client among several runtimes.
#[test]
fn waiter_outlives_the_runtime_that_created_the_client() {
    redis_only!("needs the background thread");
    let runtime =
        || tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let first = runtime();
    let second = runtime();
    let server = second.block_on(Server::start());
    let (lock, guard) = first.block_on(async {
        let lock = client(&server).await.lock("a").unwrap();
        (lock.clone(), acquire_free(&lock).await)
    });
    let waiting = second.spawn({
        let lock = lock.clone();
        async move { lock.acquire().await.map(|guard| guard.token()) }
    });
    let mut inspector = second.block_on(Inspector::on(&server));
    second.block_on(inspector.wait_for_queue_len("a", 1));
    drop(first);
    let token = guard.token();
    drop(guard);
    let result =
        second.block_on(async { tokio::time::timeout(TIMEOUT, waiting).await.expect("the waiter acquires") });
    assert!(result.unwrap().unwrap() > token);
}

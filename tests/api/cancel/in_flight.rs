//! Calls that are cancelled or time out while their request or reply is in flight.

use std::time::Duration;

use leasehold::{Client, ErrorKind, Lock, LostReason, Outcome};
use leasehold_testkit::{Direction, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, client, command_connections, redis_only};

use crate::cancel::support::{TIMEOUT, client_with_relay};

/// How long the relay holds back traffic.
const RELAY_DELAY: Duration = Duration::from_millis(400);

/// How long the caller waits before it cancels.
const CANCEL_AFTER: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug)]
enum Method {
    Drop,
    Timeout,
    Select,
    Abort,
}

/// Starts an acquire and cancels it after `CANCEL_AFTER`.
async fn cancel_acquire(method: Method, lock: &Lock) {
    match method {
        Method::Drop => {
            let mut acquire = Box::pin(lock.acquire());
            let polled = tokio::time::timeout(CANCEL_AFTER, acquire.as_mut()).await;
            drop(acquire);
            assert!(polled.is_err(), "the acquire is still pending");
        }
        Method::Timeout => {
            assert!(
                tokio::time::timeout(CANCEL_AFTER, lock.no_wait().acquire()).await.is_err(),
                "the acquire is still pending"
            );
        }
        Method::Select => tokio::select! {
            attempt = async { lock.max_wait(TIMEOUT).acquire().await } => panic!("the acquire returned early: {attempt:?}"),
            () = tokio::time::sleep(CANCEL_AFTER) => {}
        },
        Method::Abort => {
            let lock = lock.clone();
            let task = tokio::spawn(async move { lock.acquire().await });
            tokio::time::sleep(CANCEL_AFTER).await;
            task.abort();
            assert!(task.await.unwrap_err().is_cancelled());
        }
    }
}

/// Cancels an acquire by each method while the relay holds back `direction`, and checks the cleanup.
async fn assert_cleaned_up(direction: Direction, methods: &[Method]) {
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (relay, waiting) = client_with_relay(&server, Duration::from_secs(1)).await;
    drop(acquire_free(&waiting.lock("warm").unwrap()).await);
    inspector.wait_until_clean(TIMEOUT).await;
    for method in methods {
        let lock = waiting.lock("a").unwrap();
        let before = inspector.stats().await.of("set");
        relay.pause(direction);
        let delay = tokio::time::sleep(RELAY_DELAY);
        cancel_acquire(*method, &lock).await;
        if direction == Direction::ToClient {
            assert_eq!(
                inspector.stats().await.of("set"),
                before + 1,
                "{method:?}: the server ran the acquire"
            );
            // The cleanup does not wait for the reply.
            eventually("the key is deleted while the reply is delayed", TIMEOUT, async || {
                inspector.holder("a").await.is_none()
            })
            .await;
        }
        delay.await;
        relay.resume();
        inspector.wait_until_clean(TIMEOUT).await;
        // The delayed request ran before its cleanup or not at all.
        assert!(inspector.stats().await.of("set") <= before + 1, "{method:?}: acquired more than once");
        let guard = acquire_free(&lock).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released, "{method:?}");
    }
}

#[tokio::test]
async fn drop_while_the_reply_is_delayed() {
    redis_only!("injects network faults");
    assert_cleaned_up(Direction::ToClient, &[Method::Drop]).await;
}

#[tokio::test]
async fn timeout_select_and_abort_while_the_reply_is_delayed() {
    redis_only!("injects network faults");
    assert_cleaned_up(Direction::ToClient, &[Method::Timeout, Method::Select, Method::Abort]).await;
}

/// The request reaches the server after the caller has cancelled.
#[tokio::test]
async fn cancel_while_the_request_is_delayed() {
    redis_only!("injects network faults");
    assert_cleaned_up(Direction::ToServer, &[Method::Drop, Method::Timeout, Method::Select, Method::Abort])
        .await;
}

/// The cleanup of a cancelled release or acquire continues long after the caller's deadline.
#[tokio::test]
async fn cleanup_outlasts_the_callers_deadline() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let (relay, waiting) = client_with_relay(&server, Duration::from_millis(200)).await;
    let lock = waiting.lock("a").unwrap();
    let guard = acquire_free(&lock).await;
    // The outage lasts longer than all retries of one command, so the first cleanup requests are lost too.
    relay.pause(Direction::ToServer);
    assert!(tokio::time::timeout(CANCEL_AFTER, guard.release()).await.is_err());
    tokio::time::sleep(Duration::from_secs(1)).await;
    relay.cut();
    relay.resume();
    inspector.wait_until_clean(TIMEOUT).await;

    let _ = acquire_free(&lock).await.release().await.unwrap();
    relay.pause(Direction::ToClient);
    let error = lock.max_wait(CANCEL_AFTER).acquire().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::TimedOut, "{error}");
    tokio::time::sleep(Duration::from_secs(1)).await;
    relay.cut();
    relay.resume();
    inspector.wait_until_clean(TIMEOUT).await;
}

/// The server runs the acquire but the reply is lost. The error says that the server may have changed, and
/// the cleanup removes that hold without touching the next one.
#[tokio::test]
async fn timed_out_acquire_is_undone() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let other: Client = client(&server).await;
    let (relay, waiting) = client_with_relay(&server, Duration::from_millis(300)).await;
    drop(acquire_free(&waiting.lock("warm").unwrap()).await);
    inspector.wait_until_clean(TIMEOUT).await;
    relay.pause(Direction::ToClient);
    let error = waiting.lock("a").unwrap().no_wait().acquire().await.unwrap_err();
    println!("{error}");
    assert_eq!(error.kind(), ErrorKind::TimedOut, "{error}");
    assert!(error.may_have_changed_server(), "{error}");
    assert!(error.to_string().contains("may have been applied"), "{error}");
    // The cleanup goes over a new connection.
    relay.cut();
    relay.resume();
    eventually("the abandoned hold is removed", TIMEOUT, async || inspector.holder("a").await.is_none())
        .await;
    // A repeated cleanup does not touch this hold.
    let guard = acquire_free(&other.lock("a").unwrap()).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    let _ = acquire_free(&waiting.lock("b").unwrap()).await.release().await.unwrap();
    assert_eq!(inspector.holder("a").await, Some(guard.owner_id()));
    assert!(guard.confirm().await.is_ok());
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    inspector.wait_until_clean(TIMEOUT).await;
}

/// No lease expires a queue entry, and other waiters of the same client would keep it alive. The cleanup
/// therefore has to retry for as long as the outage lasts.
#[tokio::test]
async fn cancelled_waiter_leaves_the_queue_after_a_long_outage() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let guard = acquire_free(&client(&server).await.lock("a").unwrap()).await;
    let (relay, waiting) = client_with_relay(&server, Duration::from_millis(200)).await;
    let lease = Duration::from_millis(300);
    let lock = waiting.lock("a").unwrap().renewed(lease).unwrap();
    let wait = tokio::spawn(async move { lock.acquire().await });
    inspector.wait_for_queue_len("a", 1).await;
    relay.pause(Direction::ToServer);
    wait.abort();
    assert!(wait.await.unwrap_err().is_cancelled());
    tokio::time::sleep(lease * 5).await;
    assert_eq!(inspector.queued("a").await, 1, "the cleanup cannot have reached the server yet");
    relay.cut();
    relay.resume();
    inspector.wait_for_queue_len("a", 0).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

/// The first request ends the hold but its reply is lost. The retry finds no hold, which does not prove that
/// the server is unchanged.
#[tokio::test]
async fn force_release_with_a_lost_reply_reports_a_possible_change() {
    redis_only!("injects network faults");
    let server = Server::dedicated().await;
    let mut inspector = Inspector::on(&server).await;
    let holder = client(&server).await;
    // Load the scripts.
    let _ = acquire_free(&holder.lock("warm").unwrap()).await.release().await.unwrap();
    let guard = acquire_free(&holder.lock("a").unwrap()).await;
    let (relay, operator) = client_with_relay(&server, Duration::from_secs(5)).await;
    let lock = operator.lock("a").unwrap();
    let seen = lock.inspect().await.unwrap();
    for connection in command_connections(&relay) {
        connection.pause(Direction::ToClient);
    }
    let force = tokio::spawn(async move { lock.force_release(&seen).await });
    eventually("the holder is evicted", TIMEOUT, async || inspector.holder("a").await.is_none()).await;
    relay.cut();
    let error = force.await.unwrap().unwrap_err();
    assert!(error.may_have_changed_server(), "{error}");
    assert!(matches!(guard.lost().await, LostReason::Taken | LostReason::Gone));
}

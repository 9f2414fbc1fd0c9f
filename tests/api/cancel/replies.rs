//! The request arrives, the reply does not, and nobody waits for it any more.

use std::time::Duration;

use leasehold::{Client, ErrorKind, Lock, LostReason, Outcome};
use leasehold_testkit::{Direction, Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{client, command_connections, take};

use crate::cancel::{SOON, relayed};

/// The proxy's delay in the case.
const HELD: Duration = Duration::from_millis(400);

/// When the caller gives up.
const UP: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug)]
enum Way {
    Drop,
    Timeout,
    Select,
    Abort,
}

/// Gives up on an acquisition after `UP`.
async fn give_up(way: Way, lock: &Lock) {
    match way {
        Way::Drop => {
            let mut acquire = Box::pin(lock.acquire());
            let polled = tokio::time::timeout(UP, acquire.as_mut()).await;
            drop(acquire);
            assert!(polled.is_err(), "the reply is held");
        }
        Way::Timeout => {
            assert!(tokio::time::timeout(UP, lock.try_acquire()).await.is_err(), "the reply is held");
        }
        Way::Select => tokio::select! {
            attempt = lock.acquire_within(SOON) => panic!("the reply is held: {attempt:?}"),
            () = tokio::time::sleep(UP) => {}
        },
        Way::Abort => {
            let lock = lock.clone();
            let task = tokio::spawn(async move { lock.acquire().await });
            tokio::time::sleep(UP).await;
            task.abort();
            assert!(task.await.unwrap_err().is_cancelled());
        }
    }
}

async fn given_up(direction: Direction, ways: &[Way]) {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let (relay, waiting) = relayed(&server, Duration::from_secs(1)).await;
    drop(take(&waiting.lock("warm").unwrap()).await);
    inspector.nothing_left(SOON).await;
    for way in ways {
        let lock = waiting.lock("a").unwrap();
        let before = inspector.stats().await.of("set");
        relay.hold(direction);
        let release = tokio::time::sleep(HELD);
        give_up(*way, &lock).await;
        if direction == Direction::ToClient {
            assert_eq!(inspector.stats().await.of("set"), before + 1, "{way:?}: the server had taken it");
            // The undo does not wait for the reply.
            eventually("the key is gone while the reply is held", SOON, async || {
                inspector.holder("a").await.is_none()
            })
            .await;
        }
        release.await;
        relay.let_go();
        inspector.nothing_left(SOON).await;
        // The request that came late was served before its undo, or never.
        assert!(inspector.stats().await.of("set") <= before + 1, "{way:?}: taken more than once");
        let guard = take(&lock).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released, "{way:?}");
    }
}

#[tokio::test]
async fn case_x1_case_x9_dropped_while_the_reply_is_held() {
    given_up(Direction::ToClient, &[Way::Drop]).await;
}

#[tokio::test]
async fn case_x2_timeout_select_and_abort_while_the_reply_is_held() {
    given_up(Direction::ToClient, &[Way::Timeout, Way::Select, Way::Abort]).await;
}

/// The same with the request still on its way: it arrives when nobody wants it any more.
#[tokio::test]
async fn case_x1_case_x2_dropped_while_the_request_is_held() {
    given_up(Direction::ToServer, &[Way::Drop, Way::Timeout, Way::Select, Way::Abort]).await;
}

/// Cancelled in the release, and in the acquire, with the caller's own deadline long over: the
/// clean-up has its own.
#[tokio::test]
async fn case_x3_case_x4_the_clean_up_has_its_own_deadline() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let (relay, waiting) = relayed(&server, Duration::from_millis(200)).await;
    let lock = waiting.lock("a").unwrap();
    let guard = take(&lock).await;
    // Longer than all tries of a command together: the first transmissions of the undo are lost too.
    relay.hold(Direction::ToServer);
    assert!(tokio::time::timeout(UP, guard.release()).await.is_err());
    tokio::time::sleep(Duration::from_secs(1)).await;
    relay.cut();
    relay.let_go();
    inspector.nothing_left(SOON).await;

    let _ = take(&lock).await.release().await.unwrap();
    relay.hold(Direction::ToClient);
    let error = lock.acquire_within(UP).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::TimedOut, "{error}");
    tokio::time::sleep(Duration::from_secs(1)).await;
    relay.cut();
    relay.let_go();
    inspector.nothing_left(SOON).await;
}

/// The server took the lock, the client heard nothing: the error says that it does not know, the
/// hold is undone, and whoever came next is left alone.
#[tokio::test]
async fn case_x5_a_timed_out_acquire_is_unknown_and_undone() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let other: Client = client(&server).await;
    let (relay, waiting) = relayed(&server, Duration::from_millis(300)).await;
    drop(take(&waiting.lock("warm").unwrap()).await);
    inspector.nothing_left(SOON).await;
    relay.hold(Direction::ToClient);
    let error = waiting.lock("a").unwrap().try_acquire().await.unwrap_err();
    println!("{error}");
    assert_eq!(error.kind(), ErrorKind::TimedOut, "{error}");
    assert!(error.may_have_changed_server(), "{error}");
    assert!(error.to_string().contains("may have changed"), "{error}");
    // The cleanup goes over a new connection.
    relay.cut();
    relay.let_go();
    eventually("its own hold is undone", SOON, async || inspector.holder("a").await.is_none()).await;
    // A repeated cleanup does not touch this hold.
    let guard = take(&other.lock("a").unwrap()).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    let _ = take(&waiting.lock("b").unwrap()).await.release().await.unwrap();
    assert_eq!(inspector.holder("a").await, Some(guard.owner_id()));
    assert!(guard.confirm().await.is_ok());
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    inspector.nothing_left(SOON).await;
}

/// Nobody's lease ends a place in the queue, and this client's other waiters would keep it alive.
#[tokio::test]
async fn a_wait_that_was_dropped_leaves_the_queue_however_long_the_outage_was() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let guard = take(&client(&server).await.lock("a").unwrap()).await;
    let (relay, waiting) = relayed(&server, Duration::from_millis(200)).await;
    let lease = Duration::from_millis(300);
    let lock = waiting.lock("a").unwrap().renewed(lease).unwrap();
    let wait = tokio::spawn(async move { lock.acquire().await });
    inspector.queue_is("a", 1).await;
    relay.hold(Direction::ToServer);
    wait.abort();
    assert!(wait.await.unwrap_err().is_cancelled());
    tokio::time::sleep(lease * 5).await;
    assert_eq!(inspector.queued("a").await, 1, "nothing could tell the server");
    relay.cut();
    relay.let_go();
    inspector.queue_is("a", 0).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

/// The first request ended the hold, and its answer never came: the second finds nothing, which is no proof that
/// nothing was changed.
#[tokio::test]
async fn a_release_by_force_whose_answer_was_lost_is_not_said_to_have_changed_nothing() {
    let server = Server::own().await;
    let mut inspector = Inspector::on(&server).await;
    let holder = client(&server).await;
    // The server knows the script from here on.
    let _ = take(&holder.lock("warm").unwrap()).await.release().await.unwrap();
    let guard = take(&holder.lock("a").unwrap()).await;
    let (relay, operator) = relayed(&server, Duration::from_secs(5)).await;
    let lock = operator.lock("a").unwrap();
    let seen = lock.inspect().await.unwrap();
    for connection in command_connections(&relay) {
        connection.hold(Direction::ToClient);
    }
    let force = tokio::spawn(async move { lock.force_release(&seen).await });
    eventually("the holder is evicted", SOON, async || inspector.holder("a").await.is_none()).await;
    relay.cut();
    let error = force.await.unwrap().unwrap_err();
    assert!(error.may_have_changed_server(), "{error}");
    assert!(matches!(guard.lost().await, LostReason::Taken | LostReason::Gone));
}

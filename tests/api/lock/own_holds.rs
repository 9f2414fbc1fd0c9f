//! A client or a task that conflicts with one of its own holds.

use leasehold::Outcome;
use leasehold_testkit::Server;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::kinds::{KINDS, Kind};
use leasehold_tests::log::Log;
use leasehold_tests::{Limited, acquire_free, client, ms, time_out_in_queue};

use crate::support::{TIMEOUT, within};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_try_after_a_drop_acquires() {
    let server = Server::start().await;
    let client = client(&server).await;
    for kind in KINDS.map(Kind::exclusive) {
        let handle = kind.handle(&client, &format!("{kind:?}"));
        for round in 0..200 {
            let hold = handle.no_wait().acquire().await.unless_busy();
            assert!(hold.is_some(), "{kind:?} is busy with its own dropped hold in round {round}");
        }
    }
}

#[tokio::test]
async fn a_try_after_a_cancelled_try_acquires() {
    let server = Server::start().await;
    let lock = client(&server).await.lock("a").unwrap();
    for _ in 0..50 {
        tokio::select! {
            biased;
            _ = async { lock.no_wait().acquire().await } => {}
            () = std::future::ready(()) => {}
        }
        assert_eq!(acquire_free(&lock).await.release().await.unwrap(), Outcome::Released);
    }
}

#[tokio::test]
async fn inspect_and_upgrade_do_not_see_a_dropped_hold() {
    let server = Server::start().await;
    let client = client(&server).await;
    let lock = client.lock("a").unwrap();
    let shared = client.rw_lock("b").unwrap();
    for _ in 0..50 {
        drop(acquire_free(&lock).await);
        assert!(lock.inspect().await.unwrap().is_free());
        let reader = shared.read().await.unwrap();
        drop(shared.read().await.unwrap());
        assert!(reader.try_upgrade().await.unwrap().is_ok());
    }
}

#[tokio::test]
async fn a_task_that_waits_for_its_own_lock_is_warned_once() {
    let log = Log::capture();
    let server = Server::start().await;
    let lock = client(&server).await.lock("a").unwrap();
    let nested = async |_| tokio::time::timeout(ms(300), lock.run(async |_| ())).await.is_err();
    let done = within(
        "the run",
        TIMEOUT,
        lock.run(async |held| (nested(held).await, time_out_in_queue(&lock).await)),
    )
    .await
    .unwrap();
    assert!(done.output.0, "the nested call must not re-enter");
    let [warning] = &log.containing("waiting for a lock that it acquired")[..] else {
        panic!("{:?}", log.containing(""))
    };
    for name in [lock.name(), "Held::scope", "Guard::reenter", "Lock::acquire_as", "ClientBuilder::reentrant"]
    {
        assert!(warning.contains(name), "{warning}");
    }
}

#[tokio::test]
async fn a_spawned_reader_that_waits_to_write_is_warned() {
    let log = Log::capture();
    let server = Server::start().await;
    let lock = client(&server).await.rw_lock("a").unwrap();
    let task = tokio::spawn(async move {
        let _reader = lock.read().await.unwrap();
        lock.write().await.map(drop)
    });
    Inspector::on(&server).await.wait_for_queue_len("a", 1).await;
    // The server has the waiter before the client has read the reply.
    let warnings = || log.containing("waiting for a lock that it acquired").len();
    leasehold_testkit::eventually("the warning", leasehold_tests::ms(10_000), async || warnings() > 0).await;
    assert_eq!(warnings(), 1);
    task.abort();
}

#[tokio::test]
async fn waiting_for_another_task_or_after_a_release_is_not_warned_about() {
    let log = Log::capture();
    let server = Server::start().await;
    let lock = client(&server).await.lock("a").unwrap();
    drop(acquire_free(&lock).await);
    let other = lock.clone();
    let _other_guard = tokio::spawn(async move { acquire_free(&other).await }).await.unwrap();
    time_out_in_queue(&lock).await;
    assert_eq!(log.containing("waiting for a lock that it acquired"), [""; 0]);
}

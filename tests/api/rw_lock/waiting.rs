//! Queued readers acquire together.

use std::sync::Arc;
use std::time::Duration;

use leasehold::{Evicted, Outcome};
use leasehold_testkit::{Server, stats};
use leasehold_tests::client;
use leasehold_tests::inspector::Inspector;
use tokio::task::JoinSet;

use crate::support::{TIMEOUT, idle_client, until_queued};

/// There are many more readers than one script grants. Each script sends one message per client, after a
/// normal and after a forced release.
#[tokio::test]
async fn queued_readers_get_one_message_per_client_and_script() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    let clients = [client(&server).await, client(&server).await, client(&server).await];
    let lock = clients[0].rw_lock("a").unwrap();
    for by_force in [false, true] {
        let writer = lock.no_wait().write().await.unwrap();
        let inside = Arc::new(tokio::sync::Barrier::new(151));
        let mut readers = JoinSet::new();
        for n in 0..150 {
            let lock = clients[n % 3].rw_lock("a").unwrap();
            let inside = inside.clone();
            readers.spawn(async move {
                let guard = lock.read().await.unwrap();
                inside.wait().await;
                guard.release().await.unwrap()
            });
        }
        until_queued(&lock, 150).await;
        let before = stats(&mut admin).await.of("publish");
        if by_force {
            let seen = lock.inspect().await.unwrap();
            assert_eq!(lock.force_release(&seen.holds()[0]).await.unwrap(), Evicted::Freed);
        } else {
            assert_eq!(writer.release().await.unwrap(), Outcome::Released);
        }
        tokio::time::timeout(Duration::from_secs(25), inside.wait())
            .await
            .expect("all readers acquire before a recheck");
        let messages = stats(&mut admin).await.of("publish") - before;
        assert!(messages <= 3 * 3 + 1, "{messages} messages for 3 clients by 3 scripts");
        assert_eq!(readers.join_all().await, [Outcome::Released; 150]);
    }
}

/// The evicting client has to send the follow-up scripts itself. Otherwise the remaining readers would wait
/// for their recheck.
#[tokio::test]
async fn force_release_of_a_writer_admits_all_readers() {
    let server = Server::start().await;
    let mut admin = server.admin().await;
    let a = idle_client(&server).await;
    let b = idle_client(&server).await;
    let operator = idle_client(&server).await;
    let writer = a.rw_lock("rw").unwrap().write().await.unwrap();
    let mut readers = JoinSet::new();
    for _ in 0..200 {
        let lock = b.rw_lock("rw").unwrap();
        readers.spawn(async move { lock.read().await.unwrap() });
    }
    Inspector::on(&server).await.wait_for_queue_len("rw", 200).await;
    let lock = operator.rw_lock("rw").unwrap();
    let seen = lock.inspect().await.unwrap();
    assert_eq!(lock.force_release(&seen.holds()[0]).await.unwrap(), Evicted::Freed);
    // Closing waits for the client's background work.
    operator.close_within(TIMEOUT).await;
    let queue = format!("{{{}}}:queue", lock.name());
    assert_eq!(admin.call(&["ZCARD", &queue]).await.int(), 0);
    drop(readers.join_all().await);
    drop(writer);
}

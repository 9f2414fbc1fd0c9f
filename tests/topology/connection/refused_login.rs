//! A client that was connected, and whose login is now refused.

use std::time::Duration;

use leasehold::{Error, ErrorKind, Outcome};
use leasehold_testkit::{Server, eventually};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, client, client_builder, ms};
use tokio::time::timeout;

use super::support::{SOON, acquire_eventually, disconnect_user, set_user};
use crate::topology::quorum::support::{builder as quorum_builder, sorted_servers};

/// Longer than any test waits, so that neither an expiry nor a periodic recheck can end a wait.
const LONG_LEASE: Duration = Duration::from_secs(300);

async fn lock_out(server: &Server) {
    set_user(server, &["off"]).await;
    disconnect_user(server).await;
}

#[track_caller]
fn assert_refused(error: &Error) {
    assert_eq!(error.kind(), ErrorKind::Denied, "{error}");
    assert!(error.to_string().contains("WRONGPASS invalid username-password pair"), "{error}");
}

#[tokio::test]
async fn calls_are_denied_until_the_login_works_again() {
    let server = Server::dedicated().await;
    let lock = client(&server).await.lock("a").unwrap();
    lock_out(&server).await;
    assert_refused(&lock.no_wait().acquire().await.unwrap_err());
    assert_refused(&timeout(SOON, lock.acquire()).await.expect("the wait did not end").unwrap_err());
    set_user(&server, &["on"]).await;
    assert_eq!(acquire_eventually(&lock).await.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn sleeping_waiter_is_denied_and_leaves_the_queue_later() {
    for keeps_push_connection in [false, true] {
        let server = Server::dedicated().await;
        let mut inspector = Inspector::on(&server).await;
        let holder =
            leasehold::Client::builder(&server.admin_url()).prefix(server.prefix()).lease(LONG_LEASE);
        let _guard = acquire_free(&holder.connect().await.unwrap().lock("a").unwrap()).await;
        let client = client(&server).await;
        let lock = client.lock("a").unwrap();
        let waiter = tokio::spawn(async move { lock.acquire().await });
        inspector.wait_for_queue_len("a", 1).await;

        set_user(&server, &["off"]).await;
        let only_commands: &[&str] = if keeps_push_connection { &["TYPE", "normal"] } else { &[] };
        let kill = [&["CLIENT", "KILL", "USER", server.user()], only_commands].concat();
        assert!(inspector.admin.call(&kill).await.int() >= 2);
        assert_refused(&timeout(SOON, waiter).await.expect("the waiter stayed asleep").unwrap().unwrap_err());

        set_user(&server, &["on"]).await;
        inspector.wait_for_queue_len("a", 0).await;
    }
}

#[tokio::test]
async fn hold_is_at_risk_and_recovers() {
    let server = Server::dedicated().await;
    let client = client_builder(&server).lease(Duration::from_secs(9)).connect().await.unwrap();
    let guard = acquire_free(&client.lock("a").unwrap()).await;
    let states = guard.states();
    lock_out(&server).await;
    eventually("the hold is at risk", SOON, async || states.get().is_at_risk()).await;
    set_user(&server, &["on"]).await;
    eventually("the hold is no longer at risk", SOON, async || !states.get().is_at_risk()).await;
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn background_release_outlasts_the_refusal() {
    let server = Server::dedicated().await;
    let client = client_builder(&server).lease(LONG_LEASE).command_timeout(ms(300)).connect().await.unwrap();
    let guard = acquire_eventually(&client.lock("a").unwrap()).await;
    lock_out(&server).await;
    drop(guard);
    // Each call takes as long as one attempt of the release.
    for _ in 0..3 {
        assert_refused(&client.lock("b").unwrap().inspect().await.unwrap_err());
    }
    set_user(&server, &["on"]).await;
    let mut inspector = Inspector::on(&server).await;
    eventually("the lock is released", SOON, async || inspector.holder("a").await.is_none()).await;
}

#[tokio::test]
async fn quorum_is_denied_only_by_a_majority() {
    let servers = sorted_servers(3).await;
    let lock = quorum_builder(&servers).command_timeout(ms(500)).connect().await.unwrap().lock("a").unwrap();
    lock_out(&servers[0]).await;
    let guard = timeout(SOON, lock.acquire()).await.expect("the wait did not end").unwrap();
    assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    lock_out(&servers[1]).await;
    assert_refused(&timeout(SOON * 2, lock.acquire()).await.expect("the wait did not end").unwrap_err());
}

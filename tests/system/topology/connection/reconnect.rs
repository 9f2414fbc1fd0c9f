//! The client keeps working after killed connections, a flushed script cache or a refused login.

use leasehold::{ErrorKind, Outcome};
use leasehold_testkit::{Server, stats};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::{acquire_free, client, client_builder, ms};

use super::support::{SOON, acquire_eventually, disconnect_user, set_user};
use crate::support::LONG;
use crate::support::workload::Workload;

#[tokio::test]
async fn flushed_scripts_are_reloaded_only_when_needed() {
    let server = Server::dedicated().await;
    let mut admin = server.admin().await;
    // Neither a renewal nor a retry may add to the counts.
    let builder = client_builder(&server).without_push().lease(LONG).command_timeout(SOON);
    let lock = builder.connect().await.unwrap().lock("a").unwrap();
    for _ in 0..20 {
        admin.call(&["SCRIPT", "FLUSH"]).await;
        let guard = acquire_free(&lock).await;
        admin.call(&["SCRIPT", "FLUSH"]).await;
        guard.confirm().await.unwrap();
        admin.call(&["SCRIPT", "FLUSH"]).await;
        assert_eq!(guard.release().await.unwrap(), Outcome::Released);
    }
    let before = stats(&mut admin).await;
    for _ in 0..20 {
        assert_eq!(acquire_free(&lock).await.release().await.unwrap(), Outcome::Released);
    }
    let sent = stats(&mut admin).await - before;
    assert!(
        sent.of("eval") <= 1 && sent.of("evalsha") <= 41,
        "a script's source must be sent only after NOSCRIPT: {sent:?}"
    );
}

#[tokio::test]
async fn calls_are_denied_until_the_login_works_again() {
    let server = Server::dedicated().await;
    let lock = client(&server).await.lock("a").unwrap();
    set_user(&server, &["off"]).await;
    disconnect_user(&server).await;
    for lock in [lock.no_wait(), lock.clone()] {
        let error = tokio::time::timeout(SOON, lock.acquire()).await.expect("the wait hangs").unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Denied, "{error}");
        assert!(error.to_string().contains("WRONGPASS invalid username-password pair"), "{error}");
    }
    set_user(&server, &["on"]).await;
    assert_eq!(acquire_eventually(&lock).await.release().await.unwrap(), Outcome::Released);
}

#[tokio::test]
async fn fault_f19_fault_f20_connections_are_killed_repeatedly() {
    let server = Server::dedicated().await;
    let clients = [client(&server).await, client(&server).await];
    let mut workload = Workload::start(&clients, ms(1_500)).await;
    for kind in ["normal", "pubsub"].repeat(2) {
        workload.wait_for_progress().await;
        assert_eq!(server.admin().await.call(&["CLIENT", "KILL", "TYPE", kind]).await.error(), None);
    }
    workload.wait_for_progress().await;
    workload.finish().await;
    Inspector::on(&server).await.wait_until_clean(SOON * 5).await;
}

//! Helpers for the connection tests.

use std::time::Duration;

use leasehold::{Guard, Lock};
use leasehold_testkit::{Server, eventually};

/// Much longer than any step takes.
pub(crate) const SOON: Duration = Duration::from_secs(8);

/// Retries `try_acquire` until it succeeds, ignoring errors in the meantime.
pub(crate) async fn acquire_eventually(lock: &Lock) -> Guard {
    let mut guard = None;
    eventually("the lock can be acquired", SOON, async || {
        guard = lock.no_wait().acquire().await.ok();
        guard.is_some()
    })
    .await;
    guard.unwrap()
}

/// Changes the ACL rules of the server's restricted user. Open connections stay logged in.
pub(super) async fn set_user(server: &Server, rules: &[&str]) {
    let command = [&["ACL", "SETUSER", server.user()], rules].concat();
    assert_eq!(server.admin().await.call(&command).await.error(), None);
}

/// Closes the connections of the server's restricted user, as a hosted service does when credentials expire.
pub(super) async fn disconnect_user(server: &Server) {
    assert!(server.admin().await.call(&["CLIENT", "KILL", "USER", server.user()]).await.int() > 0);
}

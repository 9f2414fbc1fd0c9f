//! Checks that the current client reads and continues the data that earlier releases have stored.

mod partial_jobs;
mod primitives;

use leasehold_testkit::Server;

/// Runs a command that must succeed.
async fn write(server: &Server, command: &[&str]) {
    assert_eq!(server.admin().await.call(command).await.error(), None, "{command:?}");
}

async fn get(server: &Server, key: &str) -> String {
    server.admin().await.call(&["GET", key]).await.text()
}

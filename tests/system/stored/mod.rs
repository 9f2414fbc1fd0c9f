//! Checks that the current client reads and continues the data that earlier releases have stored.

mod gates;
mod handed_over;
mod hash_marks;
mod marks;
mod partial_jobs;
mod primitives;
mod records;
mod slots;

use leasehold_testkit::Server;

/// Runs a command that must succeed.
async fn write(server: &Server, command: &[&str]) {
    assert_eq!(server.admin().await.call(command).await.error(), None, "{command:?}");
}

async fn get(server: &Server, key: &str) -> String {
    server.admin().await.call(&["GET", key]).await.text()
}

/// Returns the server's time in microseconds.
async fn time(server: &Server) -> i64 {
    let time = server.admin().await.call(&["TIME"]).await.array();
    time[0].int() * 1_000_000 + time[1].int()
}

//! Crashes a PostgreSQL server, which loses what it has not flushed to disk.

use std::process::Command;
use std::time::Duration;

use leasehold_testkit::eventually;
use sqlx::{PgPool, query, query_scalar};
use tokio::time::timeout;

/// Suspends the WAL writer, so that only synchronous commits reach the disk. Dropping it crashes the
/// server.
pub struct SuspendedWalWriter {
    writer: i32,
}

impl Drop for SuspendedWalWriter {
    fn drop(&mut self) {
        signal("-KILL", self.writer);
    }
}

fn signal(name: &str, process: i32) {
    assert!(Command::new("kill").args([name, &process.to_string()]).status().unwrap().success());
}

async fn wal_writer_pid(pool: &PgPool) -> Option<i32> {
    let writer = "SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'";
    query_scalar(writer).fetch_optional(pool).await.ok().flatten()
}

impl SuspendedWalWriter {
    pub async fn new(pool: &PgPool) -> Self {
        let suspended = Self { writer: wal_writer_pid(pool).await.unwrap() };
        loop {
            signal("-STOP", suspended.writer);
            let durable = query("UPDATE register SET value = value").execute(pool);
            if timeout(Duration::from_secs(5), durable).await.is_ok_and(|done| done.is_ok()) {
                return suspended;
            }
            // The writer was suspended during a flush and blocks all commits. Resume it and try again.
            signal("-CONT", suspended.writer);
        }
    }

    /// When one of its processes dies, the server discards shared memory and recovers from disk.
    pub async fn crash(self, pool: &PgPool) {
        let before = self.writer;
        drop(self);
        let is_replaced = async || wal_writer_pid(pool).await.is_some_and(|writer| writer != before);
        eventually("the server recovers", Duration::from_secs(120), is_replaced).await;
    }
}

//! Increments a database counter under a lock whose lease expires during the work.

use std::time::Duration;

use leasehold::Client;
use leasehold_fencing::{FenceError, SqliteFence, Token};
use leasehold_testkit::Server;
use leasehold_tests::client;
use sqlx::sqlite::{SqliteConnectOptions, SqlitePoolOptions};
use sqlx::{SqlitePool, query, query_scalar};

const READ: &str = "SELECT value FROM counter";
const WRITE: &str = "UPDATE counter SET value = ?";

/// A SQLite database whose file is deleted on drop.
struct Database {
    pool: SqlitePool,
    file: std::path::PathBuf,
}

impl Database {
    async fn new(name: &str) -> Self {
        let file = std::env::temp_dir().join(format!("leasehold-{name}-{}.sqlite", std::process::id()));
        let connect = SqliteConnectOptions::new().filename(&file).create_if_missing(true);
        let connect = connect.busy_timeout(Duration::from_secs(20));
        let pool = SqlitePoolOptions::new().max_connections(4).connect_with(connect).await.unwrap();
        SqliteFence::new("counter").migrate(&pool).await.unwrap();
        query("CREATE TABLE counter (value INTEGER)").execute(&pool).await.unwrap();
        query("INSERT INTO counter VALUES (0)").execute(&pool).await.unwrap();
        Self { pool, file }
    }

    async fn value(&self) -> i64 {
        query_scalar(READ).fetch_one(&self.pool).await.unwrap()
    }
}

impl Drop for Database {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.file);
    }
}

/// Reads the counter, sleeps for `work` and writes the next value. Returns whether the write was accepted.
async fn increment_fenced(pool: &SqlitePool, fence: &SqliteFence, token: &Token, work: Duration) -> bool {
    let read = async {
        let mut tx = fence.begin(pool, token).await?;
        query_scalar::<_, i64>(READ).fetch_one(&mut *tx).await.map_err(FenceError::Store)
    };
    let value = match read.await {
        Ok(value) => value,
        Err(refused) => return expect_rejection(&refused),
    };
    tokio::time::sleep(work).await;
    let write = async {
        let mut tx = fence.begin(pool, token).await?;
        query(WRITE).bind(value + 1).execute(&mut *tx).await.map_err(FenceError::Store)?;
        tx.commit().await.map_err(FenceError::Store)
    };
    match write.await {
        Ok(()) => true,
        Err(refused) => expect_rejection(&refused),
    }
}

fn expect_rejection(refused: &FenceError<sqlx::Error>) -> bool {
    assert!(refused.is_refused(), "{refused}");
    false
}

async fn increment_unfenced(pool: &SqlitePool, work: Duration) -> bool {
    let value: i64 = query_scalar(READ).fetch_one(pool).await.unwrap();
    tokio::time::sleep(work).await;
    query(WRITE).bind(value + 1).execute(pool).await.unwrap();
    true
}

/// Runs three workers with separate clients, and returns the number of accepted writes. Every second hold
/// works well past its lease.
async fn run_workers(server: &Server, database: &Database, is_fenced: bool) -> i64 {
    let mut workers = tokio::task::JoinSet::new();
    for worker in 0..3_u64 {
        let client: Client = client(server).await;
        let pool = database.pool.clone();
        workers.spawn(async move {
            let fence = SqliteFence::new(client.lock("counter").unwrap().name());
            let lock = client.lock("counter").unwrap().fixed(Duration::from_millis(250)).unwrap();
            let mut accepted = 0;
            for round in 0..6 {
                let guard = lock.acquire().await.unwrap();
                let work = Duration::from_millis(if (round + worker) % 2 == 0 { 450 } else { 1 });
                let token = guard.token();
                accepted += i64::from(if is_fenced {
                    increment_fenced(&pool, &fence, &token, work).await
                } else {
                    increment_unfenced(&pool, work).await
                });
                drop(guard);
            }
            accepted
        });
    }
    workers.join_all().await.into_iter().sum()
}

#[tokio::test]
async fn expired_leases_lose_no_fenced_write() {
    let server = Server::start().await;
    let database = Database::new("fenced").await;
    let accepted = run_workers(&server, &database, true).await;
    assert_eq!(database.value().await, accepted);
    assert!(accepted >= 3, "only {accepted} of 18 writes were accepted; short holds should succeed");
}

#[tokio::test]
async fn expired_leases_lose_unfenced_writes() {
    let server = Server::start().await;
    let database = Database::new("unfenced").await;
    let accepted = run_workers(&server, &database, false).await;
    assert!(database.value().await < accepted, "writes should be lost without fencing");
}

#[tokio::test]
async fn store_accepts_tokens_issued_after_a_flush() {
    let server = Server::dedicated().await;
    let database = Database::new("flushed").await;
    let client = client(&server).await;
    let lock = client.lock("counter").unwrap();
    let fence = SqliteFence::new(lock.name());
    let first = lock.acquire().await.unwrap();
    assert!(increment_fenced(&database.pool, &fence, &first.token(), Duration::ZERO).await);
    server.admin().await.call(&["FLUSHALL"]).await;
    let second = lock.acquire().await.unwrap();
    assert!(second.token() > first.token());
    assert!(increment_fenced(&database.pool, &fence, &second.token(), Duration::ZERO).await);
    assert!(
        !increment_fenced(&database.pool, &fence, &first.token(), Duration::ZERO).await,
        "the first token is stale"
    );
    assert_eq!(database.value().await, 2);
}

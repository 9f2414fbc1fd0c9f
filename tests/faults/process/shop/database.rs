//! The shop's database, as the test sees it.

use leasehold_testdb::databases::{self, DatabaseGuard};
use leasehold_testkit::eventually;
use sqlx::{ConnectOptions as _, PgPool, Postgres, Transaction, query, query_as, query_scalar};

use crate::TIMEOUT;

const INITIAL_STOCK: i64 = 1_000_000;

pub(super) struct Database {
    pool: PgPool,
    _server: DatabaseGuard,
}

#[derive(Debug)]
pub(super) struct Totals {
    pub(super) sales: i64,
    /// The number of sales that were not subtracted from the stock.
    pub(super) missing: i64,
}

/// Keeps an instance's write in flight until it is dropped.
pub(super) struct BlockedWrite {
    /// The name of the instance.
    pub(super) instance: String,
    _row_lock: Transaction<'static, Postgres>,
}

impl Database {
    /// Returns `None` if PostgreSQL is not installed.
    pub(super) async fn create() -> Option<Self> {
        let (pool, server) = databases::postgres().await?;
        query("CREATE TABLE product (stock BIGINT, sales BIGINT)").execute(&pool).await.unwrap();
        query("INSERT INTO product VALUES ($1, 0)").bind(INITIAL_STOCK).execute(&pool).await.unwrap();
        Some(Self { pool, _server: server })
    }

    pub(super) fn url(&self) -> String {
        self.pool.connect_options().to_url_lossy().into()
    }

    /// One statement changes both the stock and the sales, so the totals are consistent while orders continue.
    pub(super) async fn totals(&self) -> Totals {
        let row = query_as("SELECT stock, sales FROM product").fetch_one(&self.pool).await;
        let (stock, sales): (i64, i64) = row.unwrap();
        Totals { sales, missing: stock + sales - INITIAL_STOCK }
    }

    /// Locks the product's row, and waits until a write waits for it. Reads are not blocked.
    pub(super) async fn block_next_write(&self) -> BlockedWrite {
        self.wait_for_write(self.lock_row().await).await
    }

    pub(super) async fn lock_row(&self) -> Transaction<'static, Postgres> {
        let mut row_lock = self.pool.begin().await.unwrap();
        query("SELECT FROM product FOR UPDATE").execute(&mut *row_lock).await.unwrap();
        row_lock
    }

    /// Waits until a write waits for the result of [`Self::lock_row`].
    pub(super) async fn wait_for_write(&self, row_lock: Transaction<'static, Postgres>) -> BlockedWrite {
        let mut instance = None;
        eventually("a write is blocked", TIMEOUT, async || {
            instance = self.blocked_writers().await.pop();
            instance.is_some()
        })
        .await;
        BlockedWrite { instance: instance.unwrap(), _row_lock: row_lock }
    }

    /// Returns whether `instance` has an open transaction that waits for its next statement.
    pub(super) async fn is_idle_in_transaction(&self, instance: &str) -> bool {
        let idle = "SELECT EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() \
                    AND application_name = $1 AND state = 'idle in transaction')";
        query_scalar(idle).bind(instance).fetch_one(&self.pool).await.unwrap()
    }

    /// Returns the instance's name for each write that waits for the row.
    pub(super) async fn blocked_writers(&self) -> Vec<String> {
        let blocked = "SELECT application_name FROM pg_stat_activity \
                       WHERE datname = current_database() AND cardinality(pg_blocking_pids(pid)) > 0";
        query_scalar(blocked).fetch_all(&self.pool).await.unwrap()
    }
}

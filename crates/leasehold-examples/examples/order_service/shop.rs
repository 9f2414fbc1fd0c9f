//! The application code that each instance runs.

use std::time::Duration;

use leasehold::{Client, ErrorKind, Guard, Lock, Outcome, Token};
use leasehold_examples::replica::log;
use leasehold_fencing::{FenceError, PgFence, SqliteFence};
use sqlx::postgres::PgPoolOptions;
use sqlx::sqlite::{SqliteConnectOptions, SqlitePoolOptions};
use sqlx::{PgPool, SqlitePool, query, query_scalar};

use crate::pause::pause_point;

type Result<T, E = Box<dyn std::error::Error>> = std::result::Result<T, E>;

/// The default is 30 s; this is shorter to keep the example quick.
const LEASE: Duration = Duration::from_millis(600);

pub(crate) async fn connect(url: &str, label: &str) -> Result<Client> {
    Ok(Client::builder(url).label(label).lease(LEASE).connect().await?)
}

/// The shop's stock. PostgreSQL checks tokens with the function `fence_check`, and SQLite needs a [`SqliteFence`].
#[derive(Clone)]
pub(crate) enum Stock {
    Sqlite(SqlitePool, SqliteFence),
    Postgres(PgPool),
}

/// Fails if a later holder has run it. It must be the first statement of the transaction.
const FENCE_CHECK: &str = "SELECT fence_check($1)";
const READ: &str = "SELECT in_stock FROM article WHERE id = 42";
/// Records a sale and the new stock level.
const SELL: &str = "UPDATE article SET in_stock = $1, sold = sold + 1 WHERE id = 42";

impl Stock {
    pub(crate) async fn open(database: &str) -> Result<Self> {
        if database.starts_with("postgres") {
            let pool = PgPoolOptions::new().max_connections(4).connect(database).await?;
            return Ok(Self::Postgres(pool));
        }
        let file = SqliteConnectOptions::new().filename(database).create_if_missing(true);
        let pool = SqlitePoolOptions::new().max_connections(4).connect_with(file).await?;
        Ok(Self::Sqlite(pool, SqliteFence::new("orders")))
    }

    /// Returns the number of items left and the number sold.
    pub(crate) async fn count(&self) -> Result<(i64, i64)> {
        const COUNT: &str = "SELECT in_stock, sold FROM article WHERE id = 42";
        Ok(match self {
            Self::Sqlite(pool, _) => sqlx::query_as(COUNT).fetch_one(pool).await?,
            Self::Postgres(pool) => sqlx::query_as(COUNT).fetch_one(pool).await?,
        })
    }

    /// Recreates the table with `items` in stock and no sales.
    pub(crate) async fn reset(&self, items: i64) -> Result<()> {
        const TABLE: &str =
            "CREATE TABLE article (id BIGINT PRIMARY KEY, in_stock BIGINT NOT NULL, sold BIGINT NOT NULL)";
        const FILL: &str = "INSERT INTO article VALUES (42, $1, 0)";
        const DROP: &str = "DROP TABLE IF EXISTS article";
        match self {
            Self::Sqlite(pool, fence) => {
                fence.migrate(pool).await?;
                for statement in [DROP, TABLE] {
                    query(statement).execute(pool).await?;
                }
                query(FILL).bind(items).execute(pool).await?;
            }
            Self::Postgres(pool) => {
                PgFence::new("orders").migrate(pool).await?; // installs `fence_check`
                for statement in [DROP, TABLE] {
                    query(statement).execute(pool).await?;
                }
                query(FILL).bind(items).execute(pool).await?;
            }
        }
        Ok(())
    }

    async fn read(&self) -> Result<i64> {
        Ok(match self {
            Self::Sqlite(pool, _) => query_scalar(READ).fetch_one(pool).await?,
            Self::Postgres(pool) => query_scalar(READ).fetch_one(pool).await?,
        })
    }

    async fn write(&self, left: i64) -> Result<()> {
        match self {
            Self::Sqlite(pool, _) => query(SELL).bind(left).execute(pool).await?.rows_affected(),
            Self::Postgres(pool) => query(SELL).bind(left).execute(pool).await?.rows_affected(),
        };
        Ok(())
    }

    /// Like `read`, but claims the token first. From then on, the database rejects writes from earlier holders.
    async fn read_fenced(&self, token: &Token) -> Result<i64, FenceError<sqlx::Error>> {
        let convert = |error| FenceError::from_sql(error, token);
        match self {
            Self::Sqlite(pool, fence) => {
                let mut tx = fence.begin(pool, token).await?;
                query_scalar(READ).fetch_one(&mut *tx).await.map_err(convert)
            }
            Self::Postgres(pool) => {
                let mut tx = pool.begin().await.map_err(convert)?;
                query(FENCE_CHECK).bind(token.to_string()).execute(&mut *tx).await.map_err(convert)?;
                let left = query_scalar(READ).fetch_one(&mut *tx).await.map_err(convert)?;
                // A rollback would undo the claim, and an earlier holder could still write.
                tx.commit().await.map_err(convert)?;
                Ok(left)
            }
        }
    }

    /// Like `write`, but fails if a later holder has claimed its token.
    async fn write_fenced(&self, token: &Token, left: i64) -> Result<(), FenceError<sqlx::Error>> {
        let convert = |error| FenceError::from_sql(error, token);
        match self {
            Self::Sqlite(pool, fence) => {
                let mut tx = fence.begin(pool, token).await?;
                query(SELL).bind(left).execute(&mut *tx).await.map_err(convert)?;
                tx.commit().await.map_err(convert)
            }
            Self::Postgres(pool) => {
                let mut tx = pool.begin().await.map_err(convert)?;
                query(FENCE_CHECK).bind(token.to_string()).execute(&mut *tx).await.map_err(convert)?;
                query(SELL).bind(left).execute(&mut *tx).await.map_err(convert)?;
                tx.commit().await.map_err(convert)
            }
        }
    }
}

/// Sells without a lock. Concurrent instances can all sell the same item.
pub(crate) async fn sell_without_lock(stock: &Stock) -> Result<()> {
    let left = stock.read().await?;
    if left == 0 {
        log("finds the item sold out");
        return Ok(());
    }
    check_address().await;
    stock.write(left - 1).await?;
    log("sells the item");
    Ok(())
}

/// Sells under a lock. This is correct only if the holder is never paused for longer than its lease.
pub(crate) async fn sell_with_lock(client: &Client, stock: &Stock) -> Result<()> {
    let guard = client.lock("orders:42")?.acquire().await?;
    let left = stock.read().await?;
    if left == 0 {
        log("acquired the lock and finds the item sold out");
    } else {
        check_address().await;
        // This check is not enough: the process can be paused between the check and the write.
        if guard.is_held() {
            pause_point();
            stock.write(left - 1).await?;
            log("sells the item");
        }
    }
    release(guard).await
}

/// Sells under a lock and sends the fencing token with each read and write. This is correct even after a pause.
pub(crate) async fn sell_with_token(client: &Client, stock: &Stock) -> Result<()> {
    let guard = client.lock("orders:42")?.acquire().await?;
    let token = guard.token();
    let left = stock.read_fenced(&token).await?;
    if left == 0 {
        log("acquired the lock and finds the item sold out");
    } else {
        check_address().await;
        if guard.is_held() {
            pause_point();
            match stock.write_fenced(&token, left - 1).await {
                Ok(()) => log("sells the item"),
                Err(refused) if refused.is_refused() => {
                    log(&format!("is rejected by the database: {refused}"));
                }
                Err(error) => return Err(error.into()),
            }
        }
    }
    release(guard).await
}

/// The answer to an order. An HTTP handler would send 201, 410 or 409.
pub(crate) enum Answer {
    Sold,
    SoldOut,
    Busy,
}

/// Handles one order, and refuses it if the product's lock stays busy.
///
/// An HTTP server drops a handler whose customer has disconnected. With `run_spawned`, a sale that has started still
/// finishes under its lock.
pub(crate) async fn order(product: &Lock, stock: &Stock) -> Result<Answer> {
    let stock = stock.clone();
    // Keep this limit below the server's request timeout.
    let product = product.max_wait(Duration::from_millis(500)).max_hold(Duration::from_secs(30))?;
    match product.run_spawned(async move |held| sell_one(stock, held.token()).await).await {
        Err(error) if error.kind() == ErrorKind::Busy => Ok(Answer::Busy),
        done => Ok(done?.into_output()??),
    }
}

async fn sell_one(stock: Stock, token: Token) -> Result<Answer, FenceError<sqlx::Error>> {
    let left = stock.read_fenced(&token).await?;
    if left == 0 {
        return Ok(Answer::SoldOut);
    }
    tokio::time::sleep(Duration::from_millis(20)).await; // checks the address
    stock.write_fenced(&token, left - 1).await?;
    Ok(Answer::Sold)
}

async fn release(guard: Guard) -> Result<()> {
    match guard.release().await? {
        Outcome::Released => log("released the lock"),
        Outcome::Lost(reason) => log(&format!("had lost the lock: {reason}")),
        _ => log("may have lost the lock"),
    }
    Ok(())
}

/// A slow step that changes nothing. A payment belongs after the fenced write, with the order as its idempotency key.
async fn check_address() {
    tokio::time::sleep(Duration::from_millis(500)).await;
}

//! Test stores backed by a SQL table.

use leasehold_fencing::{FenceError, FencedStore, MySqlFence, PgFence, SqlClaim, SqliteFence, Token};
use sqlx::{Error, MySql, MySqlPool, PgPool, Postgres, Sqlite, SqlitePool, query, query_scalar};

use crate::test_store::{TestStore, key};

macro_rules! sql_store {
    ($store:ident, $database:ty, $pool:ty, $fence:ty, $table:literal, $read:literal, $write:literal) => {
        pub struct $store {
            pool: $pool,
            fence: $fence,
            scope: String,
            without_cache: bool,
        }

        impl $store {
            pub async fn new(pool: $pool, scope: &str) -> Self {
                query($table).execute(&pool).await.unwrap();
                Self { pool, fence: <$fence>::new(scope), scope: scope.into(), without_cache: false }
            }

            /// Uses a new fence for every claim, as after a process restart.
            pub fn without_cache(mut self) -> Self {
                self.without_cache = true;
                self
            }
        }

        impl FencedStore for $store {
            type Error = Error;
            type Claim = SqlClaim<$database>;

            async fn claim(&self, token: &Token) -> Result<Self::Claim, FenceError<Error>> {
                if self.without_cache {
                    return <$fence>::new(self.scope.as_str()).claim(&self.pool, token).await;
                }
                self.fence.claim(&self.pool, token).await
            }

            async fn read(&self, claim: &Self::Claim) -> Result<Option<Vec<u8>>, FenceError<Error>> {
                let mut tx = claim.begin(&self.pool).await?;
                let read = query_scalar($read).bind(key(claim.token().resource()));
                let value = read.fetch_optional(&mut *tx).await.map_err(FenceError::Store)?;
                tx.commit().await.map_err(FenceError::Store)?;
                Ok(value)
            }

            async fn write(&self, claim: &Self::Claim, value: &[u8]) -> Result<(), FenceError<Error>> {
                let mut tx = claim.begin(&self.pool).await?;
                let write = query($write).bind(key(claim.token().resource())).bind(value);
                write.execute(&mut *tx).await.map_err(FenceError::Store)?;
                tx.commit().await.map_err(FenceError::Store)
            }
        }

        impl TestStore for $store {
            async fn read_unfenced(&self, resource: &str) -> Option<Vec<u8>> {
                query_scalar($read).bind(key(resource)).fetch_optional(&self.pool).await.unwrap()
            }

            async fn write_unfenced(&self, resource: &str, value: &[u8]) {
                query($write).bind(key(resource)).bind(value).execute(&self.pool).await.unwrap();
            }
        }
    };
}

sql_store!(
    PgStore,
    Postgres,
    PgPool,
    PgFence,
    "CREATE TABLE IF NOT EXISTS test_values (name TEXT PRIMARY KEY, value BYTEA)",
    "SELECT value FROM test_values WHERE name = $1",
    "INSERT INTO test_values (name, value) VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET value = excluded.value"
);
sql_store!(
    MySqlStore,
    MySql,
    MySqlPool,
    MySqlFence,
    "CREATE TABLE IF NOT EXISTS test_values (name VARCHAR(700) PRIMARY KEY, value BLOB) ENGINE = InnoDB",
    "SELECT value FROM test_values WHERE name = ?",
    "REPLACE INTO test_values (name, value) VALUES (?, ?)"
);
sql_store!(
    SqliteStore,
    Sqlite,
    SqlitePool,
    SqliteFence,
    "CREATE TABLE IF NOT EXISTS test_values (name TEXT PRIMARY KEY, value BLOB)",
    "SELECT value FROM test_values WHERE name = ?",
    "REPLACE INTO test_values (name, value) VALUES (?, ?)"
);

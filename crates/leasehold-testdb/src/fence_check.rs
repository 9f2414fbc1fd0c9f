//! Calls `fence_check` as a user of any database library would.

use leasehold_fencing::{FenceError, FencedStore, Token};
use sqlx::error::DatabaseError;
use sqlx::{
    AssertSqlSafe, Database, Error, MySql, MySqlConnection, PgConnection, Pool, Postgres, Transaction,
};
use sqlx::{query, query_scalar};

use crate::test_store::key;

pub const LEVELS: [&str; 4] = ["READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"];

/// Runs the block with a pool for a new database on PostgreSQL, MariaDB and MySQL.
#[macro_export]
macro_rules! on_each_server {
    (|$pool:ident| $body:block) => {
        if let Some(($pool, _database)) = databases::postgres().await {
            println!("on PostgreSQL");
            $body
        }
        for ($pool, _database) in databases::mariadb_and_mysql().await {
            println!("on {:?}", $pool.connect_options().get_socket());
            $body
        }
    };
}
pub use on_each_server;

pub fn sqlstate(error: &Error) -> String {
    error.as_database_error().and_then(DatabaseError::code).unwrap_or_default().into_owned()
}

pub trait FenceCheck {
    async fn fence_check_text(&mut self, text: Option<&str>) -> Result<(), Error>;

    /// Keeps the tokens in the given order.
    async fn fence_check(&mut self, tokens: impl AsRef<[Token]>) -> Result<(), FenceError<Error>> {
        let text = tokens.as_ref().iter().map(Token::to_string).collect::<Vec<_>>().join(" ");
        self.fence_check_text(Some(&text)).await.map_err(|error| FenceError::from_sql(error, tokens))
    }
}

impl FenceCheck for PgConnection {
    async fn fence_check_text(&mut self, text: Option<&str>) -> Result<(), Error> {
        query("SELECT fence_check($1)").bind(text).execute(self).await.map(drop)
    }
}

impl FenceCheck for MySqlConnection {
    async fn fence_check_text(&mut self, text: Option<&str>) -> Result<(), Error> {
        query("CALL fence_check(?)").bind(text).execute(self).await.map(drop)
    }
}

pub trait CommitClaim {
    /// Calls `fence_check` in a transaction of its own, and commits it.
    async fn commit_claim(&self, tokens: impl AsRef<[Token]>) -> Result<(), FenceError<Error>>;
}

impl<DB: Database<Connection: FenceCheck>> CommitClaim for Pool<DB> {
    async fn commit_claim(&self, tokens: impl AsRef<[Token]>) -> Result<(), FenceError<Error>> {
        let mut tx = self.begin().await.map_err(FenceError::Store)?;
        tx.fence_check(tokens).await?;
        tx.commit().await.map_err(FenceError::Store)
    }
}

pub trait BeginAt<DB: Database> {
    async fn begin_at(&self, level: &str) -> Transaction<'static, DB>;
}

impl BeginAt<Postgres> for Pool<Postgres> {
    async fn begin_at(&self, level: &str) -> Transaction<'static, Postgres> {
        self.begin_with(AssertSqlSafe(format!("BEGIN ISOLATION LEVEL {level}"))).await.unwrap()
    }
}

impl BeginAt<MySql> for Pool<MySql> {
    async fn begin_at(&self, level: &str) -> Transaction<'static, MySql> {
        self.begin_with(AssertSqlSafe(format!("SET TRANSACTION ISOLATION LEVEL {level}; BEGIN")))
            .await
            .unwrap()
    }
}

/// A store whose transactions run at `level` and start with `fence_check`. It uses the table of the other SQL stores.
pub struct FunctionStore<DB: Database> {
    pub pool: Pool<DB>,
    pub level: &'static str,
}

macro_rules! function_store {
    ($database:ty, $read:literal, $write:literal) => {
        impl FunctionStore<$database> {
            async fn begin(
                &self,
                level: &str,
                token: &Token,
            ) -> Result<Transaction<'static, $database>, FenceError<Error>> {
                let mut tx = self.pool.begin_at(level).await;
                tx.fence_check(token).await?;
                Ok(tx)
            }
        }

        impl FencedStore for FunctionStore<$database> {
            type Error = Error;
            type Claim = Token;

            async fn claim(&self, token: &Token) -> Result<Token, FenceError<Error>> {
                let tx = match self.begin(self.level, token).await {
                    Err(FenceError::Store(error)) if sqlstate(&error) == "LH004" => {
                        self.begin("READ COMMITTED", token).await?
                    }
                    result => result?,
                };
                tx.commit().await.map_err(FenceError::Store)?;
                Ok(token.clone())
            }

            async fn read(&self, token: &Token) -> Result<Option<Vec<u8>>, FenceError<Error>> {
                let mut tx = self.begin(self.level, token).await?;
                let read = query_scalar($read).bind(key(token.resource()));
                let value = read.fetch_optional(&mut *tx).await.map_err(FenceError::Store)?;
                tx.commit().await.map_err(FenceError::Store)?;
                Ok(value)
            }

            async fn write(&self, token: &Token, value: &[u8]) -> Result<(), FenceError<Error>> {
                loop {
                    let mut tx = self.begin(self.level, token).await?;
                    let write = query($write).bind(key(token.resource())).bind(value);
                    let result = match write.execute(&mut *tx).await {
                        Ok(_) => tx.commit().await,
                        Err(error) => Err(error),
                    };
                    // Overlapping writes of one hold can conflict on the value.
                    if !result.as_ref().is_err_and(|error| sqlstate(error) == "40001") {
                        return result.map_err(FenceError::Store);
                    }
                }
            }
        }
    };
}

function_store!(
    Postgres,
    "SELECT value FROM test_values WHERE name = $1",
    "INSERT INTO test_values (name, value) VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET value = excluded.value"
);
function_store!(
    MySql,
    "SELECT value FROM test_values WHERE name = ?",
    "INSERT INTO test_values (name, value) VALUES (?, ?) ON DUPLICATE KEY UPDATE value = VALUES(value)"
);

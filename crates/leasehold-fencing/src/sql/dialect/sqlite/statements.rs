//! The statements for SQLite.

use std::time::Duration;

use sqlx::pool::PoolConnection;
use sqlx::{AssertSqlSafe, Error, SqlSafeStr, Sqlite, SqliteConnection, Transaction, query, raw_sql};

use super::claim_file::ClaimFile;
use super::transaction::SqliteGuardedTx;
use crate::error::FenceError;
use crate::migration;
use crate::sql::dialect::driver::{Driver as _, signed_sequence};
use crate::sql::dialect::traits::{Begun, Dialect, Request, Statements, Syntax, probe_succeeded};
use crate::sql::isolation::Isolation;
use crate::sql::mark_table::MarkTable;
use crate::token::Token;
use crate::tokens::Tokens;
use crate::verdict::Mark;

impl Dialect for Sqlite {
    const MIGRATION: &'static str = migration::SQLITE_TABLE;
}

impl Statements for Sqlite {
    type ResourceColumn = String;
    type Guarded = SqliteGuardedTx;

    /// sqlx takes the value of `$3` by its number and counts each `?` separately, so the fence's numbered
    /// placeholders can follow the caller's in any style.
    const SYNTAX: Syntax = Syntax {
        quote: "\"",
        skip_locked: "",
        no_wait: "",
        numbered_placeholders: true,
        question_mark_placeholders: true,
        has_returning: true,
        lock_clause: "",
        column_types: ["INTEGER NOT NULL DEFAULT -1", "BLOB NOT NULL DEFAULT x''"],
    };

    /// Each connection has a thread of its own.
    const NEEDS_RUNTIME: bool = false;

    async fn table_exists(connection: &mut SqliteConnection, table: &MarkTable) -> Result<bool, Error> {
        let probe = query(AssertSqlSafe(format!("SELECT 1 FROM {table} LIMIT 0"))).persistent(false);
        probe_succeeded(probe.execute(connection).await)
    }

    /// Waits in one attempt, for the connection's busy timeout.
    async fn claim(
        connection: &mut SqliteConnection,
        request: &Request<Self>,
        _: Duration,
    ) -> Result<bool, Error> {
        let Request { pool, table, token, .. } = request;
        let _priority = ClaimFile::lock(pool.connect_options().get_filename(), token.resource()).await;
        raise_mark(connection, table, token).await
    }

    /// The first statement takes the write lock, even if it changes nothing. It fails if the transaction has an
    /// outdated snapshot.
    async fn check(
        connection: &mut SqliteConnection,
        table: &MarkTable,
        tokens: &Tokens,
    ) -> Result<(), FenceError<Error>> {
        for token in tokens.iter() {
            if !raise_mark(connection, table, token).await.map_err(FenceError::Store)? {
                let mark = read_mark(connection, table, token).await.map_err(FenceError::Store)?;
                FenceError::unless_claimed(token, mark)?;
            }
        }
        Ok(())
    }

    async fn read_mark(
        connection: &mut SqliteConnection,
        request: &Request<Self>,
    ) -> Result<Option<Mark>, Error> {
        read_mark(connection, &request.table, &request.token).await
    }

    /// Takes the write lock immediately. A transaction that reads first and upgrades later fails with
    /// `SQLITE_BUSY` if another connection wrote in between, regardless of the busy timeout.
    async fn begin(
        connection: PoolConnection<Self>,
        _: Isolation,
        _: Option<Duration>,
    ) -> Result<Transaction<'static, Self>, Error> {
        Transaction::begin(connection, Some("BEGIN IMMEDIATE".into_sql_str())).await
    }

    /// A deferred transaction does not take the write lock.
    fn begin_without_waiting() -> String {
        "BEGIN".to_owned()
    }

    /// Waits for the write lock, as the caller's claim and transaction do. An upgrade would not wait, but it fails after any
    /// other write, so a busy database would never be pruned.
    async fn prepare_to_write(connection: &mut SqliteConnection) -> Result<(), Error> {
        raw_sql("COMMIT; BEGIN IMMEDIATE").execute(connection).await.map(drop)
    }

    fn is_busy(error: &Error) -> bool {
        const SQLITE_BUSY: u32 = 5;
        let extended_code = error.as_database_error().and_then(|error| error.code()?.parse::<u32>().ok());
        extended_code.is_some_and(|code| code & 0xff == SQLITE_BUSY)
    }

    async fn begin_fenced(
        connection: PoolConnection<Self>,
        requests: &[Request<Self>],
    ) -> Result<Begun<Self>, Error> {
        Ok(Begun::with_locked_marks(SqliteGuardedTx::begin(connection).await?, requests).await)
    }

    async fn yield_to_claims(request: &Request<Self>) {
        let options = request.pool.connect_options();
        ClaimFile::wait_until_unlocked(options.get_filename(), request.token.resource()).await;
    }

    /// The transaction's write lock already blocks every claim, so a plain read is enough.
    async fn lock_mark(
        connection: &mut SqliteConnection,
        request: &Request<Self>,
    ) -> Result<Option<Mark>, Error> {
        let Request { table, token, .. } = request;
        let read = query(AssertSqlSafe(format!("SELECT seq, holder FROM {table} WHERE resource = $1")));
        let row = read.bind(token.resource()).fetch_optional(connection).await?;
        row.map_or(Ok(None), |row| Self::decode_mark(&row))
    }

    fn raise_floor(table: &MarkTable, sequence: i64) -> [String; 2] {
        [
            format!("INSERT INTO {table} (resource, seq, holder) VALUES ("),
            format!(
                ", {sequence}, zeroblob(16)) ON CONFLICT (resource) DO UPDATE SET seq = max(seq, {sequence})"
            ),
        ]
    }

    fn rows_matched(result: &Self::QueryResult) -> u64 {
        result.rows_affected()
    }

    fn is_conflict(_: &Error) -> bool {
        false
    }
}

/// Has no `RETURNING` clause: sqlx would stop at the first row, but SQLite commits only after the last.
async fn raise_mark(
    connection: &mut SqliteConnection,
    table: &MarkTable,
    token: &Token,
) -> Result<bool, Error> {
    let floors = table.rejecting_floors("$1", "$2");
    let claim = query(AssertSqlSafe(format!(
        "INSERT INTO {table} AS mark (resource, seq, holder)
         SELECT $1, $2, $3 WHERE NOT EXISTS ({floors})
         ON CONFLICT (resource) DO UPDATE SET seq = excluded.seq, holder = excluded.holder
         WHERE mark.seq < excluded.seq"
    )));
    let holder = token.holder();
    let claim = claim.bind(token.resource()).bind(signed_sequence(token)).bind(holder.as_slice());
    Ok(claim.execute(connection).await?.rows_affected() > 0)
}

async fn read_mark(
    connection: &mut SqliteConnection,
    table: &MarkTable,
    token: &Token,
) -> Result<Option<Mark>, Error> {
    let read = query(AssertSqlSafe(table.read_mark("$1", "$2")));
    let row = read.bind(token.resource()).bind(signed_sequence(token)).fetch_optional(connection).await?;
    row.map_or(Ok(None), |row| Sqlite::decode_mark(&row))
}

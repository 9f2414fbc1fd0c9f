//! The statements for SQLite.

use std::time::Duration;

use sqlx::pool::PoolConnection;
use sqlx::{Connection, Error, SqlSafeStr, SqlStr, Sqlite, SqliteConnection, Transaction, query, query_with};

use super::driver::signed_sequence;
use super::traits::{Dialect, RowSyntax, Statements, TxOptions, ended_early};
use crate::token::Token;

/// Has no `RETURNING` clause: sqlx would stop at the first row, but SQLite commits only after the last.
const CLAIM: &str = "
    INSERT INTO fence_mark (resource, seq, holder) VALUES (?, ?, ?)
    ON CONFLICT (resource) DO UPDATE SET seq = excluded.seq, holder = excluded.holder
    WHERE fence_mark.seq < excluded.seq";

impl Dialect for Sqlite {
    const MIGRATION: &'static str = include_str!("../../../migrations/sqlite.sql");
}

impl Statements for Sqlite {
    type ResourceColumn = String;

    const READ_MARK: &'static str = "SELECT seq, holder FROM fence_mark WHERE resource = ?";

    /// The transaction's write lock already blocks every claim, so a plain read is enough.
    const LOCK_MARK: &'static str = Self::READ_MARK;

    const ROW_SYNTAX: RowSyntax = RowSyntax {
        numbered_placeholders: false,
        has_returning: true,
        lock_clause: "",
        column_types: ["INTEGER NOT NULL DEFAULT -1", "BLOB NOT NULL DEFAULT x''"],
    };

    async fn claim(
        connection: &mut SqliteConnection,
        token: &Token,
        _: Option<Duration>,
    ) -> Result<bool, Error> {
        let holder = token.holder();
        let claim = query(CLAIM).bind(token.resource()).bind(signed_sequence(token)).bind(holder.as_slice());
        Ok(claim.execute(connection).await?.rows_affected() > 0)
    }

    /// Takes the write lock immediately. A transaction that reads first and upgrades later fails with
    /// `SQLITE_BUSY` if another connection wrote in between, regardless of the busy timeout.
    async fn begin(
        connection: PoolConnection<Self>,
        _: TxOptions,
    ) -> Result<Transaction<'static, Self>, Error> {
        Transaction::begin(connection, Some("BEGIN IMMEDIATE".into_sql_str())).await
    }

    /// SQLite rejects a `COMMIT` after an automatic rollback. But if the caller has begun a nested
    /// transaction since, sqlx has reset its nesting depth and would report success.
    async fn commit(mut tx: Transaction<'static, Self>) -> Result<(), Error> {
        // Wait until sqlx's worker thread has processed any rollback queued by a dropped transaction.
        tx.ping().await?;
        if tx.is_in_transaction() { tx.commit().await } else { Err(ended_early()) }
    }

    /// Reads all rows, because `UPDATE … RETURNING` commits only after the last one.
    async fn fetch_row(
        connection: &mut SqliteConnection,
        sql: SqlStr,
        arguments: Self::Arguments,
    ) -> Result<Option<Self::Row>, Error> {
        Ok(query_with(sql, arguments).fetch_all(connection).await?.pop())
    }

    fn rows_matched(result: &Self::QueryResult) -> u64 {
        result.rows_affected()
    }

    fn is_conflict(_: &Error) -> bool {
        false
    }
}

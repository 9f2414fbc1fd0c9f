//! What a fence needs from each database.

use std::time::Duration;

use sqlx::pool::PoolConnection;
use sqlx::{Arguments, Database, Encode, Error, Pool, SqlSafeStr, SqlStr, Transaction, Type};

use super::driver::Driver;
use crate::sql::isolation::Isolation;
use crate::token::Token;
use crate::verdict::Mark;

/// A database that this crate supports: PostgreSQL, MySQL and MariaDB, or SQLite.
///
/// The trait is sealed, because safety depends on the exact locking behaviour of its statements.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # #[cfg(feature = "sqlite")] {
/// let migration = <sqlx::Sqlite as Dialect>::MIGRATION;
/// assert!(migration.contains("CREATE TABLE IF NOT EXISTS fence_mark"));
/// # }
/// # Ok(()) }
/// ```
pub trait Dialect: Database + Statements {
    /// The statement that creates the `fence_mark` table if it does not exist. Add it to your migrations,
    /// or call [`SqlFence::migrate`](crate::SqlFence::migrate).
    const MIGRATION: &'static str;
}

/// The database-specific statements. Other crates cannot name this trait, which seals [`Dialect`].
pub trait Statements: Driver {
    /// The type of the `resource` column.
    type ResourceColumn: From<String> + for<'q> Encode<'q, Self> + Type<Self>;

    /// Selects the sequence and holder of one resource.
    const READ_MARK: &'static str;

    /// Like `READ_MARK`, but reads the latest mark and takes a shared lock until the transaction ends.
    /// Other transactions of the same hold can take the same lock, but no claim can raise the mark.
    const LOCK_MARK: &'static str;

    /// The syntax used by row-level fences.
    const ROW_SYNTAX: RowSyntax;

    /// Atomically records the token if it is newer than the mark, and commits. Returns whether it was
    /// recorded. If not, the caller reads the mark to find out why.
    ///
    /// Waits at most `timeout` for a lock, if the database can apply that without another round trip.
    ///
    /// Must not wait if the mark already equals the token. Another transaction of the same hold may have
    /// locked the mark, and may be waiting for this call.
    fn claim(
        connection: &mut Self::Connection,
        token: &Token,
        timeout: Option<Duration>,
    ) -> impl Future<Output = Result<bool, Error>> + Send;

    /// Begins a transaction.
    fn begin(
        connection: PoolConnection<Self>,
        options: TxOptions,
    ) -> impl Future<Output = Result<Transaction<'static, Self>, Error>> + Send + 'static;

    /// Begins a transaction that contains the claim. Returns `None` if that would be unsafe or the token
    /// is not newer than the mark. The caller then claims in a separate transaction.
    fn begin_with_claim(
        _: &Pool<Self>,
        _: &Token,
        _: TxOptions,
    ) -> impl Future<Output = Result<Option<Transaction<'static, Self>>, Error>> + Send {
        async { Ok(None) }
    }

    /// Commits, and fails if an earlier error has aborted the transaction. A plain commit in sqlx can
    /// report success in that case.
    fn commit(tx: Transaction<'static, Self>) -> impl Future<Output = Result<(), Error>> + Send + 'static;

    /// Rolls back everything except the claim in a transaction from `begin_with_claim`.
    fn rollback_keeping_claim(
        tx: Transaction<'static, Self>,
    ) -> impl Future<Output = Result<(), Error>> + Send + 'static {
        tx.rollback()
    }

    /// Waits for any open transaction that is inserting the resource's first mark.
    fn wait_for_first_mark(
        _: PoolConnection<Self>,
        _: String,
    ) -> impl Future<Output = Result<(), Error>> + Send + 'static {
        async { Ok(()) }
    }

    /// Returns how many rows a statement matched, whether or not it changed them.
    fn rows_matched(result: &Self::QueryResult) -> u64;

    /// Returns whether `error` is a conflict with a concurrent transaction, such as a serialization
    /// failure.
    fn is_conflict(error: &Error) -> bool;

    /// Runs a row-level statement that returns at most one row.
    fn fetch_row(
        connection: &mut Self::Connection,
        sql: SqlStr,
        arguments: Self::Arguments,
    ) -> impl Future<Output = Result<Option<Self::Row>, Error>> + Send {
        Self::fetch_optional(connection, sql, arguments)
    }

    /// Runs `READ_MARK` or `LOCK_MARK`.
    fn fetch_mark(
        connection: &mut Self::Connection,
        sql: &'static str,
        resource: &str,
    ) -> impl Future<Output = Result<Option<Mark>, Error>> + Send {
        async move {
            let mut arguments = Self::Arguments::default();
            arguments.add(Self::ResourceColumn::from(resource.to_owned())).map_err(Error::Encode)?;
            let row = Self::fetch_optional(connection, sql.into_sql_str(), arguments).await?;
            row.map_or(Ok(None), |row| Self::decode_mark(&row))
        }
    }
}

/// The error for a commit after the fenced transaction has already ended.
pub(super) fn ended_early() -> Error {
    Error::InvalidArgument(
        "the fenced transaction ended before its commit, because an error rolled it back or a statement \
         committed it; later statements were not fenced, so begin a new transaction and repeat any reads"
            .into(),
    )
}

/// The options for beginning a transaction.
#[derive(Debug, Clone, Copy)]
#[cfg_attr(not(feature = "postgres"), allow(dead_code, reason = "only PostgreSQL reads every field"))]
pub struct TxOptions {
    pub(in crate::sql) isolation: Isolation,
    /// The limit for each statement and each idle period. PostgreSQL only.
    pub(in crate::sql) timeout: Option<Duration>,
}

/// The syntax in which the row-level statements differ between databases.
#[derive(Debug, Clone, Copy)]
pub struct RowSyntax {
    /// Whether placeholders are written `$3` rather than `?`.
    pub(in crate::sql) numbered_placeholders: bool,
    /// Whether `UPDATE … RETURNING` is supported.
    pub(in crate::sql) has_returning: bool,
    /// The clause that makes a `SELECT` see the latest commit instead of the transaction's snapshot.
    pub(in crate::sql) lock_clause: &'static str,
    /// The types and defaults of the sequence and holder columns. The default is below every token.
    pub(in crate::sql) column_types: [&'static str; 2],
}

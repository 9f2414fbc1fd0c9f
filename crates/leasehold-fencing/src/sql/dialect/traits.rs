//! What a fence needs from each database.

use std::ops::{DerefMut, RangeInclusive};
use std::time::Duration;

use sqlx::pool::PoolConnection;
use sqlx::{Database, Encode, Error, Pool, Transaction, Type};

use super::driver::Driver;
use crate::error::FenceError;
use crate::sql::isolation::Isolation;
use crate::sql::mark_table::MarkTable;
use crate::sql::routines::Routines;
use crate::token::Token;
use crate::tokens::Tokens;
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
    /// or call [`SqlFence::migrate`](crate::SqlFence::migrate). It does not install `fence_check`, for which
    /// [`migration`](crate::migration) has further statements.
    const MIGRATION: &'static str;
}

/// The database-specific statements. Other crates cannot name this trait, which seals [`Dialect`].
pub trait Statements: Driver {
    /// The type of the `resource` column.
    type ResourceColumn: From<String> + for<'q> Encode<'q, Self> + Type<Self>;

    /// A fenced transaction.
    type Guarded: GuardedTransaction<Self>;

    /// The syntax of the statements that all databases share.
    const SYNTAX: Syntax;

    /// Whether the driver's calls make progress only while their runtime is running.
    const NEEDS_RUNTIME: bool = true;

    /// How long the first attempt of a claim waits for the mark, and the most that later ones wait. Each waits twice
    /// as long as the previous one.
    const CLAIM_WAITS: RangeInclusive<Duration> = Duration::MAX..=Duration::MAX;

    /// Returns whether the table exists, without needing the right to create it.
    fn table_exists(
        connection: &mut Self::Connection,
        table: &MarkTable,
    ) -> impl Future<Output = Result<bool, Error>> + Send;

    /// Returns the state of the routines next to the table.
    fn routines(
        _: &mut Self::Connection,
        _: &MarkTable,
    ) -> impl Future<Output = Result<Routines, Error>> + Send {
        async { Ok(Routines::Current) }
    }

    /// Installs the routines next to the table, and replaces installed ones if the database can do that safely.
    fn install_routines(
        _: &mut Self::Connection,
        _: &MarkTable,
    ) -> impl Future<Output = Result<(), Error>> + Send {
        async { Ok(()) }
    }

    /// Returns whether a user who gets this error from `install_routines` may be unable to see an installed routine.
    fn may_hide_routines(_: &Error) -> bool {
        false
    }

    /// Logs a warning if another role could resolve the unqualified table name to another table.
    fn warn_if_table_is_ambiguous(_: &mut Self::Connection) -> impl Future<Output = ()> + Send {
        async {}
    }

    /// Atomically records the token if it is newer than the mark, and commits. Returns `true` if the token
    /// is known to be accepted. Otherwise the caller reads the mark.
    ///
    /// Waits for the transactions that have locked the mark, but not for those that begin later. Must not
    /// wait if the mark already equals the token. Another transaction of the same hold may have locked the
    /// mark, and may be waiting for this call.
    ///
    /// After `max_wait`, it fails with an error for which [`is_lock_timeout`](Self::is_lock_timeout) is true.
    fn claim(
        connection: &mut Self::Connection,
        request: &Request<Self>,
        max_wait: Duration,
    ) -> impl Future<Output = Result<bool, Error>> + Send;

    /// Returns whether `error` ended an attempt to claim, which may then be repeated.
    fn is_lock_timeout(_: &Error) -> bool {
        false
    }

    /// Describes the sessions that block the claim. Ends those of frozen holders, if the database allows that.
    fn handle_blockers(
        _: &mut Self::Connection,
        _: &Request<Self>,
    ) -> impl Future<Output = Result<String, Error>> + Send {
        async { Ok(String::new()) }
    }

    /// Returns how long all attempts of a claim may wait together.
    fn claim_limit(
        _: &mut Self::Connection,
        _: &Request<Self>,
    ) -> impl Future<Output = Result<Duration, Error>> + Send {
        async { Ok(Duration::ZERO) }
    }

    /// Claims, checks and locks the marks in the caller's open transaction.
    fn check(
        connection: &mut Self::Connection,
        table: &MarkTable,
        tokens: &Tokens,
    ) -> impl Future<Output = Result<(), FenceError<Error>>> + Send;

    /// Runs [`MarkTable::read_mark`] in a transaction of its own.
    fn read_mark(
        connection: &mut Self::Connection,
        request: &Request<Self>,
    ) -> impl Future<Output = Result<Option<Mark>, Error>> + Send;

    /// Begins an ordinary transaction.
    fn begin(
        connection: PoolConnection<Self>,
        isolation: Isolation,
        timeout: Option<Duration>,
    ) -> impl Future<Output = Result<Transaction<'static, Self>, Error>> + Send + 'static;

    /// Returns the statements that begin a transaction which gives up on the locks of others as soon as it can. It keeps
    /// no lock on a row that it only reads. Call [`restore_lock_timeout`](Self::restore_lock_timeout) after its end.
    fn begin_without_waiting() -> String;

    /// Restores the session's lock timeout, if the database cannot set one for a single transaction.
    fn restore_lock_timeout(_: &mut Self::Connection) -> impl Future<Output = ()> + Send {
        async {}
    }

    /// Called in such a transaction before its first write. Rows that it has read may have changed afterwards.
    fn prepare_to_write(_: &mut Self::Connection) -> impl Future<Output = Result<(), Error>> + Send {
        async { Ok(()) }
    }

    /// Returns whether such a transaction has failed only because of another transaction.
    fn is_busy(error: &Error) -> bool;

    /// Begins a fenced transaction and reads the marks. There is at least one request, and they differ only in
    /// their tokens.
    fn begin_fenced(
        connection: PoolConnection<Self>,
        requests: &[Request<Self>],
    ) -> impl Future<Output = Result<Begun<Self>, Error>> + Send;

    /// Begins a transaction that contains the claim. Returns `None` if that would be unsafe or have to wait,
    /// or if the token is not newer than the mark. The caller then claims in a separate transaction.
    fn begin_with_claim(
        _: &Request<Self>,
    ) -> impl Future<Output = Result<Option<Self::Guarded>, Error>> + Send {
        async { Ok(None) }
    }

    /// Called before each fenced transaction, for a database whose own locks would let it overtake a claim.
    fn yield_to_claims(_: &Request<Self>) -> impl Future<Output = ()> + Send {
        async {}
    }

    /// Reads the latest mark and takes a shared lock until the transaction ends. Other transactions of the
    /// same hold can take the same lock, but no claim can raise the mark.
    ///
    /// Returns `None` if there is no mark. It may also do so if a claim is in progress, and
    /// [`wait_for_claims`](Self::wait_for_claims) then waits for that claim.
    fn lock_mark(
        connection: &mut Self::Connection,
        request: &Request<Self>,
    ) -> impl Future<Output = Result<Option<Mark>, Error>> + Send;

    /// Waits, outside a transaction, for the claims that made `lock_mark` return `None`. The time that
    /// the caller has already waited counts against the limit.
    fn wait_for_claims(
        _: &mut Self::Connection,
        _: &Request<Self>,
        _waited: Duration,
    ) -> impl Future<Output = Result<(), Error>> + Send {
        async { Ok(()) }
    }

    /// Returns a statement that sets a floor to at least `sequence`, as the text before and after the floor's name.
    fn raise_floor(table: &MarkTable, sequence: i64) -> [String; 2];

    /// Returns the condition that no transaction has locked a mark, if one can do so without locking the mark's row.
    fn has_no_other_lock(_: &MarkTable) -> Option<String> {
        None
    }

    /// Returns the start of a `DELETE` that visits only the rows which its `WHERE` clause names by key.
    fn delete_by_key(table: &MarkTable) -> String {
        format!("DELETE FROM {table}")
    }

    /// Returns how many rows a statement matched, whether or not it changed them.
    fn rows_matched(result: &Self::QueryResult) -> u64;

    /// Returns whether `error` is a conflict with a concurrent transaction, such as a serialization
    /// failure.
    fn is_conflict(error: &Error) -> bool;

    /// Returns whether a statement may be prepared under a name and kept for later transactions.
    fn may_cache_statements(_: &Self::Connection) -> bool {
        true
    }
}

/// A transaction whose connection stores no further statements if it ends early. Dropping it rolls back.
pub trait GuardedTransaction<DB: Database>: DerefMut<Target = DB::Connection> + Send + 'static {
    /// Commits, and fails if the transaction has been aborted or has ended. A plain commit in sqlx can
    /// report success in that case.
    fn commit(self) -> impl Future<Output = Result<(), Error>> + Send;

    /// Rolls back everything except a claim.
    fn rollback(self) -> impl Future<Output = Result<(), Error>> + Send;
}

/// Unwraps the part of a [`GuardedTransaction`] that its `commit`, `rollback` and `drop` move out.
pub(super) fn taken<T>(part: Option<T>) -> T {
    part.unwrap_or_else(|| unreachable!("the transaction is only taken when it ends"))
}

/// A transaction whose marks have been read, but not yet compared with the tokens.
pub struct Begun<DB: Statements> {
    pub(in crate::sql) tx: DB::Guarded,
    /// One for each request.
    pub(in crate::sql) marks: Result<Vec<Option<Mark>>, Error>,
}

impl<DB: Statements> Begun<DB> {
    pub(super) async fn with_locked_marks(mut tx: DB::Guarded, requests: &[Request<DB>]) -> Self {
        let marks = Self::lock_marks(&mut tx, requests).await;
        Self { tx, marks }
    }

    async fn lock_marks(
        connection: &mut DB::Connection,
        requests: &[Request<DB>],
    ) -> Result<Vec<Option<Mark>>, Error> {
        let mut marks = Vec::new();
        for request in requests {
            let mark = DB::lock_mark(connection, request).await?;
            marks.push(mark);
            if mark.is_none() {
                // The transaction will be rolled back, and may already be aborted.
                marks.resize(requests.len(), None);
                break;
            }
        }
        Ok(marks)
    }
}

/// Interprets a query that tests whether a table or procedure exists. If the database has another reason to reject it,
/// the attempt to create the object reports that reason.
#[cfg(any(feature = "mysql", feature = "sqlite"))]
pub(super) fn probe_succeeded<T>(result: Result<T, Error>) -> Result<bool, Error> {
    match result {
        Ok(_) => Ok(true),
        Err(Error::Database(_)) => Ok(false),
        Err(error) => Err(error),
    }
}

/// The error for a commit after the fenced transaction has already ended.
pub(super) fn ended_early() -> Error {
    Error::InvalidArgument(
        "the fenced transaction ended before its commit, because an error rolled it back or a statement \
         committed it; later reads were not fenced, so begin a new transaction and repeat them"
            .into(),
    )
}

/// A token and the settings of the fence that uses it.
#[cfg_attr(not(feature = "postgres"), allow(dead_code, reason = "only PostgreSQL reads every field"))]
pub struct Request<DB: Database> {
    pub(in crate::sql) pool: Pool<DB>,
    pub(in crate::sql) table: MarkTable,
    pub(in crate::sql) token: Token,
    pub(in crate::sql) isolation: Isolation,
    pub(in crate::sql) sequential: bool,
    /// The limit for each statement, lock wait and idle period. PostgreSQL only.
    pub(in crate::sql) timeout: Option<Duration>,
}

impl<DB: Database> Clone for Request<DB> {
    fn clone(&self) -> Self {
        Self { pool: self.pool.clone(), table: self.table.clone(), token: self.token.clone(), ..*self }
    }
}

/// The syntax in which shared statements differ between databases.
#[derive(Debug, Clone, Copy)]
pub struct Syntax {
    /// The character that delimits an identifier.
    pub(in crate::sql) quote: &'static str,
    /// The clause that makes a `SELECT` lock its rows for deletion, and skip rows that are locked.
    pub(in crate::sql) skip_locked: &'static str,
    /// The clause that makes a `SELECT` lock its rows for a write, and fail if one is locked.
    pub(in crate::sql) no_wait: &'static str,
    /// Whether placeholders are written `$3` rather than `?`.
    pub(in crate::sql) numbered_placeholders: bool,
    /// Whether a statement can also use `?` and `?3`.
    pub(in crate::sql) question_mark_placeholders: bool,
    /// Whether `UPDATE … RETURNING` is supported.
    pub(in crate::sql) has_returning: bool,
    /// The clause that makes a `SELECT` see the latest commit instead of the transaction's snapshot.
    pub(in crate::sql) lock_clause: &'static str,
    /// The types and defaults of the sequence and holder columns. The default is below every token.
    pub(in crate::sql) column_types: [&'static str; 2],
}

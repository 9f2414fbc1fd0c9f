//! Claims and the transactions opened under them. Each leads to the other, so they share a module.

use std::fmt;
use std::io;
use std::marker::PhantomData;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use sqlx::pool::PoolConnection;
use sqlx::{Error, Pool, Transaction};

use super::claim_cache::{ClaimCache, LostFlag};
use super::dialect::{Begun, Dialect, Request};
use super::finish_on_drop::FinishOnDrop;
use super::isolation::Isolation;
use super::mark_table::MarkTable;
use crate::error::FenceError;
use crate::token::Token;

/// How often a claim or a mark check is repeated after a conflict with another claim.
pub(super) const MAX_ATTEMPTS: u32 = 16;

/// The settings and state that a fence shares with its claims.
#[derive(Clone, Default)]
pub(super) struct FenceContext {
    pub(super) isolation: Isolation,
    /// Whether the first transaction of a hold may contain the claim.
    pub(super) sequential: bool,
    pub(super) table: MarkTable,
    /// Whether the fence has checked that all roles find the same table.
    pub(super) table_checked: Arc<AtomicBool>,
    pub(super) cache: Arc<ClaimCache>,
}

impl FenceContext {
    pub(super) fn request<DB: Dialect>(
        &self,
        pool: &Pool<DB>,
        token: &Token,
        timeout: Option<Duration>,
    ) -> Request<DB> {
        Request {
            pool: pool.clone(),
            table: self.table.clone(),
            token: token.clone(),
            isolation: self.isolation,
            sequential: self.sequential,
            timeout,
        }
    }
}

/// A claim on a resource in a SQL database, used to open fenced transactions. It is cheap to clone.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> { #[cfg(feature = "sqlite")] {
/// # let (pool, token) = include!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/doctest_setup.rs"));
/// let claim = SqliteFence::new("orders").claim(&pool, &token).await?;
/// for _ in 0..2 {
///     let mut tx = claim.begin(&pool).await?;
///     sqlx::query("UPDATE stock SET quantity = quantity - 1 WHERE id = 42").execute(&mut *tx).await?;
///     tx.commit().await?;
/// }
/// # } Ok(()) }
/// ```
pub struct SqlClaim<DB: Dialect> {
    context: FenceContext,
    token: Token,
    lost: LostFlag,
    database: PhantomData<fn() -> DB>,
}

impl<DB: Dialect> SqlClaim<DB> {
    /// Call this after the mark is raised and before anything is read.
    pub(super) fn new(context: &FenceContext, token: &Token) -> Self {
        let lost = context.cache.lost_flag(token);
        Self { context: context.clone(), token: token.clone(), lost, database: PhantomData }
    }

    /// Returns the token of this claim.
    #[must_use]
    pub fn token(&self) -> &Token {
        &self.token
    }

    /// Begins a transaction whose first statement checks and locks the mark. Several can be open at once.
    ///
    /// # Errors
    ///
    /// See [`SqlFence::begin`](crate::SqlFence::begin). After [`NoClaim`](FenceError::NoClaim), this claim
    /// stays invalid even if another task claims again with the same token.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future rolls back the transaction.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> { #[cfg(feature = "sqlite")] {
    /// # let (pool, token) = include!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/doctest_setup.rs"));
    /// let claim = SqliteFence::new("orders").claim(&pool, &token).await?;
    /// SqliteFence::new("orders").claim(&pool, &Token::new("orders:42", 8, [2; 16])?).await?;
    /// assert!(matches!(claim.begin(&pool).await, Err(FenceError::Stale { .. })));
    /// # } Ok(()) }
    /// ```
    pub async fn begin(&self, pool: &Pool<DB>) -> Result<FencedTx<DB>, FenceError<Error>> {
        let connection = pool.acquire().await.map_err(FenceError::Store)?;
        self.begin_on(connection, &self.context.request(pool, &self.token, None)).await
    }

    pub(super) async fn begin_on(
        &self,
        connection: PoolConnection<DB>,
        request: &Request<DB>,
    ) -> Result<FencedTx<DB>, FenceError<Error>> {
        let result = self.begin_and_check_mark(connection, request).await;
        if matches!(result, Err(FenceError::NoClaim { .. })) {
            // This must follow the last await. A caller that drops the future never sees the error, so its
            // next call has to report the loss again.
            self.context.cache.forget(&self.token, &self.lost);
        }
        result
    }

    async fn begin_and_check_mark(
        &self,
        mut connection: PoolConnection<DB>,
        request: &Request<DB>,
    ) -> Result<FencedTx<DB>, FenceError<Error>> {
        let mut conflict = None;
        for _ in 0..MAX_ATTEMPTS {
            DB::yield_to_claims(request).await;
            let owned = request.clone();
            let begin = FinishOnDrop::new(async move { DB::begin_fenced(connection, &owned).await });
            let Begun { tx, mark, commit_check } = begin.await.map_err(FenceError::Store)?;
            match mark {
                Ok(Some(mark)) => {
                    FenceError::unless_claimed(&self.token, Some(mark))?;
                    // Check this after locking the mark: it may match only because another task noticed the
                    // loss and claimed again.
                    return if self.lost.is_set() {
                        Err(FenceError::NoClaim { ours: self.token.clone() })
                    } else {
                        Ok(FencedTx::new(tx, self.clone(), false, commit_check))
                    };
                }
                Ok(None) => {}
                // The mark changed after the snapshot was taken.
                Err(error) if DB::is_conflict(&error) => conflict = Some(error),
                Err(error) => return Err(FenceError::Store(error)),
            }
            // The mark is missing, or another claim interfered. That claim may yet fail, or may be this hold's
            // own, so try again if the mark turns out to be the token's.
            drop(tx);
            let (mut next, owned) =
                (request.pool.acquire().await.map_err(FenceError::Store)?, request.clone());
            let read = FinishOnDrop::new(async move {
                DB::wait_for_claims(&mut next, &owned).await?;
                Ok((DB::read_mark(&mut next, &owned).await?, next))
            });
            let (mark, next) = read.await.map_err(FenceError::Store)?;
            FenceError::unless_claimed(&self.token, mark)?;
            connection = next;
        }
        let interrupted = || io::Error::other("other claims kept interrupting the check of the mark").into();
        Err(FenceError::Store(conflict.unwrap_or_else(interrupted)))
    }
}

impl<DB: Dialect> Clone for SqlClaim<DB> {
    fn clone(&self) -> Self {
        Self {
            context: self.context.clone(),
            token: self.token.clone(),
            lost: self.lost.clone(),
            database: PhantomData,
        }
    }
}

impl<DB: Dialect> fmt::Debug for SqlClaim<DB> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SqlClaim").field(&self.token).finish()
    }
}

/// A fenced transaction. While it is open, no newer holder can claim the resource or read its data.
///
/// It dereferences to the connection, so pass `&mut *tx` to queries as with a sqlx transaction. Dropping
/// it rolls back, but keeps the claim.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> { #[cfg(feature = "sqlite")] {
/// # let (pool, token) = include!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/doctest_setup.rs"));
/// let mut tx = SqliteFence::new("orders").begin(&pool, &token).await?;
/// sqlx::query("UPDATE stock SET quantity = quantity - 1 WHERE id = 42").execute(&mut *tx).await?;
/// tx.commit().await?;
/// # } Ok(()) }
/// ```
///
/// # Stale holders
///
/// A holder that is paused or disconnected inside a transaction cannot corrupt the data. It has the mark
/// locked, so the next holder's claim waits and then sees whatever it committed. Limit that wait in the
/// database, which works even if the client is frozen:
///
/// | Database | Setting | Effect |
/// |---|---|---|
/// | PostgreSQL | `idle_in_transaction_session_timeout` | Ends an idle transaction |
/// | PostgreSQL | `statement_timeout` | Ends a long statement, even if its client has died |
/// | PostgreSQL | `tcp_user_timeout`, `tcp_keepalives_idle` | Detects a broken network |
/// | PostgreSQL | `lock_timeout` | Limits the next holder's wait |
/// | MariaDB | `idle_transaction_timeout` | Ends an idle transaction |
/// | MariaDB | `max_statement_time` | Ends a long statement |
/// | MySQL | `wait_timeout` | Ends an idle session |
/// | MySQL, MariaDB | `innodb_lock_wait_timeout` | Limits the next holder's wait (50 s by default) |
/// | SQLite | `busy_timeout` | Limits the next holder's wait; a frozen transaction ends with its process |
///
/// The lease is a good value for the idle and statement timeouts. On PostgreSQL, `PgFence::begin_within`
/// sets them to the remaining lease.
///
/// On Galera, and on Group Replication in multi-primary mode, the claim does not wait. The stale holder's
/// [`commit`](Self::commit) fails instead, and only a successful commit confirms what it has read.
///
/// # Errors that end the transaction
///
/// Some errors roll back the whole transaction and release the lock on the mark:
///
/// - MySQL and MariaDB: a deadlock (1213), 1020 with `innodb_snapshot_isolation`, and 1205 with
///   `innodb_rollback_on_timeout`.
/// - SQLite: an I/O error, a full disk, and `OR ROLLBACK`.
///
/// A statement that commits implicitly, such as `CREATE TABLE` in MySQL, also ends the transaction.
///
/// **Later statements are not fenced**, and some servers commit them immediately. [`commit`](Self::commit)
/// reports this, but cannot undo them. Drop the transaction after an error unless you know that it is
/// still open. PostgreSQL rejects all statements after an error.
///
/// On MySQL and MariaDB, `commit` detects an ended transaction with a savepoint that is sent with `BEGIN` and `COMMIT`.
/// This costs the pool one round trip when the connection is returned.
#[doc(alias("FencedTransaction", "Transaction"))]
#[must_use = "a transaction that is dropped is rolled back"]
pub struct FencedTx<DB: Dialect> {
    /// `None` only during `commit`, `rollback` and `drop`, which need to move the transaction out.
    tx: Option<Transaction<'static, DB>>,
    claim: SqlClaim<DB>,
    /// Whether this transaction raised the mark itself.
    contains_claim: bool,
    /// See [`Begun::commit_check`].
    commit_check: Option<String>,
    /// Whether the caller may have run a statement.
    #[cfg_attr(not(feature = "postgres"), allow(dead_code, reason = "only `limit` reads it"))]
    used: bool,
}

impl<DB: Dialect> FencedTx<DB> {
    pub(super) fn new(
        tx: Transaction<'static, DB>,
        claim: SqlClaim<DB>,
        contains_claim: bool,
        commit_check: Option<String>,
    ) -> Self {
        Self { tx: Some(tx), claim, contains_claim, commit_check, used: false }
    }

    /// Returns the claim of this transaction. Clone it to open further transactions of the same hold.
    #[must_use]
    pub fn claim(&self) -> &SqlClaim<DB> {
        &self.claim
    }

    /// Commits the transaction.
    ///
    /// # Errors
    ///
    /// Returns the database's error. If the connection is lost, the commit may or may not have happened;
    /// fencing does not change that.
    ///
    /// The commit also fails if an earlier statement aborted the transaction:
    ///
    /// - PostgreSQL returns SQLSTATE 25P02 and writes nothing. To recover from a failed statement, run it
    ///   in a savepoint with `tx.begin()`.
    /// - The other databases return [`InvalidArgument`](Error::InvalidArgument), or SQLite's own error, if
    ///   the statement [ended the transaction](Self#errors-that-end-the-transaction).
    ///
    /// On [Galera](Self#stale-holders), it fails with `InvalidArgument` or error 1213 after a newer claim. Error 1213
    /// can also be a conflict with the same hold on another node. Begin a new transaction to find out.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the transaction is either fully committed or fully rolled back.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> { #[cfg(feature = "sqlite")] {
    /// # let (pool, token) = include!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/doctest_setup.rs"));
    /// let mut tx = SqliteFence::new("orders").begin(&pool, &token).await?;
    /// sqlx::query("DELETE FROM stock WHERE id = 42").execute(&mut *tx).await?;
    /// tx.commit().await?;
    /// # } Ok(()) }
    /// ```
    pub async fn commit(mut self) -> Result<(), Error> {
        match (self.tx.take(), self.commit_check.take()) {
            (Some(tx), None) => DB::commit(tx).await,
            (Some(tx), Some(check)) => DB::check_and_commit(tx, check).await,
            (None, _) => Ok(()),
        }
    }

    /// Rolls back the transaction, but keeps the claim.
    ///
    /// # Errors
    ///
    /// Returns the database's error.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future still rolls back.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> { #[cfg(feature = "sqlite")] {
    /// # let (pool, token) = include!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/doctest_setup.rs"));
    /// let fence = SqliteFence::new("orders");
    /// fence.begin(&pool, &token).await?.rollback().await?;
    /// let older = Token::new("orders:42", token.sequence() - 1, [2; 16])?;
    /// assert!(fence.begin(&pool, &older).await.is_err());
    /// # } Ok(()) }
    /// ```
    pub async fn rollback(mut self) -> Result<(), Error> {
        match self.tx.take() {
            Some(tx) if self.contains_claim => FinishOnDrop::new(DB::rollback_keeping_claim(tx)).await,
            Some(tx) => tx.rollback().await,
            None => Ok(()),
        }
    }

    /// Returns the connection without setting `used`.
    fn connection(&mut self) -> &mut DB::Connection {
        self.tx.as_mut().unwrap_or_else(|| unreachable!("the transaction is only taken when it ends"))
    }
}

#[cfg(feature = "postgres")]
impl FencedTx<sqlx::Postgres> {
    /// Sets the timeouts of [`begin_within`](crate::SqlFence::begin_within) to `remaining`.
    ///
    /// They count from the start of each statement and idle period, so call this again before a long
    /// statement in a long transaction.
    ///
    /// In the first transaction of a [`sequential`](crate::SqlFence::sequential) hold, a failed statement
    /// restores the timeouts that applied before the first query. The next holder may then also have to
    /// wait for the idle timeout.
    ///
    /// # Errors
    ///
    /// Returns the database's error.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the timeouts may or may not have been set.
    ///
    /// # Examples
    ///
    /// ```no_run
    /// # use leasehold_fencing::*;
    /// # #[cfg(feature = "postgres")]
    /// # async fn run(pool: sqlx::PgPool, guard: &dyn Holding) -> Result<(), Box<dyn std::error::Error>> {
    /// let mut tx = PgFence::new("orders").begin(&pool, &guard.token()).await?;
    /// tx.limit(guard.remaining()).await?;
    /// # Ok(()) }
    /// ```
    #[doc(alias("set_timeout", "statement_timeout"))]
    pub async fn limit(&mut self, remaining: Duration) -> Result<(), Error> {
        let has_only_claim = self.contains_claim && !self.used;
        super::dialect::postgres::set_timeouts(self.connection(), remaining, has_only_claim).await
    }
}

impl<DB: Dialect> Drop for FencedTx<DB> {
    fn drop(&mut self) {
        if let Some(tx) = self.tx.take_if(|_| self.contains_claim) {
            drop(FinishOnDrop::new(DB::rollback_keeping_claim(tx)));
        }
    }
}

impl<DB: Dialect> Deref for FencedTx<DB> {
    type Target = DB::Connection;

    fn deref(&self) -> &DB::Connection {
        self.tx.as_ref().unwrap_or_else(|| unreachable!("the transaction is only taken when it ends"))
    }
}

impl<DB: Dialect> DerefMut for FencedTx<DB> {
    fn deref_mut(&mut self) -> &mut DB::Connection {
        self.used = true;
        self.connection()
    }
}

impl<DB: Dialect> fmt::Debug for FencedTx<DB> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FencedTx").field("claim", &self.claim).finish_non_exhaustive()
    }
}

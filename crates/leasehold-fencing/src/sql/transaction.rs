//! Claims and the transactions opened under them. Each leads to the other, so they share a module.

use std::fmt;
use std::io;
use std::marker::PhantomData;
use std::ops::{Deref, DerefMut};
use std::slice;
use std::time::{Duration, Instant};

use futures_timer::Delay;
use sqlx::pool::PoolConnection;
use sqlx::{Error, Pool};

use super::claim_cache::LostFlag;
use super::context::FenceContext;
use super::dialect::{Begun, Dialect, GuardedTransaction as _, Request};
use super::finish_on_drop::FinishOnDrop;
use super::raise::MAX_CONFLICTS;
use crate::error::FenceError;
use crate::token::Token;
use crate::verdict::Mark;

/// The longest pause of a transaction that has waited for a claim and finds the mark unchanged. The claim may be
/// between two attempts, and the pause lets it queue again first.
const MAX_PAUSE: Duration = Duration::from_millis(250);

/// A claim on a resource in a SQL database, used to open fenced transactions. It is cheap to clone.
///
/// [`SqlFence::claim`](crate::SqlFence::claim) followed by [`begin`](Self::begin) does the work of the usual
/// [`SqlFence::begin`](crate::SqlFence::begin) in two steps.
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
        Self::begin_on(slice::from_ref(self), pool, connection, None).await
    }

    /// Checks that the database still accepts the token, without locking the mark.
    pub(super) async fn confirm(&self, pool: &Pool<DB>) -> Result<(), FenceError<Error>> {
        let mut connection = pool.acquire().await.map_err(FenceError::Store)?;
        let request = self.context.request(pool, &self.token, None);
        let read = FinishOnDrop::new(async move { DB::read_mark(&mut connection, &request).await });
        let mark = read.await.map_err(FenceError::Store)?;
        if self.context.sequential {
            // A lower mark is no sign of a loss, because the hold's first transaction may still be open.
            return FenceError::unless_accepted(&self.token, mark).map(drop);
        }
        Self::compare(slice::from_ref(self), &[mark])
    }

    /// Begins a transaction that locks the marks of `claims`, in their order. There must be at least one.
    pub(super) async fn begin_on(
        claims: &[Self],
        pool: &Pool<DB>,
        mut connection: PoolConnection<DB>,
        timeout: Option<Duration>,
    ) -> Result<FencedTx<DB>, FenceError<Error>> {
        let requests = || -> Vec<_> {
            claims.iter().map(|claim| claim.context.request(pool, &claim.token, timeout)).collect()
        };
        let started = Instant::now();
        let mut conflict = None;
        for _ in 0..MAX_CONFLICTS {
            let owned = requests();
            for request in &owned {
                DB::yield_to_claims(request).await;
            }
            let begin =
                FinishOnDrop::with_locks::<DB>(async move { DB::begin_fenced(connection, &owned).await });
            let Begun { tx, marks } = begin.await.map_err(FenceError::Store)?;
            match marks {
                Ok(marks) if marks.iter().all(Option::is_some) => {
                    Self::compare(claims, &marks)?;
                    return Ok(FencedTx::new(tx, claims[0].clone()));
                }
                Ok(_) => {}
                // A mark changed after the snapshot was taken.
                Err(error) if DB::is_conflict(&error) => conflict = Some(error),
                Err(error) => return Err(FenceError::Store(error)),
            }
            // A mark is missing, or another claim interfered. That claim may yet fail, or may be this hold's
            // own, so try again if the marks turn out to be the tokens'.
            drop(tx);
            let wait_started = Instant::now();
            let waiting = pool.acquire().await.map_err(FenceError::Store)?;
            let read = FinishOnDrop::new(read_after_claims(waiting, requests(), started));
            Self::compare(claims, &read.await.map_err(FenceError::Store)?)?;
            Delay::new(wait_started.elapsed().min(MAX_PAUSE)).await;
            connection = pool.acquire().await.map_err(FenceError::Store)?;
        }
        let interrupted = || io::Error::other("other claims kept interrupting the check of the mark").into();
        Err(FenceError::Store(conflict.unwrap_or_else(interrupted)))
    }

    /// Requires each claim's mark to equal its token, and forgets the claims that were lost.
    ///
    /// The caller must return an error without another await. If its future were dropped first, no call would report
    /// the loss.
    fn compare(claims: &[Self], marks: &[Option<Mark>]) -> Result<(), FenceError<Error>> {
        for (claim, mark) in claims.iter().zip(marks) {
            FenceError::unless_accepted(&claim.token, *mark)?;
        }
        let mut result = Ok(());
        for (claim, mark) in claims.iter().zip(marks) {
            // A lost claim's mark can match, if another task has noticed the loss and claimed again.
            if *mark != Some(claim.token.mark()) || claim.lost.is_set() {
                claim.context.cache.forget(&claim.token, &claim.lost);
                result = Err(FenceError::NoClaim { ours: claim.token.clone() });
            }
        }
        result
    }
}

/// Reads each mark once no claim is waiting for it. The wait is limited from `started`.
async fn read_after_claims<DB: Dialect>(
    mut connection: PoolConnection<DB>,
    requests: Vec<Request<DB>>,
    started: Instant,
) -> Result<Vec<Option<Mark>>, Error> {
    let mut marks = Vec::new();
    for request in &requests {
        DB::wait_for_claims(&mut connection, request, started.elapsed()).await?;
        marks.push(DB::read_mark(&mut connection, request).await?);
    }
    Ok(marks)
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
/// locked, so the next holder's claim waits and then sees whatever it committed. In PostgreSQL, that claim
/// [ends a frozen holder's session](crate::SqlFence#a-frozen-holder) if it may. These settings of the database also
/// limit the wait, but those that end a transaction apply to a live holder too:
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
/// lowers them to the remaining lease.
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
/// A statement that commits implicitly, such as `CREATE TABLE` in MySQL, also ends the transaction. In every database,
/// sqlx rolls back the enclosing transaction or savepoint if `begin()` fails or is cancelled, as by a timeout.
///
/// **Later writes are not stored.** Most fail, because the connection has become read-only, and [`commit`](Self::commit)
/// fails too. Later reads can succeed, but are not fenced. What an implicit commit has committed stays, and the statement that
/// caused it fails if it would write.
///
/// - **MySQL and MariaDB:** the transaction changes the session's `autocommit` and `transaction_read_only`, and restores them
///   when it ends. It closes the connection if that fails, or if the rollback after a drop takes over 5 s. Behind `ProxySQL`, it leaves
///   `autocommit` alone, so the first write after a deadlock can be stored.
/// - **PostgreSQL:** the transaction notices the rollback when you next dereference it. A function that has
///   received `&mut PgConnection` must therefore return if its own `begin()` fails or is cancelled. The guard
///   relies on how sqlx begins a transaction. If a later sqlx changes that, the dereference panics rather than let a
///   statement through.
/// - **SQLite:** the transaction replaces the connection's commit hook, and removes the hook when it ends. If you need a commit hook of
///   your own, use [`check`](crate::SqlFence::check).
///
/// Do not send `BEGIN`, `COMMIT`, `ROLLBACK` or `SET autocommit` yourself, even from a procedure, because later writes can then be
/// stored. In MySQL and MariaDB, an implicit commit also stores the writes that have followed a deadlock.
///
/// A transaction of your own, as with `check`, has none of this protection. Drop it after an error or a timeout.
#[doc(alias("FencedTransaction", "Transaction"))]
#[must_use = "a transaction that is dropped is rolled back"]
pub struct FencedTx<DB: Dialect> {
    tx: DB::Guarded,
    claim: SqlClaim<DB>,
}

impl<DB: Dialect> FencedTx<DB> {
    pub(super) fn new(tx: DB::Guarded, claim: SqlClaim<DB>) -> Self {
        Self { tx, claim }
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
    /// - The other databases return [`InvalidArgument`](Error::InvalidArgument) if
    ///   the statement [ended the transaction](Self#errors-that-end-the-transaction).
    ///
    /// On [Galera](Self#stale-holders), it fails with `InvalidArgument` or error 1213 after a newer claim. Either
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
    pub async fn commit(self) -> Result<(), Error> {
        self.tx.commit().await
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
    pub async fn rollback(self) -> Result<(), Error> {
        self.tx.rollback().await
    }

    /// Returns the claim of this transaction. Clone it to open further transactions of the same hold.
    ///
    /// After [`begin_all`](crate::SqlFence::begin_all), this is the claim of only the first token. Call `begin_all`
    /// again instead.
    #[must_use]
    pub fn claim(&self) -> &SqlClaim<DB> {
        &self.claim
    }
}

#[cfg(feature = "postgres")]
impl FencedTx<sqlx::Postgres> {
    /// Sets the timeouts of [`begin_within`](crate::SqlFence::begin_within) to `remaining`. A shorter timeout of
    /// the session stays in effect.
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
        self.tx.set_timeouts(remaining).await
    }
}

impl<DB: Dialect> Deref for FencedTx<DB> {
    type Target = DB::Connection;

    fn deref(&self) -> &DB::Connection {
        &self.tx
    }
}

impl<DB: Dialect> DerefMut for FencedTx<DB> {
    fn deref_mut(&mut self) -> &mut DB::Connection {
        &mut self.tx
    }
}

impl<DB: Dialect> fmt::Debug for FencedTx<DB> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FencedTx").field("claim", &self.claim).finish_non_exhaustive()
    }
}

//! The fence that keeps its marks in the `fence_mark` table.

use std::collections::HashSet;
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use sqlx::pool::PoolConnection;
use sqlx::{Error, Pool, Transaction};

use super::context::FenceContext;
use super::dialect::{Dialect, Request};
use super::finish_on_drop::FinishOnDrop;
use super::isolation::Isolation;
use super::mark_table::{MarkTable, TABLE_FLOOR};
use super::prune_pause::LastFailure;
use super::raise::raise_mark;
use super::transaction::{FencedTx, SqlClaim};
use crate::error::FenceError;
use crate::scope::Scope;
use crate::token::Token;
use crate::tokens::Tokens;

/// The maximum length of a resource name, set by the `resource` column in MySQL.
const MAX_NAME_BYTES: usize = 1024;

/// A fence for data in a SQL database. It opens a [`FencedTx`] only for the newest token of a resource.
///
/// Create one fence for each database or schema, and share it by cloning. Clones share a cache of confirmed claims, which
/// is how a lost claim is detected, so a second database would get a false [`NoClaim`](FenceError::NoClaim). The fence
/// needs the table created by [`migrate`](Self::migrate).
///
/// Take the lock first, and then open the transaction. Otherwise the lock's waiters can use up the pool's connections.
///
/// # Examples
///
/// ```
/// # use leasehold_fencing::*;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> { #[cfg(feature = "sqlite")] {
/// # let (pool, token) = include!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/doctest_setup.rs"));
/// use leasehold_fencing::SqliteFence;
///
/// let fence = SqliteFence::new("orders");
/// fence.migrate(&pool).await?;
///
/// let mut tx = fence.begin(&pool, &token).await?; // Fails if the token is stale.
/// let quantity: i64 =
///     sqlx::query_scalar("SELECT quantity FROM stock WHERE id = 42").fetch_one(&mut *tx).await?;
/// sqlx::query("UPDATE stock SET quantity = ? WHERE id = 42")
///     .bind(quantity - 1)
///     .execute(&mut *tx)
///     .await?;
/// tx.commit().await?;
/// # } Ok(()) }
/// ```
///
/// # How it works
///
/// 1. Once per hold, the *claim* raises the mark in a separate transaction. Inside the data transaction,
///    it would block the hold's other transactions. If there are none, `PgFence::sequential` saves the
///    separate transaction.
/// 2. Each transaction starts with a *mark check*, which requires the mark to equal the token and locks it
///    until the transaction ends. A newer holder's claim waits for that, so its reads see everything that
///    was committed. Transactions that begin later wait for the claim.
///
/// Statements outside a `FencedTx` are not fenced, and neither are effects outside the database.
///
/// The mark check takes a shared lock, so the transactions of one hold can run concurrently. A claim first reads the
/// mark without a lock, so it never waits for a transaction of its own hold. Neither applies to SQLite, which has one
/// writer at a time.
///
/// Every isolation level is safe, because no snapshot is older than the claim. At REPEATABLE READ and SERIALIZABLE,
/// PostgreSQL reports a mark that changed after the snapshot as a serialization failure (40001). The mark check turns
/// that into [`Stale`](FenceError::Stale). If one of your own statements gets it, roll back and retry as usual.
///
/// # Waiting for a claim
///
/// Transactions that begin while a claim is waiting normally queue behind it, and then fail with `Stale`. Some can
/// overtake the claim. That is safe, because the claim then waits for them too, and the new holder reads their writes.
///
/// | Database | Mechanism |
/// |---|---|
/// | PostgreSQL | A shared row lock overtakes a waiting update, so each transaction also takes a shared advisory lock, and a claim the exclusive one. The key is `hashtextextended(resource, <the table's OID>)`, which needs PostgreSQL 11. A transaction can overtake the claim between two of its attempts. |
/// | MySQL, MariaDB | The server grants row locks in order. A transaction that is still queued when an attempt of the claim ends does overtake it. |
/// | SQLite | Writers poll for the write lock. A claim therefore locks a temporary file, `<database>-claim-<hash>`, and transactions for that resource wait for it, at most 5 s. They then continue, and can overtake the claim. |
///
/// In PostgreSQL, a transaction waits behind a claim for at most 5 s, and then fails with SQLSTATE 55P03 instead. This
/// breaks a deadlock that the server cannot see: a stale holder begins a second transaction while it keeps the first
/// open, so the second waits for the claim and the claim for the first. A `sequential` fence has no such limit, and
/// MySQL applies `innodb_lock_wait_timeout`.
///
/// # A frozen holder
///
/// A claim that has to wait does so in attempts, and returns its connection to the pool after each. The claims that a
/// fence and its clones make for one resource take turns, so they use one connection at a time. If the first attempt
/// times out, the fence logs a warning with the blocking sessions.
///
/// | | PostgreSQL | MySQL, MariaDB |
/// |---|---|---|
/// | An attempt lasts | 250 ms, then 500 ms, then 1 s each | 1 s, and each one twice as long as the last |
/// | The claim fails after | `lock_timeout`, or 30 s if none is set; at most `statement_timeout` | `innodb_lock_wait_timeout` |
/// | The error is | SQLSTATE 55P03, with the blocking sessions | 1205, with the possible ones if the user has `PROCESS` |
///
/// In PostgreSQL, a claim also ends a blocking session if its token is older and it has been waiting for its client for
/// 5 s, or for the interval in the setting `leasehold.frozen_timeout`. Both sessions must have logged in as the same
/// user, or the claim's role must have `pg_read_all_stats` and `pg_signal_backend`. A statement that the server is still
/// executing is never interrupted. An uncommitted claim that was made with plain statements does not show its token and
/// is not ended.
///
/// # Lost claims
///
/// A database can lose a claim in a crash or failover. The fence remembers its claims, so the next mark check returns
/// [`NoClaim`](FenceError::NoClaim). Another process that uses the same token may not notice the loss.
///
/// PostgreSQL does not flush the claim to disk (`synchronous_commit = off` for that statement). This is safe because
/// its log is written in order. The tests crash a server in each case:
///
/// | The crash comes | Result |
/// |---|---|
/// | after a commit under the claim | That commit flushed the claim too. |
/// | between the claim and the commit | Both may be lost. The commit fails, so nothing depends on it. |
/// | after reads only | The claim may be lost, and the previous holder can write again. The next transaction gets `NoClaim`. |
///
/// # Old marks
///
/// The fence [prunes](Self::prune) the marks of the names nested in its scope once their tokens are 400 days old. Stale
/// tokens are still rejected. So is the token of a hold that has lasted that long, unless its lock has the scope's own
/// name or is named in [`never_prune`](Self::never_prune).
///
/// - For one token in 127, `begin`, `begin_all`, `begin_within` and `claim` run one batch after the claim, on the same
///   connection. The token must be clock-based and less than a day old. [`check`](Self::check) runs none.
/// - A batch deletes at most 300 marks. It examines the 500 names after the token's own, and the first 500 of that name's groups.
///   A group ends at each of the first six punctuation marks from the scope's separator on, and before a final number. The
///   groups of `orders:eu-7/a1` are `orders:`, `orders:eu-`, `orders:eu-7/` and `orders:eu-7/a`.
/// - That finds the old marks of random names, and of numbers that rise within a group. If 500 names that stay in use sort
///   before those numbers, call [`prune`](Self::prune) too.
/// - A batch gives up if another transaction has a lock that it needs, and logs that at the `debug` level. In MySQL and
///   MariaDB, it can wait for 1 s to create the scope's floor. In SQLite, it waits for the write lock as a claim does, but
///   only if it has marks to delete.
/// - A batch locks only the marks that it deletes, and the floors, which claims read without a lock. If the process freezes
///   during a batch, PostgreSQL ends its session after 5 s. The other databases treat it like any
///   [frozen transaction](crate::FencedTx#stale-holders).
/// - If a batch fails, for example without the `DELETE` privilege, the call continues. The fence and its clones then run no
///   batch for an hour. A process logs one warning for each SQLSTATE.
///
/// # Poolers and autocommit
///
/// `PgBouncer` in transaction mode needs no setting. The fence prepares statements only on a connection where the
/// application has prepared some of its own, and its locks and settings end with the transaction. On other connections,
/// each statement is planned again.
///
/// On MySQL with `autocommit = 0`, a claim commits itself. Like `BEGIN`, it also commits whatever the connection's
/// previous user left open.
///
/// # Galera
///
/// Row locks stay on one node, and the cluster rejects a commit only if another node has changed one of its rows. The
/// fence asks each pool's server once whether it is such a node. If so, a transaction does not lock the mark, but
/// rewrites it when it commits:
///
/// - A claim does not wait for open transactions. Their commits fail, with error 1213 or `InvalidArgument`, and the
///   next `begin` returns `Stale`.
/// - The transactions of one hold can overlap. If two commit on different nodes at once, one fails in the same way.
///   Repeat that transaction.
/// - A claim that loses to a commit on another node is repeated. After 16 attempts, it returns error 1213.
/// - Claims and `begin` wait until their node has caught up. A transaction takes four more round trips, and each
///   commit is a replicated write.
///
/// Group Replication in multi-primary mode gets the same check at the commit, but does not wait for the node to catch
/// up, and is not tested.
#[doc(alias = "DatabaseFence")]
pub struct SqlFence<DB: Dialect> {
    pub(super) scope: Scope,
    pub(super) context: FenceContext,
    /// The resources whose marks are never pruned.
    pub(super) kept: Arc<HashSet<String>>,
    pub(super) last_prune_failure: Arc<LastFailure>,
    database: PhantomData<fn() -> DB>,
}

impl<DB: Dialect> SqlFence<DB> {
    /// Creates a fence for tokens in `scope`. The scope `orders` covers the resources `orders`,
    /// `orders:42` and `orders/42`, and the numbered permits of `orders`, such as `orders#2`.
    ///
    /// A resource is the lock's whole name, including the client's prefix. The lock `lock:orders:42` therefore needs the
    /// scope `lock:orders`.
    #[must_use]
    pub fn new(scope: impl Into<Arc<str>>) -> Self {
        Self {
            scope: Scope::new(scope),
            context: FenceContext::default(),
            kept: Arc::default(),
            last_prune_failure: Arc::default(),
            database: PhantomData,
        }
    }

    /// Claims the token's resource, unless this fence already has, and begins a transaction.
    ///
    /// A claim waits for the open transactions of earlier holds, including those of the calling task, so
    /// end them first. In particular, `tx = fence.begin(…).await?` with a newer token blocks, because
    /// the old `tx` is dropped only after `begin` returns.
    ///
    /// # Errors
    ///
    /// - [`Stale`](FenceError::Stale) or [`Duplicate`](FenceError::Duplicate) if the token is rejected.
    /// - [`NoClaim`](FenceError::NoClaim) if the database has lost the claim. Earlier reads are then
    ///   invalid, and the next call claims again. Only the first caller gets this error, so tasks that
    ///   share a hold and depend on earlier reads should use [`SqlClaim::begin`].
    /// - [`WrongResource`](FenceError::WrongResource) if the token is outside the scope.
    /// - [`NameTooLong`](FenceError::NameTooLong) if the resource name exceeds 1,024 bytes.
    /// - [`Store`](FenceError::Store) if the database fails, or if the claim [gives up waiting](Self#a-frozen-holder).
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the mark may have been raised, but no transaction stays open. In PostgreSQL, MySQL and MariaDB,
    /// a task ends that transaction. A current-thread runtime runs that task only inside `block_on`, as it does sqlx's own rollback.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> { #[cfg(feature = "sqlite")] {
    /// # let (pool, token) = include!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/doctest_setup.rs"));
    /// let fence = SqliteFence::new("orders");
    /// let newer = Token::new("orders:42", token.sequence() + 1, [2; 16])?;
    /// fence.begin(&pool, &newer).await?.commit().await?;
    /// assert!(matches!(fence.begin(&pool, &token).await, Err(FenceError::Stale { .. })));
    /// # } Ok(()) }
    /// ```
    #[doc(alias = "transaction")]
    pub async fn begin(&self, pool: &Pool<DB>, token: &Token) -> Result<FencedTx<DB>, FenceError<Error>> {
        self.begin_with_timeout(pool, token, None).await
    }

    /// Like [`begin`](Self::begin), for a transaction under several locks, such as those of a multi-lock.
    ///
    /// The marks are locked in a fixed order, so transactions with several tokens do not deadlock on them. At least one
    /// token must be in the fence's scope. Each resource is claimed in a transaction of its own, even by a `sequential`
    /// fence.
    ///
    /// # Errors
    ///
    /// See [`begin`](Self::begin). If one token is rejected, others may have been claimed. An empty list, or two
    /// different tokens for one resource, is a [`Store`](FenceError::Store) error with
    /// [`InvalidArgument`](Error::InvalidArgument).
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, some marks may have been raised, but no transaction stays open.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> { #[cfg(feature = "sqlite")] {
    /// # let (pool, token) = include!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/doctest_setup.rs"));
    /// # let tokens = Tokens::from_iter([token, Token::new("orders:43", 7, [1; 16])?]);
    /// // With a multi-lock, `tokens` is `guard.tokens()`.
    /// let mut tx = SqliteFence::new("orders").begin_all(&pool, &tokens).await?;
    /// sqlx::query("UPDATE stock SET quantity = 0 WHERE id IN (42, 43)").execute(&mut *tx).await?;
    /// tx.commit().await?;
    /// # } Ok(()) }
    /// ```
    pub async fn begin_all(
        &self,
        pool: &Pool<DB>,
        tokens: impl AsRef<[Token]>,
    ) -> Result<FencedTx<DB>, FenceError<Error>> {
        let tokens = self.validate_all(tokens.as_ref())?;
        let mut claims = Vec::new();
        for token in tokens.iter() {
            self.raise_and_prune(&self.context.request(pool, token, None)).await?;
            claims.push(SqlClaim::new(&self.context, token));
        }
        let connection = pool.acquire().await.map_err(FenceError::Store)?;
        SqlClaim::begin_on(&claims, pool, connection, None).await
    }

    /// Sets the isolation level of the fence's transactions. The default is the database's own.
    #[must_use]
    pub fn isolation(mut self, isolation: Isolation) -> Self {
        self.context.isolation = isolation;
        self
    }

    /// Keeps the marks in the `fence_mark` table of `schema`, which must exist. In MySQL this names a
    /// database, and in SQLite an attached one. The name is quoted, so pass it as the catalog spells it.
    ///
    /// Services fence each other only if they use the same table. By default, PostgreSQL finds the table
    /// through `search_path`, which can differ between roles. The fence then logs a warning if the schema comes from
    /// `$user` or the role's settings, or if the database has a second `fence_mark`. When you first set a schema, name
    /// the one that has the marks.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # #[cfg(feature = "postgres")] {
    /// let fence = PgFence::new("orders").schema("shop");
    /// assert!(fence.migration().contains(r#"CREATE TABLE IF NOT EXISTS "shop".fence_mark"#));
    /// # }
    /// ```
    #[must_use]
    pub fn schema(mut self, schema: &str) -> Self {
        self.context.table = MarkTable::in_schema(schema, DB::SYNTAX.quote);
        // The claims that a clone has made are in another table.
        self.context.cache = Arc::default();
        self.context.claim_queues = Arc::default();
        self.last_prune_failure = Arc::default();
        self
    }

    /// Fences a transaction that you have opened, with one token or several. Call it before any other statement.
    ///
    /// It takes the place of the usual [`begin`](Self::begin) when other code opens the transaction.
    ///
    /// It claims each resource and locks its mark until the transaction ends. At least one token must be in the fence's
    /// scope. In PostgreSQL, MySQL and MariaDB it calls `fence_check`, which [`migrate`](Self::migrate) installs.
    ///
    /// Unlike with [`begin`](Self::begin), the claim is part of the transaction:
    ///
    /// - It needs no transaction of its own, which saves round trips for a hold with one transaction.
    /// - The hold's other transactions wait until the claim is committed. On Galera, they never overlap.
    /// - A rollback undoes the claim, so discard what the transaction has read. A lost claim is not reported.
    /// - It waits for the previous holder on the transaction's connection.
    ///
    /// # Errors
    ///
    /// See [`begin`](Self::begin) and [`begin_all`](Self::begin_all). Drop the transaction after
    /// [any error or timeout](FencedTx#errors-that-end-the-transaction).
    ///
    /// A check that has to claim fails with SQLSTATE `LH004` if the transaction's snapshot could miss the previous
    /// holder's last commit: in PostgreSQL at REPEATABLE READ and above, and in MySQL and MariaDB after another
    /// statement, unless the session is at READ COMMITTED. To avoid that, call [`claim`](Self::claim) before you open
    /// the transaction.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, drop the transaction too. As with any query, the database finishes the statement
    /// before the connection can be used again.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> { #[cfg(feature = "sqlite")] {
    /// # let (pool, token) = include!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/doctest_setup.rs"));
    /// let mut tx = pool.begin().await?;
    /// SqliteFence::new("orders").check(&mut tx, &token).await?;
    /// sqlx::query("UPDATE stock SET quantity = quantity - 1 WHERE id = 42").execute(&mut *tx).await?;
    /// tx.commit().await?;
    /// # } Ok(()) }
    /// ```
    #[doc(alias = "fence_check")]
    pub async fn check(
        &self,
        tx: &mut Transaction<'_, DB>,
        tokens: impl AsRef<[Token]>,
    ) -> Result<(), FenceError<Error>> {
        let tokens = self.validate_all(tokens.as_ref())?;
        DB::check(tx, &self.context.table, &tokens).await
    }

    /// Claims the token's resource without opening a transaction. Use it to shut out earlier holders
    /// before there is anything to read. The usual [`begin`](Self::begin) makes the claim itself.
    ///
    /// It asks the database each time, but does not keep the mark locked. To fence a transaction with a second token,
    /// use [`begin_all`](Self::begin_all).
    ///
    /// # Errors
    ///
    /// See [`begin`](Self::begin).
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the mark may have been raised.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> { #[cfg(feature = "sqlite")] {
    /// # let (pool, token) = include!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/doctest_setup.rs"));
    /// let claim = SqliteFence::new("orders").claim(&pool, &token).await?;
    /// assert_eq!(claim.token(), &token);
    /// # } Ok(()) }
    /// ```
    pub async fn claim(&self, pool: &Pool<DB>, token: &Token) -> Result<SqlClaim<DB>, FenceError<Error>> {
        self.validate(token)?;
        let raised = raise_mark(&self.context, &self.context.request(pool, token, None)).await?;
        let claim = SqlClaim::new(&self.context, token);
        match raised {
            Some(connection) => drop(self.prune_if_due(connection, token).await),
            // The cache cannot know whether another process has claimed since.
            None => claim.confirm(pool).await?,
        }
        Ok(claim)
    }

    async fn begin_with_timeout(
        &self,
        pool: &Pool<DB>,
        token: &Token,
        timeout: Option<Duration>,
    ) -> Result<FencedTx<DB>, FenceError<Error>> {
        self.validate(token)?;
        let request = self.context.request(pool, token, timeout);
        if self.context.sequential
            && !self.context.is_confirmed(token)
            // A batch runs between a separate claim and the transaction.
            && self.prefix_to_prune(token).is_none()
            && let Some(tx) = self.begin_with_claim(&request).await.map_err(FenceError::Store)?
        {
            return Ok(tx);
        }
        // Use one connection for the claim and the transaction, because the pool spends a round trip on
        // testing each connection that it hands out or takes back.
        let connection = match self.raise_and_prune(&request).await? {
            Some(connection) => connection,
            None => pool.acquire().await.map_err(FenceError::Store)?,
        };
        SqlClaim::begin_on(&[SqlClaim::new(&self.context, token)], pool, connection, timeout).await
    }

    /// Claims the token, unless this fence already has. Returns the connection of that claim if it is still usable.
    async fn raise_and_prune(
        &self,
        request: &Request<DB>,
    ) -> Result<Option<PoolConnection<DB>>, FenceError<Error>> {
        let Some(connection) = raise_mark(&self.context, request).await? else { return Ok(None) };
        Ok(self.prune_if_due(connection, &request.token).await)
    }

    /// Returns `None` if the claim needs a transaction of its own.
    async fn begin_with_claim(&self, request: &Request<DB>) -> Result<Option<FencedTx<DB>>, Error> {
        if self.context.needs_table_check() {
            let mut connection = request.pool.acquire().await?;
            let context = self.context.clone();
            FinishOnDrop::new(async move { context.check_table::<DB>(&mut connection).await }).await;
        }
        let Some(tx) = DB::begin_with_claim(request).await? else { return Ok(None) };
        // The claim is not committed yet. If it never is, the next mark check reports it as lost.
        self.context.cache.record(&request.token);
        Ok(Some(FencedTx::new(tx, SqlClaim::new(&self.context, &request.token))))
    }

    fn validate(&self, token: &Token) -> Result<(), FenceError<Error>> {
        self.scope.check(token)?;
        check_name(token)
    }

    /// Returns the tokens in the order in which their marks are locked.
    fn validate_all(&self, tokens: &[Token]) -> Result<Tokens, FenceError<Error>> {
        let invalid = |message: &str| FenceError::Store(Error::InvalidArgument(message.to_owned()));
        let tokens: Tokens = tokens.iter().cloned().collect();
        let first = tokens.first().ok_or_else(|| invalid("a fenced transaction needs at least one token"))?;
        // A multi-lock can span scopes, and a further token only adds protection.
        let in_scope = tokens.iter().find(|token| self.scope.check::<Error>(token).is_ok());
        self.scope.check(in_scope.unwrap_or(first))?;
        tokens.iter().try_for_each(check_name)?;
        if tokens.windows(2).any(|pair| pair[0].resource() == pair[1].resource()) {
            return Err(invalid("two different tokens have the same resource"));
        }
        Ok(tokens)
    }
}

fn check_name(token: &Token) -> Result<(), FenceError<Error>> {
    let length = token.resource().len();
    if length > MAX_NAME_BYTES {
        return Err(FenceError::NameTooLong { length, limit: MAX_NAME_BYTES });
    }
    // A mark with such a name would act as a pruning floor, and reject the tokens of other locks.
    if token.resource().starts_with(TABLE_FLOOR) {
        let message = format!("resource names that start with {TABLE_FLOOR:?} are reserved");
        return Err(FenceError::Store(Error::InvalidArgument(message)));
    }
    Ok(())
}

#[cfg(feature = "postgres")]
impl SqlFence<sqlx::Postgres> {
    /// Makes the first transaction of a hold contain the claim, which saves one transaction per hold.
    ///
    /// Use this only if all transactions of a hold go through this fence or its clones, one at a time.
    /// Otherwise a second transaction waits for the first to end, which deadlocks if the first is waiting
    /// for it. PostgreSQL cannot detect that deadlock, and the fence cannot prevent it: no row lock is shared within
    /// one holder but excludes other holders, and a timeout would fail valid programs whose transactions overlap.
    ///
    /// Rolling back or dropping the first transaction keeps the claim. The claim is lost if the connection
    /// breaks, or if you commit after a failed statement. Reads made in that transaction are then invalid,
    /// and the next transaction returns [`NoClaim`](FenceError::NoClaim), unless another process or task has claimed
    /// with the same token in between. A write by the previous holder can then go unnoticed.
    ///
    /// `BEGIN`, the claim and a savepoint are sent as one message, and a rollback returns to the savepoint and commits.
    /// Call [`FencedTx::limit`] before the first query, because a failed statement undoes later settings while the mark
    /// stays locked. The claim is usually a prepared statement, and a session that lacks it logs one error on the
    /// server before it is prepared.
    ///
    /// The claim still uses a separate transaction if it has to wait or [prunes](Self#old-marks). It also does at REPEATABLE READ and SERIALIZABLE,
    /// because the snapshot could miss the previous holder's last commit. The other databases have no such option: a
    /// claim takes several statements in MySQL and MariaDB, and needs no round trip in SQLite.
    ///
    /// # Examples
    ///
    /// ```no_run
    /// # use leasehold_fencing::*;
    /// # #[cfg(feature = "postgres")]
    /// # async fn run(pool: sqlx::PgPool, token: Token) -> Result<(), Box<dyn std::error::Error>> {
    /// let fence = PgFence::new("orders").sequential();
    /// let mut tx = fence.begin(&pool, &token).await?;
    /// sqlx::query("UPDATE stock SET quantity = quantity - 1 WHERE id = 42").execute(&mut *tx).await?;
    /// tx.commit().await?;
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn sequential(mut self) -> Self {
        self.context.sequential = true;
        self
    }

    /// Like [`begin`](Self::begin), but limits each statement, lock wait and idle period to `remaining`. A
    /// shorter timeout of the session stays in effect.
    ///
    /// Pass the remaining lease. If the holder freezes, the database then ends its transaction, even if the next holder
    /// [may not](Self#a-frozen-holder). The limits also apply to a live holder, whose lease is renewed meanwhile. This
    /// takes no extra round trip.
    ///
    /// # Errors
    ///
    /// See [`begin`](Self::begin). A statement that times out fails with SQLSTATE 57014 or 55P03. An idle
    /// timeout closes the session.
    ///
    /// # Cancel safety
    ///
    /// See [`begin`](Self::begin).
    ///
    /// # Examples
    ///
    /// ```no_run
    /// # use leasehold_fencing::*;
    /// # #[cfg(feature = "postgres")]
    /// # async fn run(pool: sqlx::PgPool, guard: &dyn Holding) -> Result<(), Box<dyn std::error::Error>> {
    /// let fence = PgFence::new("orders");
    /// let tx = fence.begin_within(&pool, &guard.token(), guard.remaining()).await?;
    /// # Ok(()) }
    /// ```
    #[doc(alias = "begin_timeout")]
    pub async fn begin_within(
        &self,
        pool: &Pool<sqlx::Postgres>,
        token: &Token,
        remaining: Duration,
    ) -> Result<FencedTx<sqlx::Postgres>, FenceError<Error>> {
        self.begin_with_timeout(pool, token, Some(remaining)).await
    }
}

impl<DB: Dialect> Clone for SqlFence<DB> {
    fn clone(&self) -> Self {
        Self {
            scope: self.scope.clone(),
            context: self.context.clone(),
            kept: Arc::clone(&self.kept),
            last_prune_failure: Arc::clone(&self.last_prune_failure),
            database: PhantomData,
        }
    }
}

impl<DB: Dialect> fmt::Debug for SqlFence<DB> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SqlFence")
            .field("scope", &self.scope)
            .field("table", &self.context.table.to_string())
            .field("isolation", &self.context.isolation)
            .finish_non_exhaustive()
    }
}

//! The fence that keeps its marks in the `fence_mark` table.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use sqlx::pool::PoolConnection;
use sqlx::{Error, Pool};

use super::dialect::{Dialect, Request};
use super::finish_on_drop::FinishOnDrop;
use super::isolation::Isolation;
use super::mark_table::MarkTable;
use super::migrate::{create_table, install_function};
use super::prune::prune;
use super::transaction::{FenceContext, FencedTx, MAX_ATTEMPTS, SqlClaim};
use crate::error::FenceError;
use crate::scope::Scope;
use crate::token::Token;
use crate::verdict::Verdict;

/// The maximum length of a resource name, set by the `resource` column in MySQL.
const MAX_NAME_BYTES: usize = 1024;

/// A fence for data in a SQL database. It opens a [`FencedTx`] only for the newest token of a resource.
///
/// Create one fence per process and kind of data, and share it by cloning. Clones share a cache of
/// confirmed claims, which is how a lost claim is detected. The fence needs the table created by
/// [`migrate`](Self::migrate).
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
/// Transactions that begin while a claim is waiting queue behind it, and then fail with `Stale`.
///
/// | Database | Mechanism |
/// |---|---|
/// | PostgreSQL | A shared row lock overtakes a waiting update, so each transaction also takes a shared advisory lock, and a claim the exclusive one. The key is `hashtextextended(resource, <the table's OID>)`, which needs PostgreSQL 11. |
/// | MySQL, MariaDB | The server grants row locks in order. |
/// | SQLite | Writers poll for the write lock. A claim therefore locks a temporary file, `<database>-claim-<hash>`, and transactions for that resource wait for it, at most 5 s. |
///
/// In PostgreSQL, a transaction waits behind a claim for at most 5 s, and then fails with SQLSTATE 55P03 instead. This
/// breaks a deadlock that the server cannot see: a stale holder begins a second transaction while it keeps the first
/// open, so the second waits for the claim and the claim for the first. A `sequential` fence has no such limit, and
/// MySQL applies `innodb_lock_wait_timeout`.
///
/// Services on older releases of this crate and upgraded ones fence each other, but this ordering applies only between
/// upgraded services.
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
/// - The transactions of one hold can overlap. If two commit on different nodes at once, one fails with 1213. Repeat
///   that transaction.
/// - A claim that loses to a commit on another node is repeated. After 16 attempts, it returns error 1213.
/// - Claims and `begin` wait until their node has caught up. A transaction takes three more round trips, and each
///   commit is a replicated write.
///
/// Group Replication in multi-primary mode gets the same check at the commit, but does not wait for the node to catch
/// up, and is not tested.
#[doc(alias = "DatabaseFence")]
pub struct SqlFence<DB: Dialect> {
    scope: Scope,
    context: FenceContext,
    database: PhantomData<fn() -> DB>,
}

impl<DB: Dialect> SqlFence<DB> {
    /// Creates a fence for tokens in `scope`. The scope `orders` covers the resources `orders`,
    /// `orders:42` and `orders/42`.
    ///
    /// If the lock client has a key prefix, the scope must start with it.
    #[must_use]
    pub fn new(scope: impl Into<Arc<str>>) -> Self {
        Self { scope: Scope::new(scope), context: FenceContext::default(), database: PhantomData }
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
        self
    }

    /// Returns [`Dialect::MIGRATION`] for this fence's [`schema`](Self::schema). It creates only the table; the
    /// [`migration`](crate::migration) module also has the statement that installs `fence_check`.
    #[must_use]
    pub fn migration(&self) -> String {
        self.context.table.qualify(DB::MIGRATION)
    }

    /// Creates the `fence_mark` table and, except in SQLite, `fence_check`, if they do not exist.
    ///
    /// Every service can call this at every start. Concurrent calls succeed, and once the table exists, the
    /// call needs no right to create anything and waits for no transaction.
    ///
    /// If the database refuses to install `fence_check`, this logs a warning and succeeds. If your service depends on
    /// the function, call [`migrate_strict`](Self::migrate_strict) instead.
    ///
    /// # Errors
    ///
    /// Returns the database's error if the table cannot be created or the connection fails.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> { #[cfg(feature = "sqlite")] {
    /// # let (pool, token) = include!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/doctest_setup.rs"));
    /// SqliteFence::new("orders").migrate(&pool).await?;
    /// # } Ok(()) }
    /// ```
    #[doc(alias = "create_table")]
    pub async fn migrate(&self, pool: &Pool<DB>) -> Result<(), Error> {
        self.migrate_table(pool).await?;
        match self.migrate_function(pool).await {
            Err(Error::Database(error)) => {
                tracing::warn!(
                    %error,
                    "cannot install fence_check, which SqlFence::check and calls from SQL need; run the migration \
                     with a role that may create it, and let this role execute it"
                );
                Ok(())
            }
            result => result,
        }
    }

    /// Like [`migrate`](Self::migrate), but also fails if `fence_check` is missing and cannot be installed.
    ///
    /// # Errors
    ///
    /// Returns the database's error. In MySQL and MariaDB, a procedure that the user may not execute counts as missing.
    ///
    /// # Examples
    ///
    /// ```no_run
    /// # use leasehold_fencing::*;
    /// # #[cfg(feature = "postgres")]
    /// # async fn run(pool: sqlx::PgPool) -> Result<(), Box<dyn std::error::Error>> {
    /// PgFence::new("orders").migrate_strict(&pool).await?;
    /// # Ok(()) }
    /// ```
    pub async fn migrate_strict(&self, pool: &Pool<DB>) -> Result<(), Error> {
        self.migrate_table(pool).await?;
        self.migrate_function(pool).await
    }

    async fn migrate_table(&self, pool: &Pool<DB>) -> Result<(), Error> {
        let mut connection = pool.acquire().await?;
        let fence = self.clone();
        let migrate = FinishOnDrop::new(async move {
            create_table::<DB>(&mut connection, &fence.context.table).await?;
            fence.check_table(&mut connection).await;
            Ok(())
        });
        migrate.await
    }

    async fn migrate_function(&self, pool: &Pool<DB>) -> Result<(), Error> {
        let mut connection = pool.acquire().await?;
        let table = self.context.table.clone();
        FinishOnDrop::new(async move { install_function::<DB>(&mut connection, &table).await }).await
    }

    /// Deletes the marks of all tokens that were issued more than `age` ago, and returns their number.
    ///
    /// It applies to the whole table, not only to this fence's scope. It keeps the marks of plain tokens
    /// (1, 2, 3, …), which have no age, and marks that an open transaction has locked.
    ///
    /// The table records the highest sequence that was deleted, and rejects all clock-based tokens up to it as
    /// [`Stale`](FenceError::Stale). That includes a hold that is still valid, so choose an `age` well above
    /// your longest hold. Releases without this method ignore that record, so upgrade every service that uses
    /// the table first.
    ///
    /// The record is a floor above the highest deleted sequence, in the row whose `resource` is empty. It does not
    /// reject plain tokens (below 10^15), so do not mix both kinds for one lock.
    ///
    /// It works in transactions of 500 marks, and needs MySQL 8.0 or MariaDB 10.6 on those databases.
    ///
    /// # Errors
    ///
    /// Returns the database's error.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, some marks may have been deleted.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # use std::time::Duration;
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> { #[cfg(feature = "sqlite")] {
    /// # let (pool, _) = include!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/doctest_setup.rs"));
    /// let fence = SqliteFence::new("orders");
    /// let issued_in_2020 = Token::new("orders:42", 1_600_000_000_000_000, [1; 16])?;
    /// fence.claim(&pool, &issued_in_2020).await?;
    /// assert_eq!(fence.prune(&pool, Duration::from_secs(30 * 86_400)).await?, 1);
    /// # } Ok(()) }
    /// ```
    #[doc(alias("cleanup", "delete_old_marks"))]
    pub async fn prune(&self, pool: &Pool<DB>, age: Duration) -> Result<u64, Error> {
        prune(pool, &self.context.table, age).await
    }

    /// Claims the token's resource, unless this fence already has, and begins a transaction.
    ///
    /// A claim waits for the open transactions of earlier holds, including those of the calling task, so
    /// end them first. In particular, `tx = fence.begin(…).await?` with a newer token deadlocks, because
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
    /// - [`Store`](FenceError::Store) if the database fails.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the mark may have been raised, but no transaction stays open.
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

    /// Claims the token's resource without opening a transaction. Use it to shut out earlier holders
    /// before there is anything to read.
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
        if !self.is_confirmed(token) {
            let connection = pool.acquire().await.map_err(FenceError::Store)?;
            self.claim_on(connection, &self.context.request(pool, token, None)).await?;
        }
        Ok(SqlClaim::new(&self.context, token))
    }

    async fn begin_with_timeout(
        &self,
        pool: &Pool<DB>,
        token: &Token,
        timeout: Option<Duration>,
    ) -> Result<FencedTx<DB>, FenceError<Error>> {
        self.validate(token)?;
        let request = self.context.request(pool, token, timeout);
        if self.context.sequential && !self.is_confirmed(token) {
            if self.needs_table_check() {
                let (mut connection, fence) =
                    (pool.acquire().await.map_err(FenceError::Store)?, self.clone());
                FinishOnDrop::new(async move { fence.check_table(&mut connection).await }).await;
            }
            let tx = DB::begin_with_claim(&request).await.map_err(FenceError::Store)?;
            if let Some(tx) = tx {
                // The claim is not committed yet. If it never is, the next mark check reports it as lost.
                self.context.cache.record(token);
                return Ok(FencedTx::new(tx, SqlClaim::new(&self.context, token), true, None));
            }
        }
        // Use one connection for the claim and the transaction, because the pool spends a round trip on
        // testing each connection that it hands out or takes back.
        let connection = pool.acquire().await.map_err(FenceError::Store)?;
        let connection = self.claim_on(connection, &request).await?;
        SqlClaim::new(&self.context, token).begin_on(connection, &request).await
    }

    /// Raises the mark, unless this fence already has, and returns the connection.
    async fn claim_on(
        &self,
        mut connection: PoolConnection<DB>,
        request: &Request<DB>,
    ) -> Result<PoolConnection<DB>, FenceError<Error>> {
        if self.is_confirmed(&request.token) {
            return Ok(connection);
        }
        let (fence, request) = (self.clone(), request.clone());
        let claim = FinishOnDrop::new(async move {
            fence.check_table(&mut connection).await;
            fence.raise_mark(&mut connection, &request).await?;
            Ok(connection)
        });
        claim.await
    }

    fn needs_table_check(&self) -> bool {
        !self.context.table.has_schema() && !self.context.table_checked.load(Ordering::Relaxed)
    }

    async fn check_table(&self, connection: &mut DB::Connection) {
        if self.needs_table_check() && !self.context.table_checked.swap(true, Ordering::Relaxed) {
            DB::warn_if_table_is_ambiguous(connection).await;
        }
    }

    fn validate(&self, token: &Token) -> Result<(), FenceError<Error>> {
        self.scope.check(token)?;
        let length = token.resource().len();
        if length > MAX_NAME_BYTES {
            return Err(FenceError::NameTooLong { length, limit: MAX_NAME_BYTES });
        }
        Ok(())
    }

    /// A token that is stale according to the cache is still sent to the database, so that the error
    /// contains the current mark.
    fn is_confirmed(&self, token: &Token) -> bool {
        self.context.cache.check(token) == Verdict::Same
    }

    /// At REPEATABLE READ and above, concurrent claims can conflict. Each conflict means that another
    /// claim succeeded, so this retries until the token is accepted or rejected.
    async fn raise_mark(
        &self,
        connection: &mut DB::Connection,
        request: &Request<DB>,
    ) -> Result<(), FenceError<Error>> {
        let token = &request.token;
        for attempt in 1.. {
            match DB::claim(connection, request).await {
                Ok(true) => break,
                Ok(false) => {
                    let mark = DB::read_mark(connection, request).await;
                    FenceError::unless_claimed(token, mark.map_err(FenceError::Store)?)?;
                    break;
                }
                Err(error) if DB::is_conflict(&error) && attempt < MAX_ATTEMPTS => {}
                Err(error) => return Err(FenceError::Store(error)),
            }
        }
        self.context.cache.record(token);
        Ok(())
    }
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
    /// At REPEATABLE READ and SERIALIZABLE, the claim still uses a separate transaction, because a snapshot taken
    /// before the claim's wait would miss the previous holder's last commit. The other databases have no such option: a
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

    /// Like [`begin`](Self::begin), but limits each statement, lock wait and idle period to `remaining`.
    ///
    /// Pass the remaining lease. If the holder freezes, the database then ends its transaction, which
    /// bounds the next holder's wait. This takes no extra round trip.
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
        Self { scope: self.scope.clone(), context: self.context.clone(), database: PhantomData }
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

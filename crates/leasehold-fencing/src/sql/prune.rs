//! Deletes all old marks of a scope or of the table, at the user's request.

use std::sync::Arc;
use std::time::Duration;

use sqlx::pool::PoolConnection;
use sqlx::{Error, Pool};

use super::dialect::Dialect;
use super::fence::SqlFence;
use super::finish_on_drop::FinishOnDrop;
use super::isolation::Isolation;
use super::old_marks::OldMarks;

/// The number of marks deleted in one transaction.
const BATCH_SIZE: usize = 500;

/// The number of marks examined in one transaction. No index covers the sequence, so without this limit the search for
/// old marks would keep its connection while it reads the whole scope.
const SEARCH_SIZE: usize = 5000;

impl<DB: Dialect> SqlFence<DB> {
    /// Deletes the marks in this fence's scope whose tokens were issued more than `age` ago, and returns their number.
    ///
    /// The fence does this [automatically](Self#old-marks) with an age of 400 days. Call it to delete marks sooner, or if
    /// the fence is used only for [`check`](Self::check).
    ///
    /// It keeps these marks:
    ///
    /// - That of the lock with the scope's own name, which is typically a leader's, and those of its numbered permits.
    /// - Those named in [`never_prune`](Self::never_prune).
    /// - Those that an open transaction has locked.
    /// - Those of plain tokens (1, 2, 3, …), which have no age.
    ///
    /// The table records a *floor* above the highest deleted sequence. If a resource in the scope has no mark, its
    /// clock-based tokens below the floor are [`Stale`](crate::FenceError::Stale). The database cannot tell whether
    /// such a hold is still valid, so choose an `age` well above the longest hold, or keep the marks of held locks.
    /// `claim_or_repair` gets a valid holder past the floor. The floor does not reject plain
    /// tokens (below 10^15), so do not mix both kinds for one lock.
    ///
    /// `age` must also exceed the longest hold plus the longest wait for a mark, which in MySQL is
    /// `innodb_lock_wait_timeout` for each token. Otherwise a waiting claim can miss a newer mark that is written and
    /// pruned meanwhile, and accept a stale token.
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
        let mut total = 0;
        for prefix in self.scope.prefixes() {
            total += self.prune_prefix(pool, age, prefix).await?;
        }
        Ok(total)
    }

    /// Like [`prune`](Self::prune), but for every resource in the table, whatever its scope.
    ///
    /// This includes the marks of leaders, unless they are named in [`never_prune`](Self::never_prune). Choose an `age`
    /// well above the longest hold of any service that uses the table.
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
    /// ```no_run
    /// # use leasehold_fencing::*;
    /// # use std::time::Duration;
    /// # #[cfg(feature = "postgres")]
    /// # async fn run(pool: sqlx::PgPool, fence: PgFence) -> Result<(), Box<dyn std::error::Error>> {
    /// fence.prune_whole_table(&pool, Duration::from_secs(365 * 86_400)).await?;
    /// # Ok(()) }
    /// ```
    pub async fn prune_whole_table(&self, pool: &Pool<DB>, age: Duration) -> Result<u64, Error> {
        self.prune_prefix(pool, age, String::new()).await
    }

    /// Adds `resources` to those whose marks this fence never prunes. Their holders can write however long they hold
    /// the lock.
    ///
    /// Name the locks that can be held for long, in every fence whose scope covers them, because each fence also prunes
    /// [automatically](Self#old-marks). For a call of [`prune`](Self::prune), you can also pass the keys of all locks that are
    /// held at the moment, from the lock client's `list`, to a clone of the fence.
    ///
    /// # Examples
    ///
    /// ```
    /// # use leasehold_fencing::*;
    /// # #[cfg(feature = "postgres")]
    /// let fence = PgFence::new("orders").never_prune(["orders:leader"]);
    /// ```
    #[must_use]
    pub fn never_prune(mut self, resources: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Arc::make_mut(&mut self.kept).extend(resources.into_iter().map(Into::into));
        self
    }

    async fn prune_prefix(&self, pool: &Pool<DB>, age: Duration, prefix: String) -> Result<u64, Error> {
        let mut total = 0;
        let mut next = Some(prefix.clone());
        let marks = self.old_marks(age, prefix);
        while let Some(after) = next {
            let batch = run_batch(pool.acquire().await?, marks.clone(), after);
            let count;
            (count, next) = FinishOnDrop::with_locks::<DB>(batch).await?;
            total += count;
        }
        Ok(total)
    }
}

/// Deletes the next marks that follow `after` in one transaction. Returns their number, and the name after which the next
/// batch starts, if any are left.
async fn run_batch<DB: Dialect>(
    connection: PoolConnection<DB>,
    marks: OldMarks,
    after: String,
) -> Result<(u64, Option<String>), Error> {
    // At higher levels, MySQL would keep every row locked that the search has visited.
    let mut tx = DB::begin(connection, Isolation::ReadCommitted, None).await?;
    let end = marks.end_of_search::<DB>(&mut tx, &after, SEARCH_SIZE).await?;
    let locked = marks.lock_range::<DB>(&mut tx, &after, end.as_deref(), BATCH_SIZE).await?;
    let last_of_full_batch = locked.get(BATCH_SIZE - 1).map(|(resource, _)| resource.clone());
    let mut count = 0;
    if let Some(deletion) = marks.deletion(locked) {
        deletion.raise_floors::<DB>(&mut tx).await?;
        count = deletion.execute::<DB>(&mut tx).await?;
    }
    tx.commit().await?;
    Ok((count, last_of_full_batch.or(end)))
}

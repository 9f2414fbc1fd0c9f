//! Deletes old marks. [`MarkTable`] describes the floors that take their place.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use sqlx::pool::PoolConnection;
use sqlx::{Error, Pool, Transaction};

use super::dialect::Dialect;
use super::fence::SqlFence;
use super::finish_on_drop::FinishOnDrop;
use super::isolation::Isolation;
use super::mark_table::{FLOORS_END, HIGHEST_FLOOR, MIN_CLOCK_SEQUENCE, MarkTable, TABLE_FLOOR};
use super::statement::Statement;

/// The number of marks deleted in one transaction.
const BATCH_SIZE: usize = 500;

/// The number of marks examined in one transaction. No index covers the sequence, so without this limit the search for
/// old marks would keep its connection while it reads the whole scope.
const SEARCH_SIZE: usize = 5000;

/// The limit for each statement, lock wait and idle period of a background batch in PostgreSQL.
const BACKGROUND_TIMEOUT: Duration = Duration::from_secs(5);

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
        let mut next = Some(self.first_batch(age, prefix));
        while let Some(batch) = next {
            let count;
            (count, next) = batch.run(pool, Priority::Normal).await?;
            total += count;
        }
        Ok(total)
    }

    pub(super) fn first_batch(&self, age: Duration, prefix: String) -> Batch {
        Batch {
            table: self.context.table.clone(),
            kept: Arc::clone(&self.kept),
            // The clock only selects the marks. The floor comes from the marks themselves, so a wrong clock can
            // neither admit a stale token nor reject a future one.
            cutoff: i64::try_from(unix_time().saturating_sub(age).as_micros()).unwrap_or(i64::MAX),
            after: prefix.clone(),
            prefix,
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "sequences are wall-clock times")]
pub(super) fn unix_time() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// Whether a batch waits for other transactions as usual, or gives way to them.
#[derive(Clone, Copy)]
pub(super) enum Priority {
    Normal,
    Background,
}

impl Priority {
    async fn begin<DB: Dialect>(
        self,
        connection: PoolConnection<DB>,
    ) -> Result<Transaction<'static, DB>, Error> {
        let timeout = match self {
            Self::Normal => None,
            // A deferred transaction takes the write lock only if it finds marks to delete. If another one has written
            // meanwhile or has the lock, it then fails with `SQLITE_BUSY` instead of waiting on a pooled connection.
            Self::Background if is_sqlite::<DB>() => return Transaction::begin(connection, None).await,
            Self::Background => Some(BACKGROUND_TIMEOUT),
        };
        // At higher levels, MySQL would keep every row locked that the search has visited.
        DB::begin(connection, Isolation::ReadCommitted, timeout).await
    }
}

/// Returns whether a batch failed only because others were using the pool or SQLite's write lock.
pub(super) fn is_busy<DB: Dialect>(error: &Error) -> bool {
    const SQLITE_BUSY: u32 = 5;
    match error {
        Error::PoolTimedOut => true,
        Error::Database(error) if is_sqlite::<DB>() => {
            let extended_code = error.code().and_then(|code| code.parse::<u32>().ok());
            extended_code.is_some_and(|code| code & 0xff == SQLITE_BUSY)
        }
        _ => false,
    }
}

fn is_sqlite<DB: Dialect>() -> bool {
    DB::NAME == "SQLite"
}

/// The next marks to delete.
#[derive(Clone)]
pub(super) struct Batch {
    table: MarkTable,
    kept: Arc<HashSet<String>>,
    /// The start of the names, which is a scope and a separator. It is empty for the whole table.
    prefix: String,
    /// The sequence below which a mark is old.
    cutoff: i64,
    /// The last name that an earlier batch has visited.
    after: String,
}

impl Batch {
    /// Deletes the marks in one transaction. Returns their number, and the next batch if names are left.
    pub(super) async fn run<DB: Dialect>(
        &self,
        pool: &Pool<DB>,
        priority: Priority,
    ) -> Result<(u64, Option<Self>), Error> {
        let connection = pool.acquire().await?;
        let batch = self.clone();
        FinishOnDrop::new(async move {
            let mut tx = priority.begin(connection).await?;
            let search_end = batch.search_end::<DB>(&mut tx).await?;
            let marks = batch.lock_old_marks::<DB>(&mut tx, search_end.as_deref()).await?;
            let last_of_full_batch = marks.get(BATCH_SIZE - 1).map(|(resource, _)| resource.clone());
            let count = batch.delete(tx, marks).await?;
            Ok((count, last_of_full_batch.or(search_end).map(|after| Self { after, ..batch })))
        })
        .await
    }

    /// Deletes the marks that are not kept, raises the floors above them, and ends the transaction.
    async fn delete<DB: Dialect>(
        &self,
        mut tx: Transaction<'static, DB>,
        mut marks: Vec<(String, i64)>,
    ) -> Result<u64, Error> {
        marks.retain(|(resource, _)| !self.kept.contains(resource));
        let Some(floor) = marks.iter().map(|(_, sequence)| sequence + 1).max() else {
            return tx.rollback().await.map(|()| 0);
        };
        self.raise_floors::<DB>(&mut tx, floor).await?;

        let mut delete = Statement::<DB>::uncached(DB::delete_by_key(&self.table));
        for (index, (resource, _)) in marks.into_iter().enumerate() {
            let prefix = if index == 0 { " WHERE resource IN (" } else { ", " };
            delete.push_value(prefix, DB::ResourceColumn::from(resource))?;
        }
        // Without a condition on another column, MariaDB ignores the index hint.
        delete.push(&format!(") AND seq < {floor}"));
        let count = delete.execute(&mut tx).await?;
        tx.commit().await?;
        Ok(count)
    }

    /// Returns the last name that this batch examines, or `None` if it examines all that are left.
    async fn search_end<DB: Dialect>(
        &self,
        connection: &mut DB::Connection,
    ) -> Result<Option<String>, Error> {
        let mut select = self.select::<DB>(None)?;
        select.push(&format!(" ORDER BY resource LIMIT 1 OFFSET {}", SEARCH_SIZE - 1));
        let last = select.fetch(connection).await?.first().map(DB::decode_resource).transpose()?;
        Ok(last.map(|(resource, _)| resource))
    }

    /// Returns a query for the rows that no earlier batch has visited, up to the name `last` if there is one.
    fn select<DB: Dialect>(&self, last: Option<&str>) -> Result<Statement<DB>, Error> {
        let mut select = Statement::<DB>::uncached(format!("SELECT resource, seq FROM {}", self.table));
        select.push_value(" WHERE resource > ", DB::ResourceColumn::from(self.after.clone()))?;
        // Given two upper bounds, SQLite may end its search of the index at the higher one.
        if let Some(last) = last {
            select.push_value(" AND resource <= ", DB::ResourceColumn::from(last.to_owned()))?;
        } else if let Some(end) = end_of_range(&self.prefix) {
            select.push_value(" AND resource < ", DB::ResourceColumn::from(end))?;
        }
        Ok(select)
    }

    async fn lock_old_marks<DB: Dialect>(
        &self,
        connection: &mut DB::Connection,
        search_end: Option<&str>,
    ) -> Result<Vec<(String, i64)>, Error> {
        let Self { table, cutoff, .. } = self;
        let mut select = self.select::<DB>(search_end)?;
        select.push(&format!(
            " AND seq >= {MIN_CLOCK_SEQUENCE} AND seq < {cutoff} \
             AND NOT (resource >= '{TABLE_FLOOR}' AND resource < '{FLOORS_END}')"
        ));
        if let Some(condition) = DB::has_no_other_lock(table) {
            select.push(&format!(" AND {condition}"));
        }
        select.push(&format!(" ORDER BY resource LIMIT {BATCH_SIZE}{}", DB::SYNTAX.skip_locked));
        select.fetch(connection).await?.iter().map(DB::decode_resource).collect()
    }

    async fn raise_floors<DB: Dialect>(
        &self,
        connection: &mut DB::Connection,
        floor: i64,
    ) -> Result<(), Error> {
        let table = &self.table;
        // This creates or locks the highest floor, so no other prune changes a floor after the next query.
        self.raise_floor::<DB>(connection, HIGHEST_FLOOR, MIN_CLOCK_SEQUENCE).await?;
        let read = format!(
            "SELECT resource, seq FROM {table} WHERE resource IN ('{HIGHEST_FLOOR}', '{TABLE_FLOOR}') \
             ORDER BY resource DESC"
        );
        let rows = Statement::<DB>::uncached(read).fetch(connection).await?;
        let (name, table_floor) = DB::decode_resource(rows.first().ok_or(Error::RowNotFound)?)?;
        let has_table_floor = name == TABLE_FLOOR;

        if !self.prefix.is_empty() {
            if !has_table_floor {
                // From now on the highest floor is too high for other scopes, so save its value for them.
                self.raise_floor::<DB>(connection, TABLE_FLOOR, table_floor).await?;
            }
            self.raise_floor::<DB>(connection, &format!("{TABLE_FLOOR}{}", self.prefix), floor).await?;
        } else if has_table_floor {
            self.raise_floor::<DB>(connection, TABLE_FLOOR, floor).await?;
        }
        self.raise_floor::<DB>(connection, HIGHEST_FLOOR, floor).await
    }

    async fn raise_floor<DB: Dialect>(
        &self,
        connection: &mut DB::Connection,
        name: &str,
        sequence: i64,
    ) -> Result<(), Error> {
        let mut raise = Statement::<DB>::uncached(String::new());
        let [before_name, after_name] = DB::raise_floor(&self.table, sequence);
        raise.push_value(&before_name, DB::ResourceColumn::from(name.to_owned()))?;
        raise.push(&after_name);
        raise.execute(connection).await.map(drop)
    }
}

/// Returns the lowest name above all that start with `prefix`, or `None` if the prefix is empty.
fn end_of_range(prefix: &str) -> Option<String> {
    let mut end = prefix.to_owned();
    let separator = end.pop()?;
    end.push(char::from_u32(u32::from(separator) + 1)?);
    Some(end)
}

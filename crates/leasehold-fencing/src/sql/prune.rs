//! Deletes old marks. [`MarkTable`] describes the floors that take their place.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use sqlx::pool::PoolConnection;
use sqlx::{Error, Pool};

use super::dialect::Dialect;
use super::fence::SqlFence;
use super::finish_on_drop::FinishOnDrop;
use super::isolation::Isolation;
use super::mark_table::{FLOORS_END, HIGHEST_FLOOR, MIN_CLOCK_SEQUENCE, MarkTable, TABLE_FLOOR};
use super::statement::Statement;

/// The number of marks deleted in one transaction.
const BATCH_SIZE: usize = 500;

impl<DB: Dialect> SqlFence<DB> {
    /// Deletes the marks in this fence's scope whose tokens were issued more than `age` ago, and returns their number.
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
    /// Name the locks that can be held for long. You can also pass the keys of all locks that are held at the moment,
    /// from the lock client's `list`, to a clone of the fence just before it prunes.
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
        // The clock only selects the marks. The floor comes from the marks themselves, so a wrong clock can
        // neither admit a stale token nor reject a future one.
        #[expect(clippy::disallowed_methods, reason = "sequences are wall-clock times")]
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let mut batch = Batch {
            table: self.context.table.clone(),
            kept: Arc::clone(&self.kept),
            cutoff: i64::try_from(now.saturating_sub(age).as_micros()).unwrap_or(i64::MAX),
            after: prefix.clone(),
            prefix,
        };
        let mut total = 0;
        loop {
            let delete = FinishOnDrop::new(batch.clone().delete(pool.acquire().await?));
            let Some((count, last)) = delete.await? else { return Ok(total) };
            total += count;
            batch.after = last;
        }
    }
}

/// The next marks to delete.
#[derive(Clone)]
struct Batch {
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
    /// Deletes the marks, and raises the floors above them in the same transaction. Returns their number and the last
    /// name visited, or `None` if no old marks are left.
    async fn delete<DB: Dialect>(
        self,
        connection: PoolConnection<DB>,
    ) -> Result<Option<(u64, String)>, Error> {
        // At higher levels, MySQL would keep every row locked that the search has visited.
        let mut tx = DB::begin(connection, Isolation::ReadCommitted, None).await?;
        let mut marks = self.lock_old_marks::<DB>(&mut tx).await?;
        let Some((last, _)) = marks.last().cloned() else { return tx.rollback().await.map(|()| None) };
        marks.retain(|(resource, _)| !self.kept.contains(resource));
        let Some(floor) = marks.iter().map(|(_, sequence)| sequence + 1).max() else {
            return tx.rollback().await.map(|()| Some((0, last)));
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
        DB::commit(tx).await?;
        Ok(Some((count, last)))
    }

    async fn lock_old_marks<DB: Dialect>(
        &self,
        connection: &mut DB::Connection,
    ) -> Result<Vec<(String, i64)>, Error> {
        let Self { table, cutoff, .. } = self;
        let mut select = Statement::<DB>::uncached(format!(
            "SELECT resource, seq FROM {table} WHERE seq >= {MIN_CLOCK_SEQUENCE} AND seq < {cutoff} \
             AND NOT (resource >= '{TABLE_FLOOR}' AND resource < '{FLOORS_END}')"
        ));
        select.push_value(" AND resource > ", DB::ResourceColumn::from(self.after.clone()))?;
        if let Some(end) = end_of_range(&self.prefix) {
            select.push_value(" AND resource < ", DB::ResourceColumn::from(end))?;
        }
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

//! The statements that find and delete old marks. [`MarkTable`] describes the floors that take their place.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use sqlx::Error;

use super::dialect::Dialect;
use super::fence::SqlFence;
use super::mark_table::{FLOORS_END, HIGHEST_FLOOR, MIN_CLOCK_SEQUENCE, MarkTable, TABLE_FLOOR};
use super::statement::Statement;

/// The name and the sequence of a mark or a floor.
pub(super) type Row = (String, i64);

/// Selects the marks that a prune may delete.
#[derive(Clone)]
pub(super) struct OldMarks {
    table: MarkTable,
    kept: Arc<HashSet<String>>,
    /// The start of the names, which is a scope and a separator. It is empty for the whole table.
    prefix: String,
    /// The sequence below which a mark is old.
    cutoff: i64,
}

impl<DB: Dialect> SqlFence<DB> {
    pub(super) fn old_marks(&self, age: Duration, prefix: String) -> OldMarks {
        OldMarks {
            table: self.context.table.clone(),
            kept: Arc::clone(&self.kept),
            prefix,
            // The clock only selects the marks. The floor comes from the marks themselves, so a wrong clock can
            // neither admit a stale token nor reject a future one.
            cutoff: i64::try_from(unix_time().saturating_sub(age).as_micros()).unwrap_or(i64::MAX),
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "sequences are wall-clock times")]
pub(super) fn unix_time() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

impl OldMarks {
    /// Returns the last of the `count` names that follow `after`, or `None` if there are fewer. The marks need not be old.
    pub(super) async fn end_of_search<DB: Dialect>(
        &self,
        connection: &mut DB::Connection,
        after: &str,
        count: usize,
    ) -> Result<Option<String>, Error> {
        let mut select = Statement::<DB>::uncached(String::new());
        self.push_range(&mut select, after, None)?;
        select.push(&format!(" ORDER BY resource LIMIT 1 OFFSET {}", count - 1));
        Ok(fetch(select, connection).await?.pop().map(|(resource, _)| resource))
    }

    /// Returns at most `limit` old marks that are not kept, from the `count` names after each start. It locks none.
    pub(super) async fn find_after<DB: Dialect>(
        &self,
        connection: &mut DB::Connection,
        starts: impl IntoIterator<Item = String>,
        count: usize,
        limit: usize,
    ) -> Result<Vec<Row>, Error> {
        let mut select = Statement::<DB>::uncached(String::new());
        for (index, start) in starts.into_iter().enumerate() {
            select.push(if index == 0 { "" } else { " UNION ALL " });
            select.push("SELECT resource, seq FROM (");
            self.push_range(&mut select, &start, None)?;
            select.push(&format!(" ORDER BY resource LIMIT {count}) AS examined WHERE {}", self.is_old()));
        }
        select.push(&format!(" LIMIT {}", limit + self.kept.len()));
        let mut found = fetch(select, connection).await?;
        found.retain(|(resource, _)| !self.kept.contains(resource));
        found.truncate(limit);
        Ok(found)
    }

    /// Locks and returns at most `limit` old marks that follow `after`, up to the name `last` if there is one.
    pub(super) async fn lock_range<DB: Dialect>(
        &self,
        connection: &mut DB::Connection,
        after: &str,
        last: Option<&str>,
        limit: usize,
    ) -> Result<Vec<Row>, Error> {
        let mut select = Statement::<DB>::uncached(String::new());
        self.push_range(&mut select, after, last)?;
        self.lock(select, connection, limit).await
    }

    /// Locks and returns those of `marks` that are still old. There must be at least one.
    pub(super) async fn lock_named<DB: Dialect>(
        &self,
        connection: &mut DB::Connection,
        marks: Vec<Row>,
    ) -> Result<Vec<Row>, Error> {
        // SQLite has no row locks. If a mark has been raised since it was read, the deletion's condition spares it.
        if DB::SYNTAX.skip_locked.is_empty() {
            return Ok(marks);
        }
        let limit = marks.len();
        let select = self.select_named(marks.into_iter().map(|(resource, _)| resource))?;
        self.lock::<DB>(select, connection, limit).await
    }

    /// Returns the deletion of those locked marks that are not kept, if there are any.
    pub(super) fn deletion(&self, mut locked: Vec<Row>) -> Option<Deletion<'_>> {
        locked.retain(|(resource, _)| !self.kept.contains(resource));
        let floor = locked.iter().map(|(_, sequence)| sequence + 1).max()?;
        Some(Deletion {
            marks: self,
            names: locked.into_iter().map(|(resource, _)| resource).collect(),
            floor,
        })
    }

    /// Completes `select`, so that it locks old marks and skips those that other transactions have locked.
    async fn lock<DB: Dialect>(
        &self,
        mut select: Statement<DB>,
        connection: &mut DB::Connection,
        limit: usize,
    ) -> Result<Vec<Row>, Error> {
        select.push(&format!(" AND {}", self.is_old()));
        if let Some(condition) = DB::has_no_other_lock(&self.table) {
            select.push(&format!(" AND {condition}"));
        }
        select.push(&format!(" ORDER BY resource LIMIT {limit}{}", DB::SYNTAX.skip_locked));
        fetch(select, connection).await
    }

    /// Returns the condition that a row is an old mark.
    fn is_old(&self) -> String {
        format!(
            "seq >= {MIN_CLOCK_SEQUENCE} AND seq < {} AND NOT (resource >= '{TABLE_FLOOR}' AND resource < '{FLOORS_END}')",
            self.cutoff
        )
    }

    /// Appends a query for the rows that follow `after`, up to the name `last` or the end of the prefix.
    fn push_range<DB: Dialect>(
        &self,
        select: &mut Statement<DB>,
        after: &str,
        last: Option<&str>,
    ) -> Result<(), Error> {
        select.push(&format!("SELECT resource, seq FROM {}", self.table));
        select.push_value(" WHERE resource > ", DB::ResourceColumn::from(after.to_owned()))?;
        // Given two upper bounds, SQLite may end its search of the index at the higher one.
        if let Some(last) = last {
            select.push_value(" AND resource <= ", DB::ResourceColumn::from(last.to_owned()))?;
        } else if let Some(end) = end_of_range(&self.prefix) {
            select.push_value(" AND resource < ", DB::ResourceColumn::from(end))?;
        }
        Ok(())
    }

    fn select_named<DB: Dialect>(
        &self,
        names: impl IntoIterator<Item = String>,
    ) -> Result<Statement<DB>, Error> {
        with_names(format!("SELECT resource, seq FROM {}", self.table), names)
    }
}

/// Marks that the transaction has locked, in order to delete them.
pub(super) struct Deletion<'a> {
    marks: &'a OldMarks,
    names: Vec<String>,
    /// The sequence above that of each mark.
    floor: i64,
}

impl Deletion<'_> {
    /// Returns whether the floor of the prefix already rejects the tokens of these marks. No floor is ever lowered.
    pub(super) async fn is_below_floor<DB: Dialect>(
        &self,
        connection: &mut DB::Connection,
    ) -> Result<bool, Error> {
        let floor = fetch::<DB>(self.marks.select_named([self.floor_name()])?, connection).await?.pop();
        Ok(floor.is_some_and(|(_, sequence)| sequence >= self.floor))
    }

    /// Locks the floors that [`raise_floors`](Self::raise_floors) changes. Fails if another transaction has locked one.
    pub(super) async fn try_lock_floors<DB: Dialect>(
        &self,
        connection: &mut DB::Connection,
    ) -> Result<(), Error> {
        let mut lock = self.marks.select_named::<DB>([HIGHEST_FLOOR.to_owned(), self.floor_name()])?;
        lock.push(DB::SYNTAX.no_wait);
        lock.fetch(connection).await.map(drop)
    }

    pub(super) async fn raise_floors<DB: Dialect>(
        &self,
        connection: &mut DB::Connection,
    ) -> Result<(), Error> {
        // This creates or locks the highest floor, so no other prune changes a floor after the next query.
        self.raise_floor::<DB>(connection, HIGHEST_FLOOR, MIN_CLOCK_SEQUENCE).await?;
        let mut read = self.marks.select_named::<DB>([HIGHEST_FLOOR, TABLE_FLOOR].map(str::to_owned))?;
        read.push(" ORDER BY resource");
        let (name, table_floor) = fetch(read, connection).await?.pop().ok_or(Error::RowNotFound)?;
        let has_table_floor = name == TABLE_FLOOR;

        if !self.marks.prefix.is_empty() {
            if !has_table_floor {
                // From now on the highest floor is too high for other scopes, so save its value for them.
                self.raise_floor::<DB>(connection, TABLE_FLOOR, table_floor).await?;
            }
            self.raise_floor::<DB>(connection, &self.floor_name(), self.floor).await?;
        } else if has_table_floor {
            self.raise_floor::<DB>(connection, TABLE_FLOOR, self.floor).await?;
        }
        self.raise_floor::<DB>(connection, HIGHEST_FLOOR, self.floor).await
    }

    /// Deletes the marks that are still below the floor, which must have been raised. Returns their number.
    pub(super) async fn execute<DB: Dialect>(self, connection: &mut DB::Connection) -> Result<u64, Error> {
        let mut delete = with_names::<DB>(DB::delete_by_key(&self.marks.table), self.names)?;
        // The condition is also needed in MariaDB, which ignores the index hint without one on another column.
        delete.push(&format!(" AND seq < {}", self.floor));
        delete.execute(connection).await
    }

    fn floor_name(&self) -> String {
        format!("{TABLE_FLOOR}{}", self.marks.prefix)
    }

    async fn raise_floor<DB: Dialect>(
        &self,
        connection: &mut DB::Connection,
        name: &str,
        sequence: i64,
    ) -> Result<(), Error> {
        let mut raise = Statement::<DB>::uncached(String::new());
        let [before_name, after_name] = DB::raise_floor(&self.marks.table, sequence);
        raise.push_value(&before_name, DB::ResourceColumn::from(name.to_owned()))?;
        raise.push(&after_name);
        raise.execute(connection).await.map(drop)
    }
}

/// Returns `statement` with a `WHERE` clause for `names`, of which there is at least one.
fn with_names<DB: Dialect>(
    statement: String,
    names: impl IntoIterator<Item = String>,
) -> Result<Statement<DB>, Error> {
    let mut statement = Statement::<DB>::uncached(statement);
    for (index, name) in names.into_iter().enumerate() {
        let prefix = if index == 0 { " WHERE resource IN (" } else { ", " };
        statement.push_value(prefix, DB::ResourceColumn::from(name))?;
    }
    statement.push(")");
    Ok(statement)
}

async fn fetch<DB: Dialect>(
    select: Statement<DB>,
    connection: &mut DB::Connection,
) -> Result<Vec<Row>, Error> {
    select.fetch(connection).await?.iter().map(DB::decode_resource).collect()
}

/// Returns the lowest name above all that start with `prefix`, or `None` if the prefix is empty.
fn end_of_range(prefix: &str) -> Option<String> {
    let mut end = prefix.to_owned();
    let separator = end.pop()?;
    end.push(char::from_u32(u32::from(separator) + 1)?);
    Some(end)
}

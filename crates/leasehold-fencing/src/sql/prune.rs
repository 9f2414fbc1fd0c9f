//! Deletes old marks.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use sqlx::pool::PoolConnection;
use sqlx::{Error, Pool};

use super::dialect::Dialect;
use super::finish_on_drop::FinishOnDrop;
use super::isolation::Isolation;
use super::mark_table::{MIN_CLOCK_SEQUENCE, MarkTable};
use super::statement::Statement;

/// The number of marks deleted in one transaction.
const BATCH_SIZE: usize = 500;

pub(super) async fn prune<DB: Dialect>(
    pool: &Pool<DB>,
    table: &MarkTable,
    age: Duration,
) -> Result<u64, Error> {
    // The clock only selects the marks. The floor comes from the marks themselves, so a wrong clock can
    // neither admit a stale token nor reject a future one.
    #[expect(clippy::disallowed_methods, reason = "sequences are wall-clock times")]
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let cutoff = i64::try_from(now.saturating_sub(age).as_micros()).unwrap_or(i64::MAX);
    let (mut total, mut last) = (0, String::new());
    loop {
        let batch = delete_batch(pool.acquire().await?, table.clone(), cutoff, last);
        let Some((count, last_deleted)) = FinishOnDrop::new(batch).await? else { return Ok(total) };
        total += count;
        last = last_deleted;
    }
}

/// Deletes the next marks below `cutoff` whose names sort after `after`, and raises the floor above them in
/// the same transaction. Returns their number and the last name, or `None` if there are none.
async fn delete_batch<DB: Dialect>(
    connection: PoolConnection<DB>,
    table: MarkTable,
    cutoff: i64,
    after: String,
) -> Result<Option<(u64, String)>, Error> {
    // At higher levels, MySQL would keep every row locked that the search has visited.
    let mut tx = DB::begin(connection, Isolation::ReadCommitted, None).await?;
    let mut select = Statement::<DB>::uncached(format!(
        "SELECT resource, seq FROM {table} WHERE seq >= {MIN_CLOCK_SEQUENCE} AND seq < {cutoff}"
    ));
    select.push_value(" AND resource > ", DB::ResourceColumn::from(after))?;
    select.push(&format!(" ORDER BY resource LIMIT {BATCH_SIZE}{}", DB::SYNTAX.skip_locked));
    let rows = select.fetch(&mut tx).await?;
    let marks = rows.into_iter().map(|row| DB::decode_resource(&row)).collect::<Result<Vec<_>, _>>()?;
    let Some((last, _)) = marks.last().cloned() else { return tx.rollback().await.map(|()| None) };

    let mut floor = 0;
    let mut delete = Statement::<DB>::uncached(DB::delete_by_key(&table));
    for (index, (resource, sequence)) in marks.into_iter().enumerate() {
        let prefix = if index == 0 { " WHERE resource IN (" } else { ", " };
        delete.push_value(prefix, DB::ResourceColumn::from(resource))?;
        floor = floor.max(sequence + 1);
    }
    // Without a condition on another column, MariaDB ignores the index hint.
    delete.push(&format!(") AND seq < {floor}"));
    Statement::<DB>::uncached(DB::raise_floor(&table, floor)).execute(&mut tx).await?;
    let count = delete.execute(&mut tx).await?;
    DB::commit(tx).await?;
    Ok(Some((count, last)))
}

//! Limits lock waits, and lists the sessions that may be blocking a claim.

use std::time::Duration;

use sqlx::{Error, MySqlConnection, Row as _, raw_sql};

const RESTORE: &str = "
    SET innodb_lock_wait_timeout = CAST(COALESCE(@leasehold_timeout, @@innodb_lock_wait_timeout) AS UNSIGNED);
    SET @leasehold_timeout = NULL";

/// The oldest transactions that have locked rows and are not waiting themselves. It needs the `PROCESS` privilege.
///
/// MariaDB does not identify a transaction that holds only shared locks as the blocker of another, and MySQL does so
/// only in the performance schema. The fence therefore cannot be sure of a session, and ends none.
const POSSIBLE_BLOCKERS: &str = "
    SELECT CONCAT('connection ', id, ' (user ', user, ', ', command, ' for ', time, ' s)')
    FROM information_schema.innodb_trx JOIN information_schema.processlist ON id = trx_mysql_thread_id
    WHERE trx_rows_locked > 0 AND trx_state <> 'LOCK WAIT' ORDER BY trx_started LIMIT 10";

/// Returns `sql` between statements that lower the session's lock timeout and restore it. MySQL cannot set it for one
/// statement. If `sql` fails, the caller must call [`restore`].
pub(super) fn limit(sql: &str, max_wait: Duration) -> String {
    format!("{}; {sql}; {RESTORE}", lower_timeout(max_wait))
}

/// Returns the statements that lower the session's lock timeout until [`restore`] is called.
pub(super) fn lower_timeout(max_wait: Duration) -> String {
    let seconds = max_wait.as_millis().div_ceil(1000).clamp(1, u32::MAX.into());
    format!(
        "SET @leasehold_timeout = @@innodb_lock_wait_timeout; \
         SET innodb_lock_wait_timeout = CAST(LEAST(@@innodb_lock_wait_timeout, {seconds}) AS UNSIGNED)"
    )
}

pub(super) async fn restore(connection: &mut MySqlConnection) {
    // If this fails, the connection is broken and the pool discards it.
    let _ = raw_sql(RESTORE).execute(connection).await;
}

pub(super) async fn session_timeout(connection: &mut MySqlConnection) -> Result<Duration, Error> {
    let row = raw_sql("SELECT CAST(@@innodb_lock_wait_timeout AS UNSIGNED)").fetch_one(connection).await?;
    Ok(Duration::from_secs(row.try_get(0)?))
}

pub(super) async fn describe_possible_blockers(connection: &mut MySqlConnection) -> Result<String, Error> {
    let rows = raw_sql(POSSIBLE_BLOCKERS).fetch_all(connection).await?;
    // Unchecked, because the column's collation depends on the server.
    let sessions = rows.iter().map(|row| row.try_get_unchecked(0)).collect::<Result<Vec<&str>, _>>()?;
    if sessions.is_empty() {
        return Ok("an unknown session".to_owned());
    }
    Ok(format!("a session that may be one of these: {}", sessions.join(", ")))
}

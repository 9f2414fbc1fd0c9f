//! Finds the sessions that block a claim, and ends those of frozen holders.
//!
//! `fence_check` applies the same rule, in `migrations/postgres_fence_check.sql`. A session is ended only if:
//!
//! 1. It holds the mark's advisory lock. That lock ends with the transaction, so behind a pooler the session is still
//!    serving the same client.
//! 2. Its token is older than the claim's. A shared lock belongs to the committed mark. The exclusive lock belongs to
//!    an uncommitted claim, which must have [announced](super::sql::announce_claim) its sequence.
//! 3. It is waiting for its client, and its state had not changed for `leasehold.frozen_timeout` when the first two
//!    conditions were checked. This also proves that it is still in the same transaction, and that the mark in that
//!    check's snapshot is the one that it has locked.

use sqlx::postgres::PgRow;
use sqlx::{AssertSqlSafe, Error, PgConnection, Postgres, Row as _, raw_sql};

use super::sql::{Values, advisory_key};
use crate::sql::dialect::traits::Request;

/// How long a session may wait for its client, as an interval. It is NULL if no session may be ended.
const FROZEN_TIMEOUT: &str = "NULLIF(GREATEST(
    CASE COALESCE(lower(current_setting('leasehold.frozen_timeout', true)), '')
        WHEN '' THEN '5s' WHEN 'off' THEN '0' ELSE current_setting('leasehold.frozen_timeout', true) END::interval,
    '0'), '0')";

/// Returns a description of the sessions that hold the mark's advisory lock.
pub(super) async fn describe_and_end_frozen(
    connection: &mut PgConnection,
    request: &Request<Postgres>,
) -> Result<String, Error> {
    let resource = request.token.resource();
    let mut descriptions = Vec::new();
    for row in raw_sql(AssertSqlSafe(blockers(request))).fetch_all(&mut *connection).await? {
        let session: String = row.try_get("description")?;
        if row.try_get("may_be_frozen")? {
            match raw_sql(AssertSqlSafe(end_if_frozen(&row)?)).fetch_all(&mut *connection).await {
                Ok(ended) if ended.is_empty() => {}
                Ok(_) => tracing::warn!(resource, session, "ended the database session of a frozen holder"),
                // The role may not end this session. The caller names it in its warning and its error.
                Err(error) => tracing::debug!(resource, session, %error, "cannot end the session"),
            }
        }
        descriptions.push(session);
    }
    if descriptions.is_empty() {
        // The transaction has just ended, or has locked only the mark's row.
        return Ok("an unknown session".to_owned());
    }
    Ok(descriptions.join(", "))
}

/// Returns a simple query, whose statements form one implicit transaction. `blocker` is a row of [`blockers`].
fn end_if_frozen(blocker: &PgRow) -> Result<String, Error> {
    let pid: i32 = blocker.try_get("pid")?;
    let idle_before: f64 = blocker.try_get("idle_before")?;
    // The server compares this session's current role with the other session's login.
    let reset_role = if blocker.try_get("has_same_login")? { "SET LOCAL ROLE NONE;" } else { "" };
    Ok(format!(
        "{reset_role} SELECT pg_terminate_backend(pid) FROM pg_stat_activity
         WHERE pid = {pid} AND wait_event_type = 'Client' AND state_change < to_timestamp({idle_before})"
    ))
}

/// Returns a query for the sessions that hold the mark's advisory lock. After `SET ROLE`, their state may be hidden.
fn blockers(Request { table, token, .. }: &Request<Postgres>) -> String {
    let Values { resource, sequence, .. } = Values::literals(token);
    let key = advisory_key(table, &resource);
    format!(
        "SELECT pid,
             format('pid %s (role %s, application %L, %s)',
                 pid, usename, application_name, COALESCE(state, 'state not visible')) AS description,
             (usename = session_user) IS TRUE AS has_same_login,
             extract(epoch FROM idle_before)::float8 AS idle_before,
             (COALESCE(state_change, '-infinity') < idle_before
                 AND CASE WHEN is_claim THEN claimed_seq
                     ELSE (SELECT seq FROM {table} WHERE resource = {resource}) END < {sequence}) IS TRUE AS may_be_frozen
         FROM (
             SELECT pid,
                 bool_or(granted) FILTER (WHERE is_mark_lock) AS has_lock,
                 bool_or(mode = 'ExclusiveLock') FILTER (WHERE is_mark_lock) AS is_claim,
                 max(objid::bigint) FILTER (WHERE objsubid = 2 AND classid = ({key} >> 32)::int::oid) << 31
                     | max(objid::bigint) FILTER (WHERE objsubid = 2 AND classid = (~({key} >> 32))::int::oid)
                     AS claimed_seq
             FROM pg_locks,
                 LATERAL (SELECT objsubid = 1 AND (classid::bigint << 32 | objid::bigint) = {key}) AS test (is_mark_lock)
             WHERE locktype = 'advisory'
                 AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
             GROUP BY pid
         ) AS locks JOIN pg_stat_activity USING (pid),
             (SELECT statement_timestamp() - {FROZEN_TIMEOUT}) AS setting (idle_before)
         WHERE has_lock"
    )
}

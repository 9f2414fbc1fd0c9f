//! Begins a transaction that contains the claim, in one round trip.
//!
//! The claim is prepared with SQL, so that `EXECUTE` can be sent in the same message as `BEGIN` without being
//! planned each time.

use sqlx::pool::PoolConnection;
use sqlx::{
    AssertSqlSafe, Connection as _, Error, PgConnection, Pool, Postgres, SqlSafeStr, Transaction, raw_sql,
};

use super::sql::{self, Values, has_code};
use crate::sql::dialect::traits::Request;
use crate::sql::finish_on_drop::FinishOnDrop;
use crate::sql::isolation::Isolation;
use crate::sql::mark_table::MarkTable;

const NOT_PREPARED: &str = "26000";
const NOT_NULL_VIOLATION: &str = "23502";

/// Returns whether the application has prepared a statement on this connection under a name.
///
/// Behind a pooler that gives each transaction another session, such a statement may be missing later, or
/// its name may belong to another client's statement. sqlx cannot tell whether there is a pooler, so the
/// fence prepares statements only where the application does.
pub(super) fn uses_prepared_statements(connection: &PgConnection) -> bool {
    connection.cached_statements_size() > 0
}

pub(super) async fn begin(
    request: &Request<Postgres>,
) -> Result<Option<Transaction<'static, Postgres>>, Error> {
    let Request { pool, table, token, isolation, timeout, .. } = request;
    if matches!(isolation, Isolation::RepeatableRead | Isolation::Serializable) {
        return Ok(None);
    }
    let values = Values::literals(token);
    let begin_with = |connection: PoolConnection<Postgres>, claim: String| {
        let begin = format!("{}; {claim}; SAVEPOINT leasehold_claimed", sql::begin(*isolation, *timeout));
        FinishOnDrop::new(Transaction::begin(connection, Some(AssertSqlSafe(begin).into_sql_str())))
    };
    let connection = pool.acquire().await?;
    let claim = if uses_prepared_statements(&connection) {
        let Values { resource, sequence, holder, .. } = &values;
        format!("EXECUTE {} ({resource}, {sequence}, {holder})", statement_name(table))
    } else {
        sql::claim_or_abort(table, &values)
    };
    let mut result = begin_with(connection, claim).await;
    if result.as_ref().is_err_and(|error| has_code(error, NOT_PREPARED)) {
        let connection = FinishOnDrop::new(prepare(pool.clone(), pool.acquire().await?, table.clone())).await;
        result = begin_with(connection, sql::claim_or_abort(table, &values)).await;
    }
    match result {
        Ok(tx) => Ok(Some(tx)),
        Err(error) if has_code(&error, NOT_NULL_VIOLATION) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Fences for different tables can share a session. Change the prefix whenever the statement changes,
/// because behind a pooler so can different versions of this crate.
fn statement_name(table: &MarkTable) -> String {
    format!("leasehold_claim2_{:.16}", sha1_smol::Sha1::from(table.to_string()).digest().to_string())
}

/// Prepares the claim statement after some pooled connection turned out to lack it.
///
/// The pool may have handed out a different connection this time. If this one already has the statement, a
/// background task tries the idle connections, or the unprepared one would keep failing. `try_acquire`
/// skips the pool's health check, so the caller neither waits for those connections nor uses them.
async fn prepare(
    pool: Pool<Postgres>,
    mut connection: PoolConnection<Postgres>,
    table: MarkTable,
) -> PoolConnection<Postgres> {
    let claim = sql::claim_or_abort(&table, &Values::placeholders());
    let prepare = format!("PREPARE {} (TEXT, BIGINT, BYTEA) AS {claim}", statement_name(&table));
    let prepare = AssertSqlSafe(prepare).into_sql_str();
    if raw_sql(prepare.clone()).execute(&mut *connection).await.is_err() {
        drop(FinishOnDrop::new(async move {
            let mut prepared = Vec::new();
            while let Some(mut other) = pool.try_acquire() {
                if raw_sql(prepare.clone()).execute(&mut *other).await.is_ok() {
                    return;
                }
                prepared.push(other);
            }
        }));
    }
    connection
}

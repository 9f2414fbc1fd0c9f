//! The statements for PostgreSQL.

use std::time::Duration;

use futures_util::StreamExt as _;
use sqlx::error::DatabaseError;
use sqlx::pool::PoolConnection;
use sqlx::{
    AssertSqlSafe, Connection as _, Error, PgConnection, Pool, Postgres, SqlSafeStr, Transaction, query,
    raw_sql,
};

use super::driver::signed_sequence;
use super::traits::{Dialect, RowSyntax, Statements, TxOptions, ended_early};
use crate::sql::finish_on_drop::FinishOnDrop;
use crate::sql::isolation::Isolation;
use crate::token::Token;

/// Claims in one statement, which takes one round trip and is its own transaction. It is prepared, because
/// planning it as text in the same message as `BEGIN` costs more than the round trip.
///
/// `synchronous_commit = off` skips the flush to disk. The claim must be visible before the data is read,
/// but only has to be durable once the data is. The WAL is written in order, so any later commit also
/// flushes the claim, and a crash that loses the claim also loses every write made under it. Reads made
/// under it are then invalid, which the next transaction's mark check detects.
///
/// `NOT EXISTS` is needed because `ON CONFLICT` locks the row before it evaluates its condition, and would
/// wait for other transactions of the same hold.
///
/// The settings apply only to this statement.
const CLAIM: &str = "
    INSERT INTO fence_mark AS mark (resource, seq, holder)
    SELECT $1, $2, $3
    WHERE NOT EXISTS (SELECT FROM fence_mark WHERE resource = $1 AND seq >= $2)
    AND set_config('synchronous_commit', 'off', true) = 'off'
    AND set_config('lock_timeout', COALESCE($4, current_setting('lock_timeout')), true) IS NOT NULL
    ON CONFLICT (resource) DO UPDATE SET seq = excluded.seq, holder = excluded.holder
    WHERE mark.seq < excluded.seq
    RETURNING 1";

/// The claim for [`SqlFence::sequential`](crate::SqlFence::sequential), which runs inside the data
/// transaction. It is prepared with SQL so that `EXECUTE` can be sent in the same message as `BEGIN`
/// without being planned each time.
///
/// It writes NULL to violate the table's constraint and abort the transaction in two cases: the token is
/// not newer, or the isolation level uses one snapshot for the whole transaction. That snapshot would miss
/// the previous holder's last commit if the claim had to wait for it.
const PREPARE: &str = "
    PREPARE leasehold_claim (TEXT, BIGINT, BYTEA) AS
    INSERT INTO fence_mark AS mark (resource, seq, holder)
    VALUES ($1, CASE current_setting('transaction_isolation') WHEN 'read committed' THEN $2 END, $3)
    ON CONFLICT (resource) DO UPDATE SET holder = excluded.holder,
    seq = CASE WHEN mark.seq < excluded.seq THEN excluded.seq END";

const INSERT_PLACEHOLDER: &str = "
    INSERT INTO fence_mark (resource, seq, holder) VALUES ($1, 0, decode(repeat('00', 16), 'hex'))
    ON CONFLICT DO NOTHING";

/// After a failed statement, PostgreSQL turns `COMMIT` into a rollback without an error, but rejects any
/// other statement. The savepoint therefore exposes the failure. A `SELECT` would too, but is slower. `SET
/// CONSTRAINTS ALL IMMEDIATE` would reject valid transactions whose deferred triggers are only consistent
/// once all of them have run.
///
/// sqlx does not know about this commit, so it adds a `ROLLBACK` to the message that it sends when the
/// connection returns to the pool. The `BEGIN` prevents a warning about that in the server's log.
const COMMIT: &str = "SAVEPOINT leasehold_end; COMMIT; BEGIN";

const NOT_PREPARED: &str = "26000";
const NOT_NULL_VIOLATION: &str = "23502";
const SERIALIZATION_FAILURE: &str = "40001";

/// How many errors from cancelled statements a rollback skips.
const MAX_DEFERRED_ERRORS: u32 = 3;

/// Returns one simple query. It takes no snapshot, so the next statement does.
fn begin_sql(options: TxOptions) -> String {
    let begin = match options.isolation {
        Isolation::Inherited => "BEGIN",
        Isolation::ReadCommitted => "BEGIN ISOLATION LEVEL READ COMMITTED",
        Isolation::RepeatableRead => "BEGIN ISOLATION LEVEL REPEATABLE READ",
        Isolation::Serializable => "BEGIN ISOLATION LEVEL SERIALIZABLE",
    };
    options.timeout.map_or_else(|| begin.into(), |timeout| format!("{begin}; {}", timeouts_sql(timeout)))
}

/// A simple query takes no parameters, so the token is inlined. Returns `None` if the name would need
/// escaping or the isolation level uses one snapshot.
fn begin_with_claim_sql(token: &Token, options: TxOptions) -> Option<String> {
    let name = token.resource();
    let uses_one_snapshot = matches!(options.isolation, Isolation::RepeatableRead | Isolation::Serializable);
    if uses_one_snapshot || name.contains(['\'', '\\', '\0']) {
        return None;
    }
    let (sequence, holder) = (token.sequence(), u128::from_be_bytes(token.holder()));
    Some(format!(
        r"{}; EXECUTE leasehold_claim ('{name}', {sequence}, E'\\x{holder:032x}'); SAVEPOINT leasehold_claimed",
        begin_sql(options)
    ))
}

fn has_code(error: &Error, code: &str) -> bool {
    error.as_database_error().and_then(DatabaseError::code).is_some_and(|actual| actual == code)
}

/// Prepares the claim statement after some pooled connection turned out to lack it.
///
/// The pool may have handed out a different connection this time. If this one already has the statement, a
/// background task tries the idle connections, or the unprepared one would keep failing. `try_acquire`
/// skips the pool's health check, so the caller neither waits for those connections nor uses them.
async fn prepare(pool: Pool<Postgres>, connection: &mut PgConnection) {
    if raw_sql(PREPARE).execute(connection).await.is_ok() {
        return;
    }
    drop(FinishOnDrop::new(async move {
        let mut prepared = Vec::new();
        while let Some(mut other) = pool.try_acquire() {
            if raw_sql(PREPARE).execute(&mut *other).await.is_ok() {
                return;
            }
            prepared.push(other);
        }
    }));
}

/// Returns at least 1, because 0 disables a timeout.
fn milliseconds(timeout: Duration) -> u128 {
    timeout.as_millis().clamp(1, 2_147_483_647)
}

/// `SET` takes no parameters. `LOCAL` settings end with the transaction, so the pooled connection is
/// unaffected.
fn timeouts_sql(timeout: Duration) -> String {
    let millis = milliseconds(timeout);
    format!(
        "SET LOCAL statement_timeout = {millis}; SET LOCAL lock_timeout = {millis}; \
         SET LOCAL idle_in_transaction_session_timeout = {millis}"
    )
}

/// Sets the timeouts of an open transaction.
///
/// If `has_only_claim`, they are set before the claim's savepoint. Settings made after it are result by
/// the first failed statement while the claim stays locked, so nothing would end the transaction of a
/// holder that froze at that point.
pub(in crate::sql) async fn set_timeouts(
    connection: &mut PgConnection,
    timeout: Duration,
    has_only_claim: bool,
) -> Result<(), Error> {
    let mut sql = timeouts_sql(timeout);
    if has_only_claim {
        sql = format!("RELEASE SAVEPOINT leasehold_claimed; {sql}; SAVEPOINT leasehold_claimed");
    }
    raw_sql(AssertSqlSafe(sql)).execute(connection).await.map(drop)
}

impl Dialect for Postgres {
    const MIGRATION: &'static str = include_str!("../../../migrations/postgres.sql");
}

impl Statements for Postgres {
    type ResourceColumn = String;

    const READ_MARK: &'static str = "SELECT seq, holder FROM fence_mark WHERE resource = $1";

    /// `FOR SHARE` lets the transactions of one hold run concurrently, while a claim waits for all of
    /// them. `FOR UPDATE` would serialize them, and `FOR KEY SHARE` would not block a claim.
    const LOCK_MARK: &'static str = "SELECT seq, holder FROM fence_mark WHERE resource = $1 FOR SHARE";

    const ROW_SYNTAX: RowSyntax = RowSyntax {
        numbered_placeholders: true,
        has_returning: true,
        lock_clause: " FOR SHARE",
        column_types: ["BIGINT NOT NULL DEFAULT -1", "BYTEA NOT NULL DEFAULT ''"],
    };

    async fn claim(
        connection: &mut PgConnection,
        token: &Token,
        timeout: Option<Duration>,
    ) -> Result<bool, Error> {
        let holder = token.holder();
        let claim = query(CLAIM).bind(token.resource()).bind(signed_sequence(token)).bind(holder.as_slice());
        let claim = claim.bind(timeout.map(|timeout| milliseconds(timeout).to_string()));
        Ok(claim.fetch_optional(connection).await?.is_some())
    }

    async fn begin(
        connection: PoolConnection<Self>,
        options: TxOptions,
    ) -> Result<Transaction<'static, Self>, Error> {
        Transaction::begin(connection, Some(AssertSqlSafe(begin_sql(options)).into_sql_str())).await
    }

    async fn begin_with_claim(
        pool: &Pool<Self>,
        token: &Token,
        options: TxOptions,
    ) -> Result<Option<Transaction<'static, Self>>, Error> {
        let Some(begin) = begin_with_claim_sql(token, options) else { return Ok(None) };
        let begin = AssertSqlSafe(begin).into_sql_str();
        let connection = pool.acquire().await?;
        let mut result = FinishOnDrop::new(Transaction::begin(connection, Some(begin.clone()))).await;
        if result.as_ref().is_err_and(|error| has_code(error, NOT_PREPARED)) {
            let (pool, mut connection) = (pool.clone(), pool.acquire().await?);
            result = FinishOnDrop::new(async move {
                prepare(pool, &mut connection).await;
                Transaction::begin(connection, Some(begin)).await
            })
            .await;
        }
        // The statement can still be missing behind a pooler that gives each transaction another session.
        let fallback_codes = [NOT_NULL_VIOLATION, NOT_PREPARED];
        match result {
            Ok(tx) => Ok(Some(tx)),
            Err(error) if fallback_codes.iter().any(|code| has_code(&error, code)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn commit(mut tx: Transaction<'static, Self>) -> Result<(), Error> {
        if !tx.is_in_transaction() {
            // A nested transaction was dropped while it was starting, and sqlx rolled back both.
            return Err(ended_early());
        }
        let mut results = raw_sql(COMMIT).execute_many(&mut *tx);
        let mut completed = 0;
        while let Some(result) = results.next().await {
            match result {
                Ok(_) => completed += 1,
                // The COMMIT has succeeded, so this error belongs to the trailing BEGIN and does not
                // matter.
                Err(_) if completed == 2 => break,
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Stays in the same transaction, because the previous holder could write between a full rollback and
    /// a new claim. Like a separate claim, the commit is not flushed.
    async fn rollback_keeping_claim(mut tx: Transaction<'static, Self>) -> Result<(), Error> {
        let undo = "ROLLBACK TO SAVEPOINT leasehold_claimed; SET LOCAL synchronous_commit = off";
        let mut result = raw_sql(undo).execute(&mut *tx).await;
        // sqlx 0.9 reports the error of a cancelled statement to the next one, so retry.
        for _ in 0..MAX_DEFERRED_ERRORS {
            if matches!(result, Err(Error::Database(_))) {
                result = raw_sql(undo).execute(&mut *tx).await;
            }
        }
        result?;
        tx.commit().await
    }

    /// Inserts a placeholder mark, which blocks on the other insert, and rolls it back.
    async fn wait_for_first_mark(connection: PoolConnection<Self>, resource: String) -> Result<(), Error> {
        let options = TxOptions { isolation: Isolation::ReadCommitted, timeout: None };
        let mut tx = Self::begin(connection, options).await?;
        query(INSERT_PLACEHOLDER).bind(resource).execute(&mut *tx).await?;
        tx.rollback().await
    }

    fn rows_matched(result: &Self::QueryResult) -> u64 {
        result.rows_affected()
    }

    fn is_conflict(error: &Error) -> bool {
        has_code(error, SERIALIZATION_FAILURE)
    }
}

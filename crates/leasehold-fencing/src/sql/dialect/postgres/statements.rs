//! Runs the statements for PostgreSQL.

use std::ops::RangeInclusive;
use std::time::Duration;

use sqlx::pool::PoolConnection;
use sqlx::{AssertSqlSafe, Error, PgConnection, Postgres, Row as _, SqlSafeStr, Transaction, query, raw_sql};

use super::sequential::{self, uses_prepared_statements};
use super::sql::{self, Floors, Values, has_code};
use super::transaction::PgGuardedTx;
use super::{blockers, functions, timeouts};
use crate::error::FenceError;
use crate::migration;
use crate::sql::dialect::driver::{Driver as _, signed_sequence};
use crate::sql::dialect::traits::{Begun, Dialect, Request, Statements, Syntax};
use crate::sql::isolation::Isolation;
use crate::sql::mark_table::MarkTable;
use crate::sql::routines::Routines;
use crate::sql_text::postgres_literal;
use crate::tokens::Tokens;
use crate::verdict::Mark;

const SERIALIZATION_FAILURE: &str = "40001";
const LOCK_NOT_AVAILABLE: &str = "55P03";
const INSUFFICIENT_PRIVILEGE: &str = "42501";

/// How long a transaction waits behind a claim. The claim may be waiting for another transaction whose task
/// is waiting for this one, and PostgreSQL cannot detect that deadlock.
const MAX_WAIT_FOR_CLAIM: Duration = Duration::from_secs(5);

/// The limit for each statement and idle period of a transaction that prunes automatically.
const AUTO_PRUNE_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns whether the statement has raised the mark.
async fn claim(
    connection: &mut PgConnection,
    Request { table, token, .. }: &Request<Postgres>,
    floors: Floors,
    max_wait: Duration,
) -> Result<bool, Error> {
    let max_wait = timeouts::milliseconds(max_wait);
    let rows = if uses_prepared_statements(connection) {
        let holder = token.holder();
        let claim = query(AssertSqlSafe(sql::claim(table, &Values::placeholders(), floors, "$4")));
        let claim = claim.bind(token.resource()).bind(signed_sequence(token)).bind(holder.as_slice());
        claim.bind(max_wait).fetch_all(connection).await?
    } else {
        let claim = sql::claim(table, &Values::literals(token), floors, &max_wait.to_string());
        raw_sql(AssertSqlSafe(claim)).fetch_all(connection).await?
    };
    Ok(!rows.is_empty())
}

/// Returns `None` if the mark is missing, or a claim is in progress. The transaction must then be rolled back.
async fn lock_mark_without_row(
    connection: &mut PgConnection,
    Request { table, token, .. }: &Request<Postgres>,
) -> Result<Option<Mark>, Error> {
    let lock = sql::lock_mark_without_row(table, token.resource());
    match raw_sql(AssertSqlSafe(lock)).fetch_all(connection).await {
        Ok(rows) => match rows.as_slice() {
            [is_locked, mark] if is_locked.try_get(0)? => Postgres::decode_mark(mark),
            _ => Ok(None),
        },
        // A role that may not emit messages always locks the row, so it has met a claim or a missing mark.
        Err(error) if has_code(&error, INSUFFICIENT_PRIVILEGE) => Ok(None),
        Err(error) => Err(error),
    }
}

impl Dialect for Postgres {
    const MIGRATION: &'static str = migration::POSTGRES_TABLE;
}

impl Statements for Postgres {
    type ResourceColumn = String;
    type Guarded = PgGuardedTx;

    const SYNTAX: Syntax = Syntax {
        quote: "\"",
        skip_locked: " FOR UPDATE SKIP LOCKED",
        no_wait: " FOR UPDATE NOWAIT",
        numbered_placeholders: true,
        question_mark_placeholders: false,
        has_returning: true,
        lock_clause: " FOR SHARE",
        column_types: ["BIGINT NOT NULL DEFAULT -1", "BYTEA NOT NULL DEFAULT ''"],
    };

    const CLAIM_WAITS: RangeInclusive<Duration> = Duration::from_millis(250)..=Duration::from_secs(1);

    async fn table_exists(connection: &mut PgConnection, table: &MarkTable) -> Result<bool, Error> {
        let exists = format!("SELECT to_regclass({}) IS NOT NULL", postgres_literal(&table.to_string()));
        raw_sql(AssertSqlSafe(exists)).fetch_one(connection).await?.try_get(0)
    }

    async fn routines(connection: &mut PgConnection, table: &MarkTable) -> Result<Routines, Error> {
        functions::state(connection, table).await
    }

    async fn install_routines(connection: &mut PgConnection, table: &MarkTable) -> Result<(), Error> {
        let install = migration::postgres_functions(table.prefix());
        raw_sql(AssertSqlSafe(install)).execute(connection).await.map(drop)
    }

    async fn warn_if_table_is_ambiguous(connection: &mut PgConnection) {
        match raw_sql(sql::AMBIGUOUS_SCHEMA).fetch_all(connection).await {
            Ok(rows) => {
                for schema in rows.iter().filter_map(|row| row.try_get::<&str, _>(0).ok()) {
                    tracing::warn!(
                        ?schema,
                        "other database roles may use a different fence_mark table, and would not be fenced \
                         against this one; choose the table with `PgFence::schema`"
                    );
                }
            }
            Err(error) => tracing::debug!(%error, "cannot check the schema of fence_mark"),
        }
    }

    async fn claim(
        connection: &mut PgConnection,
        request: &Request<Self>,
        max_wait: Duration,
    ) -> Result<bool, Error> {
        Ok(claim(connection, request, Floors::Any, max_wait).await?
            || claim(connection, request, Floors::Own, max_wait).await?)
    }

    fn is_lock_timeout(error: &Error) -> bool {
        has_code(error, LOCK_NOT_AVAILABLE)
    }

    async fn handle_blockers(
        connection: &mut PgConnection,
        request: &Request<Self>,
    ) -> Result<String, Error> {
        blockers::describe_and_end_frozen(connection, request).await
    }

    async fn claim_limit(connection: &mut PgConnection, request: &Request<Self>) -> Result<Duration, Error> {
        let row =
            raw_sql(AssertSqlSafe(timeouts::claim_limit(request.timeout))).fetch_one(connection).await?;
        Ok(Duration::from_millis(row.try_get::<i32, _>(0)?.unsigned_abs().into()))
    }

    async fn check(
        connection: &mut PgConnection,
        table: &MarkTable,
        tokens: &Tokens,
    ) -> Result<(), FenceError<Error>> {
        let call =
            |argument: &str| AssertSqlSafe(format!("SELECT {}fence_check({argument})", table.prefix()));
        let result = if uses_prepared_statements(connection) {
            query(call("$1")).bind(tokens.to_string()).execute(connection).await
        } else {
            raw_sql(call(&postgres_literal(&tokens.to_string()))).execute(connection).await
        };
        result.map(drop).map_err(|error| FenceError::from_sql(error, tokens))
    }

    async fn read_mark(
        connection: &mut PgConnection,
        request: &Request<Self>,
    ) -> Result<Option<Mark>, Error> {
        let values = Values::literals(&request.token);
        let read = request.table.read_mark(&values.resource, &values.sequence);
        raw_sql(AssertSqlSafe(read)).fetch_all(connection).await?.first().map_or(Ok(None), Self::decode_mark)
    }

    async fn begin(
        connection: PoolConnection<Self>,
        isolation: Isolation,
        timeout: Option<Duration>,
    ) -> Result<Transaction<'static, Self>, Error> {
        Transaction::begin(connection, Some(AssertSqlSafe(sql::begin(isolation, timeout)).into_sql_str()))
            .await
    }

    /// A timeout of 0 would mean no limit. The commit is not flushed, because a crash undoes a deletion together with its floor.
    fn begin_without_waiting() -> String {
        format!(
            "{}; SET LOCAL lock_timeout = 1; SET LOCAL synchronous_commit = off",
            sql::begin(Isolation::ReadCommitted, Some(AUTO_PRUNE_TIMEOUT))
        )
    }

    fn is_busy(error: &Error) -> bool {
        has_code(error, LOCK_NOT_AVAILABLE)
    }

    async fn begin_fenced(
        connection: PoolConnection<Self>,
        requests: &[Request<Self>],
    ) -> Result<Begun<Self>, Error> {
        let tx = Self::begin(connection, requests[0].isolation, requests[0].timeout).await?;
        Ok(Begun::with_locked_marks(PgGuardedTx::new(tx), requests).await)
    }

    async fn begin_with_claim(request: &Request<Self>) -> Result<Option<PgGuardedTx>, Error> {
        Ok(sequential::begin(request).await?.map(PgGuardedTx::with_claim))
    }

    async fn lock_mark(
        connection: &mut PgConnection,
        request: &Request<Self>,
    ) -> Result<Option<Mark>, Error> {
        let Request { table, token, .. } = request;
        let rows = if uses_prepared_statements(connection) {
            let lock = query(AssertSqlSafe(sql::lock_mark(table, &Values::placeholders())));
            lock.bind(token.resource()).fetch_all(&mut *connection).await?
        } else {
            let lock = sql::lock_mark(table, &Values::literals(token));
            raw_sql(AssertSqlSafe(lock)).fetch_all(&mut *connection).await?
        };
        match rows.first() {
            Some(row) => Self::decode_mark(row),
            None => lock_mark_without_row(connection, request).await,
        }
    }

    async fn wait_for_claims(
        connection: &mut PgConnection,
        request: &Request<Self>,
        waited: Duration,
    ) -> Result<(), Error> {
        // The claim of a sequential fence may be this hold's first transaction, which can take any time.
        let max_wait = (!request.sequential).then_some(MAX_WAIT_FOR_CLAIM);
        let limit = max_wait.into_iter().chain(request.timeout).min();
        let wait = sql::wait_for_claims(&request.table, request.token.resource(), limit, waited);
        raw_sql(AssertSqlSafe(wait)).execute(connection).await.map(drop)
    }

    fn raise_floor(table: &MarkTable, sequence: i64) -> [String; 2] {
        [
            format!("INSERT INTO {table} AS mark (resource, seq, holder) VALUES ("),
            format!(
                ", {sequence}, decode(repeat('00', 16), 'hex')) \
                 ON CONFLICT (resource) DO UPDATE SET seq = GREATEST(mark.seq, {sequence})"
            ),
        ]
    }

    fn has_no_other_lock(table: &MarkTable) -> Option<String> {
        Some(sql::has_no_advisory_lock(table))
    }

    fn may_cache_statements(connection: &PgConnection) -> bool {
        uses_prepared_statements(connection)
    }

    fn rows_matched(result: &Self::QueryResult) -> u64 {
        result.rows_affected()
    }

    fn is_conflict(error: &Error) -> bool {
        has_code(error, SERIALIZATION_FAILURE)
    }
}

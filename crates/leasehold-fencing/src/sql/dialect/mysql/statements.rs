//! The statements for MySQL and MariaDB.

use std::fmt::Write as _;
use std::ops::RangeInclusive;
use std::time::Duration;

use futures_util::TryStreamExt as _;
use sqlx::pool::PoolConnection;
use sqlx::{
    AssertSqlSafe, Either, Error, MySql, MySqlConnection, Row as _, SqlSafeStr, Transaction, query, raw_sql,
};

use super::error::{DATABASE_ACCESS_DENIED, LOCK_NOWAIT, LOCK_WAIT_TIMEOUT, error_number};
use super::server::Server;
use super::transaction::MySqlGuardedTx;
use super::waits;
use crate::error::FenceError;
use crate::migration;
use crate::sql::dialect::driver::Driver as _;
use crate::sql::dialect::traits::{Begun, Dialect, Request, Statements, Syntax, probe_succeeded};
use crate::sql::isolation::Isolation;
use crate::sql::mark_table::MarkTable;
use crate::sql::routines::{MYSQL_VERSION, Routines};
use crate::tokens::Tokens;
use crate::verdict::Mark;

/// How often a claim reads the mark and writes it before it leaves the verdict to the caller.
const MAX_CLAIM_ROUNDS: u32 = 16;

/// Returns the statements that begin a transaction.
///
/// Without SESSION, the level applies only to the next transaction, so the pooled connection is unaffected. It cannot be
/// set in a transaction, and with `autocommit = 0` one may be open. BEGIN would commit that too.
fn begin_statements(isolation: Isolation) -> String {
    let with_level = |level| format!("COMMIT; SET TRANSACTION ISOLATION LEVEL {level}; BEGIN");
    isolation.sql().map_or_else(|| "BEGIN".to_owned(), with_level)
}

fn literal(bytes: &[u8]) -> String {
    let hex = bytes.iter().fold(String::new(), |mut hex, byte| {
        let _infallible = write!(hex, "{byte:02x}");
        hex
    });
    format!("X'{hex}'")
}

/// Runs `sql` in a transaction of its own, in one round trip. Returns the mark that it selects, if any, and
/// the number of rows that it changes.
///
/// With `autocommit = 0`, a bare statement would use the snapshot that the connection's previous user left
/// open, and would keep its locks while the connection is in the pool. At SERIALIZABLE, reads would take locks.
async fn run_and_commit(connection: &mut MySqlConnection, sql: &str) -> Result<(Option<Mark>, u64), Error> {
    let sql = format!("COMMIT; SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; BEGIN; {sql}; COMMIT");
    let results = raw_sql(AssertSqlSafe(sql)).fetch_many(&mut *connection);
    let outcome = results.try_fold((None, 0), async |(mark, changed), result| match result {
        Either::Left(result) => Ok((mark, changed + result.rows_affected())),
        Either::Right(row) => Ok((MySql::decode_mark(&row)?, changed)),
    });
    let outcome = outcome.await;
    if outcome.is_err() {
        // If this fails too, the connection is broken and the pool discards it.
        let _ = raw_sql("ROLLBACK").execute(connection).await;
    }
    outcome
}

impl Dialect for MySql {
    const MIGRATION: &'static str = migration::MYSQL_TABLE;
}

impl Statements for MySql {
    /// Binary, because MySQL's text collations ignore case and trailing spaces.
    type ResourceColumn = Vec<u8>;
    type Guarded = MySqlGuardedTx;

    const SYNTAX: Syntax = Syntax {
        quote: "`",
        skip_locked: " FOR UPDATE SKIP LOCKED",
        no_wait: " FOR UPDATE NOWAIT",
        numbered_placeholders: false,
        question_mark_placeholders: true,
        has_returning: false,
        lock_clause: " LOCK IN SHARE MODE",
        column_types: ["BIGINT NOT NULL DEFAULT -1", "BINARY(16) NOT NULL DEFAULT ''"],
    };

    /// The server grants the mark to the stale transactions behind a claim as soon as an attempt ends. The waits
    /// therefore keep growing, until one outlasts those transactions.
    const CLAIM_WAITS: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::MAX;

    async fn table_exists(connection: &mut MySqlConnection, table: &MarkTable) -> Result<bool, Error> {
        probe_succeeded(run_and_commit(connection, &format!("SELECT 1 FROM {table} LIMIT 0")).await)
    }

    /// The server lists only the procedures on which the user has a privilege.
    async fn routines(connection: &mut MySqlConnection, table: &MarkTable) -> Result<Routines, Error> {
        let schema = table.schema().map_or_else(
            || "DATABASE()".to_owned(),
            |schema| format!("CONVERT({} USING utf8mb4)", literal(schema.as_bytes())),
        );
        let mut comment_of = async |name: &str| -> Result<Option<String>, Error> {
            let select = format!(
                "SELECT routine_comment FROM information_schema.routines \
                 WHERE routine_schema = {schema} AND routine_name = '{name}' AND routine_type = 'PROCEDURE'"
            );
            let rows = raw_sql(AssertSqlSafe(select)).fetch_all(&mut *connection).await?;
            // Unchecked, because the column's collation depends on the server.
            rows.first().map(|row| row.try_get_unchecked(0)).transpose()
        };
        let Some(check) = comment_of("fence_check").await? else { return Ok(Routines::Missing) };
        let prune = comment_of("fence_prune").await?;
        Ok(match Routines::from_label(&check, MYSQL_VERSION, prune.as_ref() == Some(&check)) {
            Some(Routines::Incomplete) if prune.is_some() => Routines::Outdated,
            // A procedure without our label must not be replaced.
            state => state.unwrap_or(Routines::Current),
        })
    }

    async fn install_routines(connection: &mut MySqlConnection, table: &MarkTable) -> Result<(), Error> {
        for create in migration::mysql_procedures(table.prefix()) {
            raw_sql(AssertSqlSafe(create)).execute(&mut *connection).await?;
        }
        Ok(())
    }

    /// A user without `CREATE ROUTINE` sees only the procedures on which it has a privilege.
    fn may_hide_routines(error: &Error) -> bool {
        error_number(error) == Some(DATABASE_ACCESS_DENIED)
    }

    /// A claim is an `UPDATE`, or an `INSERT` if there is no row. `ON DUPLICATE KEY UPDATE` takes no `WHERE`
    /// clause, and `IF()` in its assignments depends on their order. `InnoDB` grants row locks in order, so
    /// later transactions wait behind the `UPDATE`.
    async fn claim(
        connection: &mut MySqlConnection,
        request: &Request<Self>,
        max_wait: Duration,
    ) -> Result<bool, Error> {
        let Request { pool, table, token, .. } = request;
        let resource = literal(token.resource().as_bytes());
        let holder = literal(&token.holder());
        let sequence = token.sequence();
        let is_cluster = Server::of(pool, connection).await?.cluster.is_some();
        // Another claim can insert the row between the read and the INSERT. The next round then finds a
        // row to update.
        for _ in 0..MAX_CLAIM_ROUNDS {
            // Read first, because an UPDATE locks the row before it compares and would wait for other
            // transactions of the same hold.
            let mark = Self::read_mark(connection, request).await?;
            let write = match mark {
                Some(mark) if mark.sequence() >= sequence => return Ok(mark == token.mark()),
                Some(_) => format!(
                    "UPDATE {table} SET seq = {sequence}, holder = {holder} \
                     WHERE resource = {resource} AND seq < {sequence}"
                ),
                // Check the floor again, because a newer mark may have been written and pruned since the read. A
                // subquery would lock the floor. IGNORE would truncate a long name, which the fence has rejected.
                None => format!(
                    "SELECT COUNT(*) INTO @leasehold_pruned FROM ({}) AS rejecting; \
                     INSERT IGNORE INTO {table} (resource, seq, holder) \
                     SELECT {resource}, {sequence}, {holder} FROM DUAL WHERE @leasehold_pruned = 0",
                    table.rejecting_floors(&resource, &sequence.to_string())
                ),
            };
            let result = run_and_commit(connection, &waits::limit(&write, max_wait)).await;
            if result.is_err() {
                waits::restore(connection).await;
            }
            // `SELECT … INTO` counts as one changed row.
            let has_written = result?.1 > u64::from(mark.is_none());
            // A cluster can abort the write without an error, so there only the next round's read confirms it.
            if has_written && !is_cluster {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn is_lock_timeout(error: &Error) -> bool {
        error_number(error) == Some(LOCK_WAIT_TIMEOUT)
    }

    async fn handle_blockers(connection: &mut MySqlConnection, _: &Request<Self>) -> Result<String, Error> {
        waits::describe_possible_blockers(connection).await
    }

    async fn claim_limit(connection: &mut MySqlConnection, _: &Request<Self>) -> Result<Duration, Error> {
        waits::session_timeout(connection).await
    }

    async fn check(
        connection: &mut MySqlConnection,
        table: &MarkTable,
        tokens: &Tokens,
    ) -> Result<(), FenceError<Error>> {
        // The text of a token has no quotes or backslashes.
        let call = format!("CALL {}fence_check('{tokens}')", table.prefix());
        let result = raw_sql(AssertSqlSafe(call)).execute(connection).await;
        result.map(drop).map_err(|error| FenceError::from_sql(error, tokens))
    }

    async fn read_mark(
        connection: &mut MySqlConnection,
        request: &Request<Self>,
    ) -> Result<Option<Mark>, Error> {
        let Request { pool, table, token, .. } = request;
        if let Some(cluster) = Server::of(pool, connection).await?.cluster {
            cluster.catch_up(connection).await?;
        }
        let read = table.read_mark(&literal(token.resource().as_bytes()), &token.sequence().to_string());
        Ok(run_and_commit(connection, &read).await?.0)
    }

    async fn begin(
        connection: PoolConnection<Self>,
        isolation: Isolation,
        _: Option<Duration>,
    ) -> Result<Transaction<'static, Self>, Error> {
        Transaction::begin(connection, Some(AssertSqlSafe(begin_statements(isolation)).into_sql_str())).await
    }

    /// MySQL's shortest lock timeout is a second, so a statement that is likely to meet a lock also needs `NOWAIT`.
    fn begin_without_waiting() -> String {
        format!("{}; {}", waits::lower_timeout(Duration::ZERO), begin_statements(Isolation::ReadCommitted))
    }

    async fn restore_lock_timeout(connection: &mut MySqlConnection) {
        waits::restore(connection).await;
    }

    fn is_busy(error: &Error) -> bool {
        matches!(error_number(error), Some(LOCK_WAIT_TIMEOUT | LOCK_NOWAIT)) || Self::is_conflict(error)
    }

    async fn begin_fenced(
        mut connection: PoolConnection<Self>,
        requests: &[Request<Self>],
    ) -> Result<Begun<Self>, Error> {
        let Request { pool, table, isolation, .. } = &requests[0];
        let server = Server::of(pool, &mut connection).await?;
        let begin = begin_statements(*isolation);
        let Some(cluster) = server.cluster else {
            let tx = MySqlGuardedTx::begin(connection, server, &begin, Vec::new()).await?;
            return Ok(Begun::with_locked_marks(tx, requests).await);
        };
        // Not in the transaction, where a read would lock the mark at SERIALIZABLE.
        let mut marks = Vec::new();
        for request in requests {
            marks.push(Self::read_mark(&mut connection, request).await);
        }
        let commit_checks = requests.iter().map(|Request { token, .. }| {
            let resource = literal(token.resource().as_bytes());
            cluster.rewrite_mark(table, &resource, token.sequence(), &literal(&token.holder()))
        });
        let tx = MySqlGuardedTx::begin(connection, server, &begin, commit_checks.collect()).await?;
        Ok(Begun { tx, marks: marks.into_iter().collect() })
    }

    /// Uses the syntax that both MySQL and MariaDB accept. A locking read sees the latest commit at every
    /// isolation level, and the transaction's snapshot starts at the first plain read after it.
    async fn lock_mark(
        connection: &mut MySqlConnection,
        request: &Request<Self>,
    ) -> Result<Option<Mark>, Error> {
        let Request { table, token, .. } = request;
        let lock = format!("SELECT seq, holder FROM {table} WHERE resource = ? LOCK IN SHARE MODE");
        let row =
            query(AssertSqlSafe(lock)).bind(token.resource().as_bytes()).fetch_optional(connection).await?;
        row.map_or(Ok(None), |row| Self::decode_mark(&row))
    }

    fn raise_floor(table: &MarkTable, sequence: i64) -> [String; 2] {
        [
            format!("INSERT INTO {table} (resource, seq, holder) VALUES ("),
            format!(", {sequence}, '') ON DUPLICATE KEY UPDATE seq = GREATEST(seq, {sequence})"),
        ]
    }

    /// Without the hint, the server may scan the table and wait for each locked row.
    fn delete_by_key(table: &MarkTable) -> String {
        format!("DELETE {table} FROM {table} FORCE INDEX (PRIMARY)")
    }

    fn rows_matched(result: &Self::QueryResult) -> u64 {
        result.rows_affected()
    }

    /// 1213 is a deadlock or a failed certification in Galera, and 3101 one in Group Replication;
    /// 1020 is MariaDB's `innodb_snapshot_isolation`.
    fn is_conflict(error: &Error) -> bool {
        matches!(error_number(error), Some(1213 | 3101 | 1020))
    }
}

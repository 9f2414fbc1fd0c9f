//! The statements for MySQL and MariaDB.

use std::time::Duration;

use sqlx::mysql::MySqlDatabaseError;
use sqlx::pool::PoolConnection;
use sqlx::{Error, MySql, MySqlConnection, SqlSafeStr, Transaction, query, raw_sql};

use super::driver::signed_sequence;
use super::traits::{Dialect, RowSyntax, Statements, TxOptions, ended_early};
use crate::sql::isolation::Isolation;
use crate::token::Token;

/// A claim is an `UPDATE`, or an `INSERT` if there is no row. `ON DUPLICATE KEY UPDATE` takes no `WHERE`
/// clause, and `IF()` in its assignments depends on their order. A token equal to the mark does not match
/// the condition, so it does not matter how the server counts unchanged rows.
const RAISE_MARK: &str = "UPDATE fence_mark SET seq = ?, holder = ? WHERE resource = ? AND seq < ?";

/// `IGNORE` tolerates a row that was inserted concurrently. It would also truncate a long name, so the
/// fence checks the length first.
const INSERT_MARK: &str = "INSERT IGNORE INTO fence_mark (resource, seq, holder) VALUES (?, ?, ?)";

/// Some errors roll back the whole transaction, and the session then continues without the lock on the
/// mark. The savepoint disappears too, which lets the commit detect this.
///
/// With `autocommit = 0`, writes after such an error could be rolled back as well. But if a connection
/// ever returned to the pool with that setting, its next users would lose their writes.
const BEGIN: &str = "BEGIN; SAVEPOINT leasehold_guard";

/// sqlx does not know about this commit, so it sends a harmless `ROLLBACK` when the connection returns to
/// the pool.
const COMMIT: &str = "RELEASE SAVEPOINT leasehold_guard; COMMIT";

const SAVEPOINT_NOT_FOUND: u16 = 1305;

fn error_number(error: &Error) -> Option<u16> {
    error.as_database_error()?.try_downcast_ref::<MySqlDatabaseError>().map(MySqlDatabaseError::number)
}

impl Dialect for MySql {
    const MIGRATION: &'static str = include_str!("../../../migrations/mysql.sql");
}

impl Statements for MySql {
    /// Binary, because MySQL's text collations ignore case and trailing spaces.
    type ResourceColumn = Vec<u8>;

    const READ_MARK: &'static str = "SELECT seq, holder FROM fence_mark WHERE resource = ?";

    /// Uses the syntax that both MySQL and MariaDB accept. A locking read sees the latest commit at every
    /// isolation level, and the transaction's snapshot starts at the first plain read after it.
    const LOCK_MARK: &'static str =
        "SELECT seq, holder FROM fence_mark WHERE resource = ? LOCK IN SHARE MODE";

    const ROW_SYNTAX: RowSyntax = RowSyntax {
        numbered_placeholders: false,
        has_returning: false,
        lock_clause: " LOCK IN SHARE MODE",
        column_types: ["BIGINT NOT NULL DEFAULT -1", "BINARY(16) NOT NULL DEFAULT ''"],
    };

    async fn claim(
        connection: &mut MySqlConnection,
        token: &Token,
        _: Option<Duration>,
    ) -> Result<bool, Error> {
        let (sequence, holder) = (signed_sequence(token), token.holder());
        // Another claim can insert the row between the read and the INSERT. Marks are never deleted, so
        // the second attempt then finds a row to update.
        for _ in 0..2 {
            // Read first, because an UPDATE locks the row before it compares and would wait for other
            // transactions of the same hold.
            let changed = match Self::fetch_mark(connection, Self::READ_MARK, token.resource()).await? {
                Some(mark) if mark.sequence() >= token.sequence() => return Ok(false),
                Some(_) => {
                    let raise = query(RAISE_MARK).bind(sequence).bind(holder.as_slice());
                    raise.bind(token.resource().as_bytes()).bind(sequence).execute(&mut *connection).await?
                }
                None => {
                    let insert = query(INSERT_MARK).bind(token.resource().as_bytes()).bind(sequence);
                    insert.bind(holder.as_slice()).execute(&mut *connection).await?
                }
            };
            if changed.rows_affected() > 0 {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn begin(
        mut connection: PoolConnection<Self>,
        options: TxOptions,
    ) -> Result<Transaction<'static, Self>, Error> {
        let begin = Some(BEGIN.into_sql_str());
        let level = match options.isolation {
            Isolation::Inherited => return Transaction::begin(connection, begin).await,
            Isolation::ReadCommitted => "SET TRANSACTION ISOLATION LEVEL READ COMMITTED",
            Isolation::RepeatableRead => "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ",
            Isolation::Serializable => "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE",
        };
        // Without SESSION, the level applies only to the next transaction, so the pooled connection is
        // unaffected.
        query(level).execute(&mut *connection).await?;
        Transaction::begin(connection, begin).await
    }

    async fn commit(mut tx: Transaction<'static, Self>) -> Result<(), Error> {
        match raw_sql(COMMIT).execute(&mut *tx).await {
            Err(error) if error_number(&error) == Some(SAVEPOINT_NOT_FOUND) => Err(ended_early()),
            result => result.map(drop),
        }
    }

    fn rows_matched(result: &Self::QueryResult) -> u64 {
        result.rows_affected()
    }

    /// 1213 is a deadlock; 1020 is MariaDB's `innodb_snapshot_isolation`.
    fn is_conflict(error: &Error) -> bool {
        matches!(error_number(error), Some(1213 | 1020))
    }
}

//! The text of the statements for PostgreSQL.
//!
//! # Advisory locks
//!
//! Each transaction takes a shared advisory lock, and a claim takes the exclusive one first. Advisory locks are granted
//! in order. A row lock alone would not be enough, because PostgreSQL grants a shared one even if an exclusive one is
//! waiting. Overlapping transactions of a stale holder could then keep a claim waiting indefinitely.
//!
//! # The row lock
//!
//! Transactions that share a row lock create multixacts, for which the server has limited space. At READ COMMITTED, only
//! the transaction that wins a second advisory lock therefore locks the mark's row. `fence_check` follows the same rule.
//! The other transactions replace each effect of the row lock:
//!
//! - It detects a claim that was committed after the statement's snapshot. They read the mark in a later statement.
//!   Higher isolation levels keep their snapshot, so there every transaction locks the row.
//! - It writes to the WAL, so even a commit without writes flushes the [`claim`]. They write a logical decoding message
//!   and roll it back. A transaction ID alone does not make a commit flush, and flushing each claim would slow down
//!   every hold.
//! - It makes pruning skip the mark. Pruning also [looks for the advisory lock](has_no_advisory_lock).

use std::time::Duration;

use sqlx::Error;
use sqlx::error::DatabaseError;

use super::timeouts;
use crate::sql::isolation::Isolation;
use crate::sql::mark_table::MarkTable;
use crate::sql_text::postgres_literal as literal;
use crate::token::Token;

/// Selects the schema of `fence_mark` if another role could find a different table under that name: the
/// schema comes from `$user` or from the role's own `search_path`, or the database has a second table.
pub(super) const AMBIGUOUS_SCHEMA: &str = "
    SELECT nspname::text FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace, pg_settings
    WHERE pg_class.oid = to_regclass('fence_mark') AND name = 'search_path' AND (
        nspname = current_user AND setting LIKE '%$user%'
        OR nspname <> 'public' AND source IN ('user', 'database user')
        OR (SELECT count(*) FROM pg_class WHERE relname = 'fence_mark' AND relkind IN ('r', 'p')) > 1)";

/// Identifies `pg_logical_emit_message`, whose signature depends on the server's version.
const EMIT_MESSAGE_OID: u32 = 3577;

/// The condition that all statements of the transaction use one snapshot.
const KEEPS_SNAPSHOT: &str =
    "current_setting('transaction_isolation') IN ('repeatable read', 'serializable')";

/// The SQL expressions for a token: either placeholders or literals.
pub(super) struct Values {
    pub(super) resource: String,
    pub(super) sequence: String,
    pub(super) holder: String,
}

impl Values {
    /// A statement must use a prefix of these, so that it has no gap in its placeholders.
    pub(super) fn placeholders() -> Self {
        Self { resource: "$1".into(), sequence: "$2".into(), holder: "$3".into() }
    }

    pub(super) fn literals(token: &Token) -> Self {
        Self {
            resource: literal(token.resource()),
            sequence: token.sequence().to_string(),
            holder: format!(r"E'\\x{:032x}'::bytea", u128::from_be_bytes(token.holder())),
        }
    }
}

/// Includes the table's ID, so that the same name in another schema has another lock.
pub(super) fn advisory_key(table: &MarkTable, resource: &str) -> String {
    format!("hashtextextended({resource}, {}::regclass::oid::bigint)", literal(&table.to_string()))
}

/// Returns an expression that shows the sequence of an uncommitted claim in `pg_locks`, so that other sessions can
/// tell whether its transaction is stale. Two shared locks each have half of the sequence, and a tag for the resource.
pub(super) fn announce_claim(table: &MarkTable, Values { resource, sequence, .. }: &Values) -> String {
    let tag = format!("({} >> 32)::int", advisory_key(table, resource));
    format!(
        "(pg_try_advisory_xact_lock_shared({tag}, ({sequence}::bigint >> 31)::int)
          AND pg_try_advisory_xact_lock_shared(~{tag}, ({sequence}::bigint & 2147483647)::int))"
    )
}

/// Which floors keep a statement from claiming.
#[derive(Clone, Copy)]
pub(super) enum Floors {
    /// Those of any scope. This is one lookup, and stops only tokens that are older than a pruned mark.
    Any,
    /// Those that apply to the resource.
    Own,
}

/// The condition that the mark or a floor already accepts or rejects the token. Such a claim must not
/// take the locks, because it would wait for the transactions of the current hold.
fn needs_no_claim(table: &MarkTable, Values { resource, sequence, .. }: &Values, floors: Floors) -> String {
    let floors = match floors {
        Floors::Any => table.highest_floor_above(sequence),
        Floors::Own => table.rejecting_floors(resource, sequence),
    };
    format!(
        "EXISTS (SELECT FROM {table} WHERE resource = {resource} AND seq >= {sequence}) OR EXISTS ({floors})"
    )
}

/// Claims in one statement, which takes one round trip and is its own transaction. The settings apply only
/// to this statement, and `CASE` fixes the order of evaluation.
///
/// `synchronous_commit = off` skips the flush to disk. The claim must be visible before the data is read,
/// but only has to be durable once the data is. The WAL is written in order, so any later commit also
/// flushes the claim, and a crash that loses the claim also loses every write made under it. Reads made
/// under it are then invalid, which the next transaction's mark check detects.
///
/// `max_wait` is an SQL expression in milliseconds.
pub(super) fn claim(table: &MarkTable, values: &Values, floors: Floors, max_wait: &str) -> String {
    let Values { resource, sequence, holder } = values;
    format!(
        "INSERT INTO {table} AS mark (resource, seq, holder)
         SELECT {resource}, {sequence}, {holder} WHERE CASE
             WHEN {} THEN false
             WHEN set_config('synchronous_commit', 'off', true) || {} IS NOT NULL
             THEN pg_advisory_xact_lock({}) IS NOT NULL END
         ON CONFLICT (resource) DO UPDATE SET seq = excluded.seq, holder = excluded.holder
         WHERE mark.seq < excluded.seq
         RETURNING 1",
        needs_no_claim(table, values, floors),
        timeouts::limit_attempt(max_wait),
        advisory_key(table, resource),
    )
}

/// The claim for [`SqlFence::sequential`](crate::SqlFence::sequential), which runs inside the data
/// transaction.
///
/// It writes NULL to violate the table's constraint and abort the transaction in three cases:
///
/// - The token is not newer than the mark and all floors.
/// - The isolation level uses one snapshot for the whole transaction, which could miss the previous holder's last
///   commit.
/// - Another transaction has the mark. Only a separate claim can wait in attempts and remove a frozen holder.
pub(super) fn claim_or_abort(table: &MarkTable, values: &Values) -> String {
    let Values { resource, sequence, holder, .. } = values;
    format!(
        "INSERT INTO {table} AS mark (resource, seq, holder)
         VALUES ({resource}, CASE
             WHEN current_setting('transaction_isolation') <> 'read committed' OR {} THEN NULL
             WHEN {} IS NOT NULL AND pg_try_advisory_xact_lock({}) THEN {sequence} END, {holder})
         ON CONFLICT (resource) DO UPDATE SET holder = excluded.holder,
         seq = CASE WHEN mark.seq < excluded.seq THEN excluded.seq END",
        needs_no_claim(table, values, Floors::Any),
        announce_claim(table, values),
        advisory_key(table, resource),
    )
}

/// `FOR SHARE` lets the transactions of one hold run concurrently. `FOR UPDATE` would serialize them, and
/// `FOR KEY SHARE` would not detect a claim.
///
/// It selects nothing if a claim has or awaits the advisory lock. Waiting is left to [`wait_for_claims`],
/// which can limit the wait without changing the timeouts of the caller's transaction.
///
/// It also selects nothing if the transaction should use [`lock_mark_without_row`]. A statement that tells the two
/// cases apart takes much longer to plan.
pub(super) fn lock_mark(table: &MarkTable, Values { resource, .. }: &Values) -> String {
    let key = advisory_key(table, resource);
    format!(
        "SELECT seq, holder FROM {table}
         WHERE resource = {resource} AND pg_try_advisory_xact_lock_shared({key}) AND (
             {KEEPS_SNAPSHOT} OR pg_try_advisory_xact_lock(~{key})
             OR has_function_privilege({EMIT_MESSAGE_OID}::oid, 'EXECUTE') IS NOT TRUE)
         FOR SHARE"
    )
}

/// Returns a simple query that takes only the advisory lock, writes to the WAL and reads the mark. Its first row says
/// whether that has locked the mark. The second row is the mark, if there is one.
pub(super) fn lock_mark_without_row(table: &MarkTable, resource: &str) -> String {
    let resource = literal(resource);
    format!(
        "SELECT NOT {KEEPS_SNAPSHOT} AND pg_try_advisory_xact_lock_shared({});
         SAVEPOINT leasehold_wal; SELECT WHERE pg_logical_emit_message(true, 'leasehold', '') IS NULL;
         ROLLBACK TO SAVEPOINT leasehold_wal; RELEASE SAVEPOINT leasehold_wal;
         SELECT seq, holder FROM {table} WHERE resource = {resource}",
        advisory_key(table, &resource)
    )
}

/// The condition that no transaction has the advisory lock of a row in `table`. Taking that lock for each row could
/// fill the server's lock table.
pub(super) fn has_no_advisory_lock(table: &MarkTable) -> String {
    format!(
        "{} NOT IN (
             SELECT classid::bigint << 32 | objid::bigint FROM pg_locks
             WHERE locktype = 'advisory' AND objsubid = 1
                 AND database = (SELECT oid FROM pg_database WHERE datname = current_database()))",
        advisory_key(table, "resource")
    )
}

/// Returns a simple query, whose statements form one implicit transaction.
pub(super) fn wait_for_claims(
    table: &MarkTable,
    resource: &str,
    limit: Option<Duration>,
    waited: Duration,
) -> String {
    let key = advisory_key(table, &literal(resource));
    format!("{}; SELECT pg_advisory_xact_lock_shared({key})", timeouts::limit_rest_of_wait(limit, waited))
}

/// Returns one simple query.
///
/// Setting the timeouts takes the transaction's snapshot. That is safe, because the mark check requires the claim to
/// be in that snapshot.
pub(super) fn begin(isolation: Isolation, timeout: Option<Duration>) -> String {
    let begin =
        isolation.sql().map_or_else(|| "BEGIN".into(), |level| format!("BEGIN ISOLATION LEVEL {level}"));
    match timeout {
        Some(timeout) => format!("{begin}; {}", timeouts::limit_transaction(timeout)),
        None => begin,
    }
}

pub(super) fn has_code(error: &Error, code: &str) -> bool {
    error.as_database_error().and_then(DatabaseError::code).is_some_and(|actual| actual == code)
}

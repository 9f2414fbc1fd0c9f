//! The SQL that sets timeouts. It never raises one that the user has set, and its settings end with the transaction.

use std::time::Duration;

/// How long a claim waits if neither the session nor the caller has set a lock timeout. This is the default lease.
const DEFAULT_CLAIM_LIMIT: Duration = Duration::from_secs(30);

/// Returns a statement that limits each statement, lock wait and idle period of the transaction to `timeout`.
///
/// A later call may raise the values of an earlier one, but not the user's. Two custom settings tell them apart:
/// `leasehold.own_<name>` is the value that the last call has set, and `leasehold.user_<name>` is the user's.
pub(super) fn limit_transaction(timeout: Duration) -> String {
    format!(
        "SELECT set_config('leasehold.user_' || name, user_value, true),
             set_config('leasehold.own_' || name, set_config(name, LEAST({}, {})::text, true), true)
         FROM (
             SELECT name, CASE current_setting(name)
                 WHEN current_setting('leasehold.own_' || name, true) THEN current_setting('leasehold.user_' || name)
                 ELSE current_setting(name) END AS user_value
             FROM unnest(ARRAY['statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout']) AS name
             OFFSET 0
         ) AS timeouts",
        parse("user_value"),
        milliseconds(timeout),
    )
}

/// Returns an expression that limits the statement's lock waits to `max_wait`, an SQL expression in milliseconds.
///
/// The wait also ends well before the session's `statement_timeout`, whose error looks like a cancellation.
pub(super) fn limit_attempt(max_wait: &str) -> String {
    let lock_timeout = setting("lock_timeout");
    let statement_timeout = setting("statement_timeout");
    format!(
        "set_config('lock_timeout', LEAST({max_wait}, {lock_timeout}, {statement_timeout} / 2 + 1)::text, true)"
    )
}

/// Returns a query for the milliseconds that all attempts of a claim may take together.
pub(super) fn claim_limit(timeout: Option<Duration>) -> String {
    format!(
        "SELECT LEAST(COALESCE(LEAST({}, {}), {}), {})",
        setting("lock_timeout"),
        milliseconds_or_null(timeout),
        milliseconds(DEFAULT_CLAIM_LIMIT),
        setting("statement_timeout"),
    )
}

/// Returns a statement that limits lock waits to what is left of `limit`, or of the session's `lock_timeout` if that
/// is shorter, after `waited`.
pub(super) fn limit_rest_of_wait(limit: Option<Duration>, waited: Duration) -> String {
    format!(
        "SELECT set_config('lock_timeout', GREATEST(total - {}, 1)::text, true)
         FROM (SELECT LEAST({}, {})) AS timeout (total) WHERE total IS NOT NULL",
        milliseconds(waited),
        setting("lock_timeout"),
        milliseconds_or_null(limit),
    )
}

/// Returns at least 1, because 0 disables a timeout.
pub(super) fn milliseconds(timeout: Duration) -> i32 {
    i32::try_from(timeout.as_micros().div_ceil(1000)).unwrap_or(i32::MAX).max(1)
}

fn milliseconds_or_null(timeout: Option<Duration>) -> String {
    timeout.map_or_else(|| "NULL".to_owned(), |timeout| milliseconds(timeout).to_string())
}

fn setting(name: &str) -> String {
    parse(&format!("current_setting('{name}')"))
}

/// Converts the text of a timeout to milliseconds. A disabled timeout becomes NULL, which `LEAST` ignores.
fn parse(text: &str) -> String {
    format!("NULLIF(extract(epoch FROM {text}::interval) * 1000, 0)::int")
}

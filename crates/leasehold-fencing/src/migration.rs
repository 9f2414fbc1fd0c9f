//! The SQL that creates the `fence_mark` table and `fence_check`, for any database library or migration tool.
//!
//! Each function returns complete statements, in the order in which they must run. Send each one whole and without
//! preparing it, because some contain semicolons. Running them again changes nothing.
//!
//! A later release may return other text. If your tool keeps checksums, save the text in a migration file. The files in
//! this crate's `migrations` folder have the text for the default schema.
//!
//! # Examples
//!
//! ```
//! let script = leasehold_fencing::migration::postgres(Some("shop")).join(";\n");
//! assert!(script.contains(r#"CREATE TABLE IF NOT EXISTS "shop".fence_mark"#));
//! ```

use crate::sql_text::{postgres_literal, quote_identifier};

pub(crate) const POSTGRES_TABLE: &str = include_str!("../migrations/postgres.sql");
pub(crate) const MYSQL_TABLE: &str = include_str!("../migrations/mysql.sql");
pub(crate) const SQLITE_TABLE: &str = include_str!("../migrations/sqlite.sql");

const POSTGRES_FUNCTION: &str = include_str!("../migrations/postgres_fence_check.sql");
const MYSQL_PROCEDURE: &str = include_str!("../migrations/mysql_fence_check.sql");

/// Returns the statements for PostgreSQL 11 or later: the table and the function.
///
/// `schema` must exist, and is quoted. With `None`, the server chooses it from `search_path`.
#[must_use]
pub fn postgres(schema: Option<&str>) -> Vec<String> {
    let prefix = prefix(schema, "\"");
    vec![qualify(POSTGRES_TABLE, &prefix), postgres_function(&prefix)]
}

/// Returns the statements for MySQL 8.0.29 or MariaDB 10.6, or later: the table and the procedure.
///
/// `database` must exist, and is quoted. With `None`, the connection's current database is used.
#[must_use]
pub fn mysql(database: Option<&str>) -> Vec<String> {
    let prefix = prefix(database, "`");
    vec![qualify(MYSQL_TABLE, &prefix), mysql_procedure(&prefix)]
}

/// Returns the statement for SQLite, which has no stored functions: the table.
///
/// `database` names an attached database, and is quoted. With `None`, the main database is used.
#[must_use]
pub fn sqlite(database: Option<&str>) -> Vec<String> {
    vec![qualify(SQLITE_TABLE, &prefix(database, "\""))]
}

/// Returns the text that qualifies a name with `schema`.
pub(crate) fn prefix(schema: Option<&str>, quote: &str) -> String {
    schema.map_or_else(String::new, |schema| format!("{}.", quote_identifier(schema, quote)))
}

/// Inserts `prefix` before the name in a `CREATE … IF NOT EXISTS` statement.
pub(crate) fn qualify(create: &str, prefix: &str) -> String {
    create.replacen("EXISTS fence_", &format!("EXISTS {prefix}fence_"), 1)
}

pub(crate) fn postgres_function(prefix: &str) -> String {
    // The literal is inside a dollar-quoted string, which a `$` in the schema's name could end.
    let table = postgres_literal(&format!("{prefix}fence_mark")).replace('$', r"\044");
    POSTGRES_FUNCTION.replacen("'fence_mark'", &table, 1)
}

pub(crate) fn mysql_procedure(prefix: &str) -> String {
    qualify(MYSQL_PROCEDURE, prefix)
}

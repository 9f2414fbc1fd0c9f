//! The SQL that creates the `fence_mark` table, `fence_check` and `fence_prune`, for any database library or migration
//! tool.
//!
//! Each function returns complete statements, in the order in which they must run. Send each one whole and without
//! preparing it, because some contain semicolons. Running them again keeps the marks and the grants, and upgrades the
//! routines of an earlier release. MySQL, unlike MariaDB, leaves an installed procedure as it is.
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

pub(crate) const POSTGRES_TABLE: &str = without_semicolon(include_str!("../migrations/postgres.sql"));
pub(crate) const MYSQL_TABLE: &str = without_semicolon(include_str!("../migrations/mysql.sql"));
pub(crate) const SQLITE_TABLE: &str = without_semicolon(include_str!("../migrations/sqlite.sql"));

pub(crate) const POSTGRES_FUNCTIONS: &str =
    without_semicolon(include_str!("../migrations/postgres_fence_check.sql"));
const MYSQL_PROCEDURES: [&str; 2] = [
    without_semicolon(include_str!("../migrations/mysql_fence_check.sql")),
    without_semicolon(include_str!("../migrations/mysql_fence_prune.sql")),
];

/// Returns the statements for PostgreSQL 11 or later: the table and the functions.
///
/// `schema` must exist, and is quoted. With `None`, the server chooses it from `search_path`.
#[must_use]
pub fn postgres(schema: Option<&str>) -> Vec<String> {
    let prefix = prefix(schema, "\"");
    vec![qualify(POSTGRES_TABLE, &prefix), postgres_functions(&prefix)]
}

/// Returns the statements for MySQL 8.0.29 or MariaDB 10.6, or later: the table and the two procedures.
///
/// `database` must exist, and is quoted. With `None`, the connection's current database is used.
#[must_use]
pub fn mysql(database: Option<&str>) -> Vec<String> {
    let prefix = prefix(database, "`");
    [qualify(MYSQL_TABLE, &prefix)].into_iter().chain(mysql_procedures(&prefix)).collect()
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

/// Inserts `prefix` before the name in a `CREATE TABLE IF NOT EXISTS` statement.
pub(crate) fn qualify(create: &str, prefix: &str) -> String {
    create.replacen("EXISTS fence_", &format!("EXISTS {prefix}fence_"), 1)
}

pub(crate) fn postgres_functions(prefix: &str) -> String {
    // The literal is inside a dollar-quoted string, which a `$` in the schema's name could end.
    let table = postgres_literal(&format!("{prefix}fence_mark")).replace('$', r"\044");
    POSTGRES_FUNCTIONS.replacen("'fence_mark'", &table, 1)
}

pub(crate) fn mysql_procedures(prefix: &str) -> [String; 2] {
    MYSQL_PROCEDURES.map(|create| create.replacen("*/ fence_", &format!("*/ {prefix}fence_"), 1))
}

/// Removes the semicolon at the end of a file, so that callers can join the statements.
const fn without_semicolon(file: &str) -> &str {
    let trimmed = file.trim_ascii_end();
    trimmed.split_at(trimmed.len() - 1).0
}

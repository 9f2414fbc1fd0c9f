//! Compares the installed functions with those of this release.
//!
//! The installer in `migrations/postgres_fence_check.sql` makes the same comparison.

use sqlx::{AssertSqlSafe, Error, PgConnection, Row as _, raw_sql};

use crate::migration::POSTGRES_FUNCTIONS;
use crate::sql::mark_table::MarkTable;
use crate::sql::routines::{POSTGRES_VERSION, Routines};
use crate::sql_text::postgres_literal as literal;

/// Matches a comment, or captures a lexeme: a string, a quoted name, a word or a symbol. The start and the end of a
/// comment that contains another one count as code.
const LEXEME: &str = r#"-{2}[^\n\r]*|/[*](?:(?!/[*]|[*]/).)*[*]/|('[^']*'|"[^"]*"|\w+|\S)"#;

/// Returns the state of the functions in the schema of `table`.
pub(super) async fn state(connection: &mut PgConnection, table: &MarkTable) -> Result<Routines, Error> {
    let row = raw_sql(AssertSqlSafe(comparison(table))).fetch_one(connection).await?;
    let check_body: Option<&str> = row.try_get("check_body")?;
    let Some(check_body) = check_body else { return Ok(Routines::Missing) };
    let is_complete = row.try_get("is_complete")?;
    let has_trigger: bool = row.try_get("has_trigger")?;
    Ok(match Routines::from_label(check_body, POSTGRES_VERSION, is_complete) {
        // Every version names its schema, and stops working if that is renamed.
        Some(Routines::Outdated) if !check_body.contains(" @schema@.fence_") => Routines::Missing,
        Some(Routines::Current) if is_complete && !has_trigger => Routines::WithoutTrigger,
        // If the function is not ours, the installation fails with an error that says so.
        state => state.unwrap_or(Routines::Missing),
    })
}

/// Returns a query for the body of `fence_check`, and for whether this release's functions and trigger are installed.
///
/// Editors and migration tools change white space and comments, so equal lexemes are enough. The query first compares
/// the exact text, which is much faster.
fn comparison(table: &MarkTable) -> String {
    let definitions = POSTGRES_FUNCTIONS.split("AS $body$").skip(1);
    let bodies = definitions.filter_map(|rest| rest.split("$body$").next());
    let expected = bodies.map(literal).collect::<Vec<_>>().join(", ");
    let installed = installed_functions(table);
    let marks = literal(&table.to_string());
    let pattern = literal(LEXEME);
    let lexemes = format!("array_remove(ARRAY(SELECT unnest(regexp_matches(body, {pattern}, 'g'))), NULL)");
    format!(
        "WITH installed AS ({installed})
         SELECT (SELECT body FROM installed WHERE is_check) AS check_body, NOT EXISTS (
             SELECT FROM unnest(ARRAY[{expected}]) AS body
             WHERE body NOT IN (SELECT body FROM installed) AND {lexemes} NOT IN (SELECT {lexemes} FROM installed)
         ) AS is_complete, EXISTS (
             SELECT FROM pg_trigger WHERE tgrelid = {marks}::regclass AND tgname = 'fence_refuse_autocommit'
         ) AS has_trigger"
    )
}

/// Returns a query for the functions next to the table whose names start with `fence_`. In each body, it puts the
/// installer's placeholder back in place of the schema's current name.
fn installed_functions(table: &MarkTable) -> String {
    format!(
        "SELECT proname = 'fence_check' AND oidvectortypes(proargtypes) = 'text' AS is_check,
             replace(replace(prosrc, quote_literal(prefix || 'mark'), '''@schema@.fence_mark'''),
                 prefix, '@schema@.fence_') AS body
         FROM pg_proc JOIN pg_class ON relnamespace = pronamespace,
             concat(relnamespace::regnamespace, '.fence_') AS prefix
         WHERE pg_class.oid = {}::regclass AND starts_with(proname, 'fence_')",
        literal(&table.to_string())
    )
}

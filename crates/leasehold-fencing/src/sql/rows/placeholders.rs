//! Checks that the caller has bound a value for each of its placeholders.
//!
//! The fence appends its own values to the caller's, so the database would fill a placeholder that has no
//! value with the row's key or the token.

use sqlx::Error;

use crate::sql::dialect::Dialect;

/// The delimiters of strings, identifiers and comments.
const QUOTED: [(&str, &str); 5] = [("'", "'"), ("\"", "\""), ("`", "`"), ("--", "\n"), ("/*", "*/")];

pub(super) fn check<DB: Dialect>(sql: &str, bound: usize) -> Result<(), Error> {
    // Without numbered placeholders, the database itself notices a missing value.
    if !DB::SYNTAX.numbered_placeholders {
        return Ok(());
    }
    match values_needed(sql, DB::SYNTAX.question_mark_placeholders) {
        Some(needed) if needed > bound => Err(Error::InvalidArgument(format!(
            "the assignments {sql:?} need {needed} values, but {bound} were bound"
        ))),
        _ => Ok(()),
    }
}

/// Returns `None` if `sql` may use a form of quoting that is not in `QUOTED`.
fn values_needed(mut sql: &str, question_marks: bool) -> Option<usize> {
    if sql.contains('\\') || sql.matches("/*").count() > 1 || (question_marks && sql.contains('[')) {
        return None;
    }
    let mut highest = 0;
    let mut unnumbered = 0;
    while let Some(first) = sql.chars().next() {
        let rest = &sql[first.len_utf8()..];
        sql = if let Some((open, close)) = QUOTED.iter().find(|(open, _)| sql.starts_with(open)) {
            sql[open.len()..].split_once(close).map_or("", |(_, after)| after)
        } else if first.is_alphabetic() || first == '_' {
            rest.trim_start_matches(|c: char| c.is_alphanumeric() || matches!(c, '_' | '$'))
        } else if first == '$' || (first == '?' && question_marks) {
            let after = rest.trim_start_matches(|c: char| c.is_ascii_digit());
            match rest[..rest.len() - after.len()].parse::<usize>() {
                Ok(number) => highest = highest.max(number),
                Err(_) if first == '?' => unnumbered += 1,
                Err(_) => return None,
            }
            after
        } else {
            rest
        };
    }
    Some(highest.max(unnumbered))
}

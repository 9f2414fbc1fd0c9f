//! The name and the reserved contents of the `fence_mark` table.

use std::fmt;
use std::sync::Arc;

use crate::migration;

/// The lowest sequence that counts as clock-based: September 2001, in microseconds. Marks below it belong to
/// plain tokens and are never pruned.
pub(super) const MIN_CLOCK_SEQUENCE: u64 = 1_000_000_000_000_000;

/// The table that holds the marks. It displays as its name in SQL.
///
/// The row with the empty resource name, which no token can have, is the *floor*. Its sequence is above
/// that of every pruned mark, and clock-based tokens below it cannot claim.
#[derive(Debug, Clone, Default)]
pub struct MarkTable {
    /// The quoted schema and a dot, or nothing for the default schema.
    prefix: Arc<str>,
}

impl MarkTable {
    pub(super) fn in_schema(schema: &str, quote: &str) -> Self {
        Self { prefix: migration::prefix(Some(schema), quote).into() }
    }

    pub(super) fn has_schema(&self) -> bool {
        !self.prefix.is_empty()
    }

    /// Returns the text that qualifies a name with the table's schema.
    #[cfg(any(feature = "postgres", feature = "mysql"))]
    pub(super) fn prefix(&self) -> &str {
        &self.prefix
    }

    /// Inserts this table's name into `create`, which creates the table in the default schema.
    pub(super) fn qualify(&self, create: &str) -> String {
        migration::qualify(create, &self.prefix)
    }

    /// Returns a condition that matches the floor if it rejects `sequence`, an SQL expression.
    pub(super) fn floor_rejects(sequence: &str) -> String {
        format!("resource = '' AND seq > {sequence} AND {sequence} >= {MIN_CLOCK_SEQUENCE}")
    }

    /// Returns a query for the resource's mark, or for the floor if that is higher and rejects `sequence`.
    /// Both arguments are SQL expressions.
    pub(super) fn read_mark(&self, resource: &str, sequence: &str) -> String {
        let floor_rejects = Self::floor_rejects(sequence);
        format!(
            "SELECT seq, holder FROM {self} WHERE resource = {resource} OR ({floor_rejects}) \
             ORDER BY seq DESC LIMIT 1"
        )
    }
}

impl fmt::Display for MarkTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}fence_mark", self.prefix)
    }
}

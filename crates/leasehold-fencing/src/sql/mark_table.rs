//! The name and the reserved contents of the `fence_mark` table.

use std::fmt;
use std::sync::Arc;

use crate::migration;

/// The lowest sequence that counts as clock-based: September 2001, in microseconds. Marks below it belong to
/// plain tokens and are never pruned.
pub(super) const MIN_CLOCK_SEQUENCE: i64 = 1_000_000_000_000_000;

/// The name of the floor that every prune raises. No token has an empty resource.
pub(super) const HIGHEST_FLOOR: &str = "";

/// The name of the floor of the whole table, and the start of the names of all other floors.
pub(super) const TABLE_FLOOR: &str = "#floor:";

/// The lowest name above those of the floors.
pub(super) const FLOORS_END: &str = "#floor;";

/// The table that holds the marks. It displays as its name in SQL.
///
/// Some rows are *floors*, which take the place of pruned marks. A clock-based token below a floor cannot claim, unless
/// its resource still has a clock-based mark, which then decides.
///
/// | Row | Is above the marks pruned by | Applies to |
/// |---|---|---|
/// | `#floor:orders:` | `prune` in the scope `orders` | Names that start with `orders:` |
/// | `#floor:` | A prune of the whole table | All names |
/// | The empty name | Any prune | All names, if there is no `#floor:` |
///
/// A stored table may have the last row as its only floor. That row is also the lock that orders concurrent prunes.
#[derive(Debug, Clone, Default)]
pub struct MarkTable {
    /// The quoted schema and a dot, or nothing for the default schema.
    prefix: Arc<str>,
    schema: Option<Arc<str>>,
}

impl MarkTable {
    pub(super) fn in_schema(schema: &str, quote: &str) -> Self {
        Self { prefix: migration::prefix(Some(schema), quote).into(), schema: Some(schema.into()) }
    }

    /// Returns the unquoted name of the schema, or `None` for the default schema.
    pub(super) fn schema(&self) -> Option<&str> {
        self.schema.as_deref()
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

    /// Returns a query for the floors that reject a token. Both arguments are SQL expressions.
    pub(super) fn rejecting_floors(&self, resource: &str, sequence: &str) -> String {
        let length = TABLE_FLOOR.len();
        // PostgreSQL may evaluate `substr` for a shorter name than a floor's, and rejects a negative length.
        format!(
            "SELECT seq, holder FROM (
                 SELECT seq, holder FROM {self} WHERE resource = '{HIGHEST_FLOOR}'
                     AND NOT EXISTS (SELECT 1 FROM {self} WHERE resource = '{TABLE_FLOOR}')
                 UNION ALL
                 SELECT seq, holder FROM {self} WHERE resource >= '{TABLE_FLOOR}' AND resource < '{FLOORS_END}'
                     AND substr(resource, {length} + 1) = substr({resource}, 1, abs(length(resource) - {length}))
             ) AS floors
             WHERE seq > {sequence} AND {sequence} >= {MIN_CLOCK_SEQUENCE}
                 AND NOT EXISTS (SELECT 1 FROM {self} WHERE resource = {resource} AND seq >= {MIN_CLOCK_SEQUENCE})"
        )
    }

    /// Returns a query that has a row if any floor may reject `sequence`, an SQL expression. It is cheaper than
    /// [`rejecting_floors`](Self::rejecting_floors).
    #[cfg(feature = "postgres")]
    pub(super) fn highest_floor_above(&self, sequence: &str) -> String {
        format!(
            "SELECT 1 FROM {self} WHERE resource = '{HIGHEST_FLOOR}' AND seq > {sequence} \
             AND {sequence} >= {MIN_CLOCK_SEQUENCE}"
        )
    }

    /// Returns a query for the highest floor that rejects a token, or else for the resource's mark. Both arguments are
    /// SQL expressions.
    pub(super) fn read_mark(&self, resource: &str, sequence: &str) -> String {
        let floors = self.rejecting_floors(resource, sequence);
        format!(
            "SELECT seq, holder FROM {self} WHERE resource = {resource} UNION ALL {floors} ORDER BY seq DESC LIMIT 1"
        )
    }
}

impl fmt::Display for MarkTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}fence_mark", self.prefix)
    }
}

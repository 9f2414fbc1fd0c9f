//! The page's table of all runs with a stall, which shows both libraries side by side.

use crate::measure::{Column, Results, Table};
use crate::peers::LEASEHOLD;

/// Each deployment's name on the page, and the table with its results.
const DEPLOYMENTS: [(&str, &str); 2] =
    [("One server", "orders, one server"), ("Three shards", "orders, cluster")];
const LIBRARIES: [&str; 2] = [LEASEHOLD.name, "rslock"];
const COLUMNS: [&str; 3] = ["Holds", "Full rate after", "Errors"];

/// Returns a row for each deployment and rate, or `None` if a figure is missing.
pub(super) fn table(sections: &[Results]) -> Option<Table> {
    let mut table = Table::new("Calls per second", &[]);
    let (_, first) = DEPLOYMENTS[0];
    let first = Results::find_table(sections, first)?;
    for title in COLUMNS {
        let column = &first.columns[first.column(title)?];
        table.columns.extend(
            LIBRARIES.map(|library| Column { title: format!("{title}, {library}"), ..column.clone() }),
        );
    }
    for (deployment, name) in DEPLOYMENTS {
        let runs = Results::find_table(sections, name)?;
        for rate in runs.rows.iter().filter_map(|(row, _)| stall_rate(row)) {
            let mut cells = Vec::new();
            for title in COLUMNS {
                for library in LIBRARIES {
                    let row = format!("{library}, {rate}, after a stall");
                    cells.push(runs.cell(&row, runs.column(title)?)?.clone());
                }
            }
            table.push(&format!("{deployment}, {rate}"), cells);
        }
    }
    Some(table)
}

/// Returns the rate in a row's name, if the row is a run of leasehold with a stall.
fn stall_rate(row: &str) -> Option<&str> {
    row.strip_prefix(LEASEHOLD.name)?.strip_prefix(", ")?.strip_suffix(", after a stall")
}

//! Generates the README's summary of the results.

use crate::measure::{Failure, Results};

/// The comments that enclose the generated text.
const MARKERS: [&str; 2] =
    ["<!-- measured: written by `cargo run -p benches -- page` -->\n", "<!-- /measured -->"];

/// The columns: each library's name in the results, and its language.
const LIBRARIES: [(&str, &str); 5] = [
    ("leasehold", "Rust"),
    ("rslock", "Rust"),
    ("redisson", "Java"),
    ("redisson-fair", "Java"),
    ("rueidislock", "Go"),
];

/// A row of the summary, and where the results have its figures.
struct Figure {
    label: &'static str,
    table: &'static str,
    /// What follows the library's name in the table's first column.
    row_suffix: &'static str,
    column: &'static str,
}

const FIGURES: [Figure; 7] = [
    Figure::on_loopback("Acquire and release a free lock", "Pair, p50"),
    Figure::on_loopback("Hand-over to one of 7 waiters", "Gap, p50"),
    Figure::on_loopback("100 contenders: holds of 1 ms", "Holds, 100"),
    Figure::on_loopback("100 contenders: longest wait", "Longest wait, 100"),
    Figure::of_orders("Small server: holds at 10,000 calls/s", ", 10,000"),
    Figure::of_orders("The same, after a stall of 3 s", ", 10,000, after a stall"),
    Figure::of_orders("Small server: holds at 20,000 calls/s", ", 20,000"),
];

/// Returns `readme` with the text between the markers regenerated.
pub(super) fn update(readme: &str, sections: &[Results]) -> Result<String, Failure> {
    let [begin, end] = MARKERS;
    let (before, rest) = readme.split_once(begin).ok_or("the README lacks the opening `measured` marker")?;
    let (_, after) = rest.split_once(end).ok_or("the README lacks the closing `measured` marker")?;
    let titles = LIBRARIES.map(|(library, language)| format!("{library} ({language})"));
    let mut lines =
        vec![format!("| | {} |", titles.join(" | ")), format!("|---|{}", "--:|".repeat(titles.len()))];
    lines.extend(FIGURES.iter().filter_map(|figure| figure.row(sections)));
    Ok(format!("{before}{begin}\n{}\n\n{end}{after}", lines.join("\n")))
}

impl Figure {
    const fn on_loopback(label: &'static str, column: &'static str) -> Self {
        Self { label, table: "loopback", row_suffix: "", column }
    }

    const fn of_orders(label: &'static str, row_suffix: &'static str) -> Self {
        Self { label, table: "orders, one server", row_suffix, column: "Holds" }
    }

    fn row(&self, sections: &[Results]) -> Option<String> {
        let table = sections.iter().find_map(|results| results.tables.get(self.table))?;
        let column = table.columns.iter().position(|column| column.title == self.column)?;
        let unit = &table.columns[column].unit;
        let cells = LIBRARIES.map(|(library, _)| {
            let cell = table.cell(&format!("{library}{}", self.row_suffix), column);
            cell.map_or_else(|| "–".into(), |cell| cell.format(unit))
        });
        Some(format!("| {} | {} |", self.label, cells.join(" | ")))
    }
}

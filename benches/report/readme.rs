//! Generates the README's summary of the results.

use crate::measure::{Failure, Results};

/// The comments that enclose the generated text.
const MARKERS: [&str; 2] =
    ["<!-- measured: written by `cargo run -p benches -- page` -->\n", "<!-- /measured -->"];

/// The columns: each library's name in the results, and its language.
const LIBRARIES: [(&str, &str); 6] = [
    ("leasehold", "Rust"),
    ("rslock", "Rust"),
    ("python-redis-lock", "Python"),
    ("redisson", "Java"),
    ("redisson-fair", "Java"),
    ("rueidislock", "Go"),
];

/// The rows: each label, and its table and column in the results. The labels avoid the project's terms, because the README
/// does not define them.
const FIGURES: [(&str, &str, &str); 7] = [
    ("Time to acquire and release a free lock", "loopback", "Pair, p50"),
    ("Time from a release until one of 7 waiting tasks has the lock", "loopback", "Gap, p50"),
    ("Acquisitions when 100 tasks share a lock and keep it for 1 ms", "loopback", "Holds, 100"),
    ("Longest wait among those 100 tasks", "loopback", "Longest wait, 100"),
    ("Sustained calls that try one lock without waiting", "sustained tries", "Sustained tries"),
    ("Failovers that gave a second holder, with one address", "failover", "One address"),
    ("The same with Sentinel", "failover", "Sentinel"),
];

/// Returns `readme` with the text between the markers regenerated.
pub(super) fn update(readme: &str, sections: &[Results]) -> Result<String, Failure> {
    let [begin, end] = MARKERS;
    let (before, rest) = readme.split_once(begin).ok_or("the README lacks the opening `measured` marker")?;
    let (_, after) = rest.split_once(end).ok_or("the README lacks the closing `measured` marker")?;
    let titles = LIBRARIES.map(|(library, language)| format!("{library} ({language})"));
    let mut lines =
        vec![format!("| | {} |", titles.join(" | ")), format!("|---|{}", "--:|".repeat(titles.len()))];
    lines.extend(FIGURES.iter().filter_map(|(label, table, column)| row(sections, label, table, column)));
    Ok(format!("{before}{begin}\n{}\n\n{end}{after}", lines.join("\n")))
}

fn row(sections: &[Results], label: &str, table: &str, column: &str) -> Option<String> {
    let table = Results::find_table(sections, table)?;
    let column = table.column(column)?;
    let unit = &table.columns[column].unit;
    let cells = LIBRARIES
        .map(|(library, _)| table.cell(library, column).map_or_else(|| "–".into(), |cell| cell.format(unit)));
    Some(format!("| {label} | {} |", cells.join(" | ")))
}

//! Generates the README's summary of the results.

use crate::measure::{Failure, Results, Table};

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

/// The rows: a label, and the table and column of the results.
const FIGURES: [(&str, &str, &str); 4] = [
    ("Acquire and release, delayed link", "delayed", "Pair, p50"),
    ("Acquire and release, loopback", "loopback", "Pair, p50"),
    ("One lock with 100 contenders and 1 ms holds, delayed link", "delayed", "Hot lock, 100"),
    ("p99 wait for that lock", "delayed", "p99 wait, 100"),
];

/// Returns `readme` with the text between the markers regenerated.
pub(super) fn update(readme: &str, sections: &[Results]) -> Result<String, Failure> {
    let [begin, end] = MARKERS;
    let (before, rest) = readme.split_once(begin).ok_or("the README lacks the opening `measured` marker")?;
    let (_, after) = rest.split_once(end).ok_or("the README lacks the closing `measured` marker")?;
    let titles = LIBRARIES.map(|(library, language)| format!("{library} ({language})"));
    let mut lines =
        vec![format!("| | {} |", titles.join(" | ")), format!("|---|{}", "--:|".repeat(titles.len()))];
    for (label, table, column) in FIGURES {
        let table = sections.iter().find_map(|results| results.tables.get(table));
        lines.extend(table.and_then(|table| row(label, table, column)));
    }
    Ok(format!("{before}{begin}\n{}\n\n{end}{after}", lines.join("\n")))
}

fn row(label: &str, table: &Table, title: &str) -> Option<String> {
    let column = table.columns.iter().position(|column| column.title == title)?;
    let unit = &table.columns[column].unit;
    let cells =
        LIBRARIES.map(|(library, _)| table.cell(library, column).unwrap_or(&f64::NAN.into()).format(unit));
    Some(format!("| {label} | {} |", cells.join(" | ")))
}

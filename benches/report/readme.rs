//! Generates the README's summary of the results.

use std::fmt::Write as _;

use super::page::Sections;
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

/// The rows: a label, the benchmark, and the index of the column in that benchmark's table of libraries.
const ROWS: [(&str, &str, usize); 6] = [
    ("Uncontended acquire and release", "peers", 1),
    ("Acquire and release pairs per second, 64 tasks", "peers", 2),
    ("Release until a waiter has the lock (8 tasks, 5 ms holds)", "peers", 4),
    ("Longest wait, as a multiple of a first-in, first-out wait", "peers", 7),
    ("Takeover after a crashed holder's lease expires", "crash", 1),
    ("Time until a holder learns that its lock was deleted", "loss", 1),
];

/// Returns `readme` with the text between the markers regenerated.
pub(super) fn update(readme: &str, sections: &Sections) -> Result<String, Failure> {
    let [begin, end] = MARKERS;
    let (before, rest) = readme.split_once(begin).ok_or("the README lacks the opening `measured` marker")?;
    let (_, after) = rest.split_once(end).ok_or("the README lacks the closing `measured` marker")?;
    Ok(format!("{before}{begin}\n{}\n{}\n{end}{after}", table(sections), misses(sections)))
}

fn table(sections: &Sections) -> String {
    let titles = LIBRARIES.map(|(library, language)| {
        format!("{} ({language})", cell(sections, "peers", library, 0).unwrap_or(library))
    });
    let mut text =
        format!("| Median, on loopback | {} |\n|---|{}\n", titles.join(" | "), "--:|".repeat(titles.len()));
    for (label, benchmark, column) in ROWS {
        let cells = LIBRARIES
            .map(|(library, _)| cell(sections, benchmark, library, column).unwrap_or("not measured"));
        // Writing to a string does not fail.
        let _ = writeln!(text, "| {label} | {} |", cells.join(" | "));
    }
    text
}

/// Returns a cell of a benchmark's table of libraries, whose rows start with "name version".
fn cell<'a>(sections: &'a Sections, benchmark: &str, library: &str, column: usize) -> Option<&'a str> {
    let results: &Results = sections.iter().find(|(name, _)| *name == benchmark)?.1.as_ref()?;
    let is_library = |name: &String| name.split(' ').next() == Some(library);
    let row = results.table.iter().find(|row| row.first().is_some_and(is_library))?;
    row.get(column).map(String::as_str)
}

/// Returns a paragraph that counts the missed targets and quotes the first one.
fn misses(sections: &Sections) -> String {
    let rows = sections.iter().filter_map(|(_, results)| results.as_ref()).flat_map(|results| &results.rows);
    let with_target: Vec<_> = rows.filter(|row| !row.target.is_empty()).collect();
    let missed: Vec<_> = with_target.iter().filter(|row| row.is_miss()).collect();
    let Some(first) = missed.first() else {
        return format!("The benchmarks meet all {} of their targets.\n", with_target.len());
    };
    format!(
        "The benchmarks miss {} of their {} targets. For example, the result for\n\"{}\" is {}, and the target is {}.\n",
        missed.len(),
        with_target.len(),
        first.label,
        first.measured.trim_matches('*'),
        first.target
    )
}

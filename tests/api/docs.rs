//! Checks that `tests/guarantees.md` covers the promises of `docs/reference/guarantees.md`, and cites tests that exist.

use std::collections::HashSet;
use std::fs;
use std::path::Path;

const PAGE: &str = include_str!("../../docs/reference/guarantees.md");
const INDEX: &str = include_str!("../guarantees.md");

/// Adds the name of every test function under `directory` to `names`.
fn collect_test_names(directory: &Path, names: &mut HashSet<String>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            collect_test_names(&path, names);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let mut is_test = false;
            for line in fs::read_to_string(&path).unwrap().lines().map(str::trim) {
                if line == "#[test]" || line.starts_with("#[tokio::test") {
                    is_test = true;
                } else if let Some(signature) = line.trim_start_matches("async ").strip_prefix("fn ")
                    && std::mem::take(&mut is_test)
                {
                    names.extend(signature.split('(').next().map(str::to_owned));
                }
            }
        }
    }
}

fn last_cell(row: &str) -> &str {
    row.trim_end().trim_end_matches('|').rsplit('|').next().unwrap().trim()
}

/// Returns the body rows of all tables whose last column is headed `Test`.
fn guarantee_rows(page: &str) -> Vec<&str> {
    let lines: Vec<_> = page.lines().collect();
    lines
        .split(|line| !line.starts_with('|'))
        .filter(|table| table.first().is_some_and(|header| last_cell(header) == "Test"))
        .flat_map(|table| table.iter().skip(2).copied())
        .collect()
}

/// Returns the text below a second-level heading.
fn section<'a>(page: &'a str, heading: &str) -> Option<&'a str> {
    page.split("\n## ").find_map(|section| section.strip_prefix(heading)?.strip_prefix('\n'))
}

#[test]
fn every_promise_has_a_table_in_the_index() {
    let promises: Vec<_> = section(PAGE, "What is promised").unwrap().split("\n- ").skip(1).collect();
    assert!(!promises.is_empty(), "the page lists no promises");
    for promise in promises {
        let topic = promise.split("**").nth(1).expect("a promise starts with its topic in bold");
        let table = section(INDEX, topic.trim_end_matches('.')).unwrap_or_default();
        assert!(!guarantee_rows(table).is_empty(), "the index has no tests for this promise: {promise}");
    }
}

#[test]
fn every_guarantee_cites_an_existing_test() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let mut names = HashSet::new();
    for directory in ["crates", "tests"] {
        collect_test_names(&root.join(directory), &mut names);
    }
    let rows = guarantee_rows(INDEX);
    assert!(rows.len() > 20, "only {} rows are in tables with a `Test` column", rows.len());
    let map = guarantee_rows(include_str!("../../docs/internals/architecture.md"));
    assert!(!map.is_empty(), "the map of the code cites no tests");
    let mut missing = Vec::new();
    for row in rows.into_iter().chain(map) {
        let cited: Vec<_> = last_cell(row).split('`').skip(1).step_by(2).collect();
        assert!(!cited.is_empty(), "this guarantee cites no test: {row}");
        missing.extend(cited.into_iter().filter(|name| !names.contains(*name)));
    }
    assert!(missing.is_empty(), "these cited tests do not exist: {missing:#?}");
}

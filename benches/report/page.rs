//! Fills in the template `benches/page.md`.
//!
//! In the template, `{name}` stands for a table, a plot or a phrase. `{table; rows; columns}` stands for a part of a
//! table. Its rows and columns are names separated by `|`, or `*` for all. A single cell becomes a figure with its unit.

use std::collections::{BTreeMap, BTreeSet};

use crate::measure::{Results, Table};

/// Returns the complete page.
pub(super) fn page(template: &str, sections: &[Results]) -> String {
    let mut parts = template.split('{');
    let mut page = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (name, rest) = part.split_once('}').unwrap_or(("", part));
        page += &expand(name, sections).unwrap_or_else(|| "(not measured)".into());
        page += rest;
    }
    page
}

fn expand(name: &str, sections: &[Results]) -> Option<String> {
    let parts: Vec<_> = name.split(';').map(str::trim).collect();
    match parts[..] {
        ["run"] => run(sections),
        [table, rows, columns] => excerpt(Results::find_table(sections, table)?, rows, columns),
        _ => sections.iter().find_map(|results| {
            let table = || Some(results.tables.get(name)?.markdown());
            let plot = results.plots.iter().find(|plot| plot.name == name).map(|plot| &plot.title);
            let curves = results.curves.iter().find(|curves| curves.name == name).map(|curves| &curves.title);
            let plot = plot.or(curves).map(|title| format!("![{title}](../images/{name}.svg)"));
            results.phrases.get(name).cloned().or_else(table).or(plot)
        }),
    }
}

/// Formats a part of a table. Returns `None` if a row or a column is missing.
fn excerpt(table: &Table, rows: &str, columns: &str) -> Option<String> {
    let rows = positions(rows, &table.rows, |(name, _)| name)?;
    let columns = positions(columns, &table.columns, |column| &column.title)?;
    if let (&[row], &[column]) = (&rows[..], &columns[..]) {
        let (_, cells) = &table.rows[row];
        return Some(cells[column].format(&table.columns[column].unit));
    }
    let mut excerpt = Table::new(&table.subject, &[]);
    excerpt.columns.extend(columns.iter().map(|&column| table.columns[column].clone()));
    for row in rows {
        let (name, cells) = &table.rows[row];
        excerpt.push(name, columns.iter().map(|&column| cells[column].clone()));
    }
    Some(excerpt.markdown())
}

/// Returns the positions of the items that `selection` names.
fn positions<T>(selection: &str, items: &[T], name_of: fn(&T) -> &str) -> Option<Vec<usize>> {
    if selection == "*" {
        return Some((0..items.len()).collect());
    }
    selection.split('|').map(|name| items.iter().position(|item| name_of(item) == name.trim())).collect()
}

/// Describes each run that the results are from, and what could not be measured.
fn run(sections: &[Results]) -> Option<String> {
    if sections.is_empty() {
        return None;
    }
    let mut runs: BTreeMap<&str, Vec<&Results>> = BTreeMap::new();
    for results in sections {
        runs.entry(&results.started).or_default().push(results);
    }
    let is_one_run = runs.len() == 1;
    let mut lines = Vec::new();
    for (started, run) in runs {
        let subject =
            if is_one_run { "All figures".to_owned() } else { format!("The figures of {}", names(&run)) };
        let Results { commit, machine, .. } = run[0];
        // A benchmark that uses only a cluster does not record its server.
        let server = run.iter().map(|results| results.server.as_str()).find(|server| !server.is_empty());
        let server = server.unwrap_or("a cluster");
        lines.push(format!("{subject} are from one run of commit `{commit}`, which began at {started} UTC."));
        lines.push(format!("It used {server} on {machine}."));
    }
    for Results { benchmark, missing, .. } in sections {
        for label in BTreeSet::from_iter(missing) {
            lines.push(format!("The benchmark `{benchmark}` could not complete its measurement of {label}."));
        }
    }
    Some(lines.join("\n"))
}

/// Lists the names of benchmarks.
fn names(sections: &[&Results]) -> String {
    let names: Vec<_> = sections.iter().map(|results| format!("`{}`", results.benchmark)).collect();
    names.join(", ")
}

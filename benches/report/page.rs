//! Fills in the template `benches/page.md`.
//!
//! In the template, `{name}` stands for a table, a plot or a phrase. `{table; rows; columns}` stands for a part of a
//! table. Its rows and columns are names separated by `|`, or `*` for all. A single cell becomes a figure with its unit.

use std::collections::{BTreeMap, BTreeSet};

use super::stalls;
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
        ["stalls"] => Some(stalls::table(sections)?.markdown()),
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

/// Describes each machine that the results are from, and what could not be measured.
fn run(sections: &[Results]) -> Option<String> {
    if sections.is_empty() {
        return None;
    }
    let mut machines: BTreeMap<&str, Vec<&Results>> = BTreeMap::new();
    for results in sections {
        machines.entry(&results.machine).or_default().push(results);
    }
    let subject = if machines.len() == 1 { "The tables and plots" } else { "Some tables and plots" };
    let mut lines = Vec::new();
    for (machine, runs) in machines {
        let servers = distinct(runs.iter().map(|results| results.server.clone()));
        let dates =
            distinct(runs.iter().filter_map(|results| results.started.split(' ').next().map(str::to_owned)));
        let commits = distinct(runs.iter().map(|results| format!("`{}`", results.commit)));
        lines.push(format!("{subject} were measured with {servers} on {machine}."));
        lines.push(format!("They date from {dates}, and from the code at {commits}."));
    }
    for Results { benchmark, missing, .. } in sections {
        for label in BTreeSet::from_iter(missing) {
            lines.push(format!("The benchmark `{benchmark}` could not complete its measurement of {label}."));
        }
    }
    Some(lines.join("\n"))
}

/// Lists each value once, in the order of first occurrence. A benchmark that failed early has an empty server.
fn distinct(values: impl Iterator<Item = String>) -> String {
    let mut seen = BTreeSet::new();
    let values: Vec<_> = values.filter(|value| !value.is_empty() && seen.insert(value.clone())).collect();
    match values.split_last() {
        Some((last, others)) if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => values.concat(),
    }
}

//! Fills in the template `benches/page.md`, where `{name}` stands for a table, a plot or a phrase, and formats the
//! targets.

use std::collections::{BTreeMap, BTreeSet};

use crate::measure::Results;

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
    match name {
        "run" => run(sections),
        _ => sections.iter().find_map(|results| {
            let table = || Some(results.tables.get(name)?.markdown());
            let plot = results.plots.iter().find(|plot| plot.name == name).map(|plot| &plot.title);
            let curves = results.curves.iter().find(|curves| curves.name == name).map(|curves| &curves.title);
            let plot = plot.or(curves).map(|title| format!("![{title}](../images/{name}.svg)"));
            results.phrases.get(name).cloned().or_else(table).or(plot)
        }),
    }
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

/// Returns the table of targets, in which a miss is bold.
pub(super) fn targets(sections: &[Results]) -> String {
    let mut lines =
        vec!["| Figure | Result | Target | Cause of a miss |".to_owned(), "|---|--:|--:|---|".to_owned()];
    for verdict in sections.iter().flat_map(|results| &results.targets) {
        let (bold, cause) =
            verdict.miss.as_ref().map_or(("", String::new()), |cause| ("**", format!("{cause} ")));
        lines.push(format!(
            "| {} | {bold}{}{bold} | {} | {cause}|",
            verdict.label, verdict.measured, verdict.target
        ));
    }
    lines.join("\n")
}

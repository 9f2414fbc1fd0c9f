//! Fills in the template `benches/page.md`, where `{name}` stands for a table, a plot or a phrase, and formats the
//! targets.

use std::collections::BTreeSet;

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

/// Describes where the benchmarks ran, and what they could not measure.
fn run(sections: &[Results]) -> Option<String> {
    let distinct = |field: fn(&Results) -> &str| {
        let values: BTreeSet<_> = sections.iter().map(field).filter(|value| !value.is_empty()).collect();
        Vec::from_iter(values)
    };
    let machine = distinct(|results| &results.machine);
    let server = distinct(|results| &results.server);
    if machine.is_empty() {
        return None;
    }
    let mut lines = vec![format!(
        "The figures were measured on {} with {}.",
        machine.join(" and "),
        server.join(" and ")
    )];
    let missing: BTreeSet<_> = sections.iter().flat_map(|results| &results.missing).collect();
    lines.extend(missing.into_iter().map(|line| format!("Not measured: {line}.")));
    Some(lines.join("\n"))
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

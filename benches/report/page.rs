//! Fills in the template `benches/page.md`, where `{name}` stands for the results of that benchmark.

use std::fmt::Write as _;

use crate::measure::{Results, Row};

/// Each benchmark's name and its saved results, if any.
pub(super) type Sections = [(&'static str, Option<Results>)];

const TEMPLATE: &str = include_str!("../page.md");

/// Returns the complete page.
pub(super) fn page(sections: &Sections) -> String {
    let machine = sections.iter().find_map(|(_, results)| Some(results.as_ref()?.machine.as_str()));
    let machine = machine.unwrap_or("an unknown machine");
    let mut page = TEMPLATE.replace("{machine}", &format!("Measured on {machine}."));
    for (name, results) in sections {
        let text =
            results.as_ref().map_or_else(|| "Not measured yet.".into(), |results| section(results, machine));
        page = page.replace(&format!("{{{name}}}"), text.trim_end());
    }
    page
}

fn section(results: &Results, machine: &str) -> String {
    let mut text = String::new();
    for plot in &results.plots {
        // Writing to a string does not fail.
        let _ = writeln!(text, "![{}](images/{}.svg)\n", plot.title, plot.name);
    }
    let elsewhere = if results.machine == machine { "" } else { &format!(", on {}", results.machine) };
    let _ = writeln!(
        text,
        "Measured on {} with {} in {} s{elsewhere}:\n",
        results.date, results.server, results.seconds
    );
    if let Some((header, lines)) = results.table.split_first() {
        let _ = writeln!(text, "| {} |\n|{}", header.join(" | "), "---|".repeat(header.len()));
        for line in lines {
            let _ = writeln!(text, "| {} |", line.join(" | "));
        }
        text.push('\n');
    }
    if !results.rows.is_empty() {
        let _ = writeln!(text, "{}", Row::header());
    }
    for row in &results.rows {
        let _ = writeln!(text, "{}", row.line());
    }
    if !results.missing.is_empty() {
        let _ = writeln!(text, "\nNot measured:\n");
    }
    for line in &results.missing {
        let _ = writeln!(text, "- {line}");
    }
    text
}

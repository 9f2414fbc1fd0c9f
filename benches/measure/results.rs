//! The results of one benchmark: tables and plot data. They are saved in `benches/measured`, so that the
//! report can be regenerated without measuring again.

use std::fmt::{Display, Write as _};

use serde::{Deserialize, Serialize};

use super::stats::Spread;

/// The results of one benchmark.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Results {
    pub(crate) date: String,
    pub(crate) machine: String,
    pub(crate) server: String,
    pub(crate) seconds: u64,
    /// A table with one row per library. The first row is the header.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) table: Vec<Vec<String>>,
    pub(crate) rows: Vec<Row>,
    pub(crate) plots: Vec<Plot>,
    /// What could not be measured, and why.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) missing: Vec<String>,
    /// Whether this is a smoke test with fewer rounds.
    #[serde(skip)]
    pub(crate) quick: bool,
}

/// One result, formatted for printing.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Row {
    pub(crate) label: String,
    pub(crate) measured: String,
    pub(crate) target: String,
    pub(crate) notes: String,
}

/// The target for a result, with the known cause of a miss (empty if there is none).
#[derive(Debug, Clone, Copy)]
pub(crate) enum Target {
    AtMost(f64, &'static str),
    AtLeast(f64, &'static str),
    /// The result is only reported.
    None,
}

/// The data of one plot.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Plot {
    /// The file name, without its extension.
    pub(crate) name: String,
    pub(crate) title: String,
    /// The label of the value axis, with the unit.
    pub(crate) values: String,
    pub(crate) scale: Scale,
    /// Labelled lines, such as a baseline or a target.
    pub(crate) reference_lines: Vec<(String, f64)>,
    pub(crate) shape: Shape,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) enum Scale {
    Linear,
    Log,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Shape {
    /// One line per series. All series share the x values in `steps`.
    Lines { x_label: String, steps: Vec<String>, series: Vec<Series> },
    /// One bar per name.
    Bars(Vec<(String, Spread)>),
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Series {
    pub(crate) name: String,
    /// One point per step.
    pub(crate) points: Vec<Spread>,
}

impl Results {
    /// Returns the number of rounds, which a quick run reduces.
    pub(crate) fn rounds(&self, rounds: usize) -> usize {
        if self.quick { 2 } else { rounds }
    }

    /// Returns the number of iterations per round, which a quick run reduces.
    pub(crate) fn iterations(&self, count: u32) -> u32 {
        if self.quick { (count / 20).max(8).min(count) } else { count }
    }

    /// Adds a row to the table of libraries.
    pub(crate) fn line(&mut self, cells: impl IntoIterator<Item = String>) {
        let cells: Vec<String> = cells.into_iter().collect();
        println!("| {} |", cells.join(" | "));
        self.table.push(cells);
    }

    /// Records that something could not be measured. The benchmark continues.
    pub(crate) fn missing(&mut self, label: &str, reason: impl Display) {
        let line = format!("{label}: {reason}").replace('\n', " ");
        eprintln!("not measured: {line}");
        self.missing.push(line);
    }

    /// Adds a result. If it misses its target, it is shown in bold and the cause is added to the notes.
    pub(crate) fn row(&mut self, label: &str, value: f64, unit: &str, target: Target, notes: &str) {
        let digits = if value < 100.0 { 2 } else { 0 };
        let mut measured = format!("{value:.digits$}{unit}");
        let mut notes = notes.to_owned();
        let (target_text, missed) = match target {
            Target::AtMost(max, cause) => (format!("≤ {max}{unit}"), (value > max).then_some(cause)),
            Target::AtLeast(min, cause) => (format!("≥ {min}{unit}"), (value < min).then_some(cause)),
            Target::None => (String::new(), None),
        };
        if let Some(cause) = missed {
            measured = format!("**{measured}**");
            let cause = if cause.is_empty() { "the cause is not known yet" } else { cause };
            // Writing to a string does not fail.
            let _ = write!(notes, "{}{cause}", if notes.is_empty() { "" } else { "; " });
        }
        let row = Row { label: label.to_owned(), measured, target: target_text, notes };
        println!("{}", row.line());
        self.rows.push(row);
    }
}

impl Row {
    /// Returns the header of the Markdown table.
    pub(crate) fn header() -> String {
        let header = |dash: &str| Self {
            label: dash.repeat(52),
            measured: dash.repeat(12),
            target: dash.repeat(8),
            notes: dash.repeat(44),
        };
        let titles = Self {
            label: "measurement".into(),
            measured: "result".into(),
            target: "target".into(),
            notes: "notes".into(),
        };
        format!("{}\n{}", titles.line(), header("-").line())
    }

    /// Formats the row as a line of a Markdown table.
    pub(crate) fn line(&self) -> String {
        format!("| {:<52} | {:<12} | {:<8} | {:<44} |", self.label, self.measured, self.target, self.notes)
    }

    /// Whether the result missed its target.
    pub(crate) fn is_miss(&self) -> bool {
        self.measured.starts_with("**")
    }
}

//! The results of one benchmark. They are saved in `benches/measured`, so that the report can be regenerated without
//! measuring again.

use std::collections::BTreeMap;
use std::fmt::Display;

use serde::{Deserialize, Serialize};

use super::stats::Spread;
use super::table::{Table, format_number};

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Results {
    pub(crate) benchmark: String,
    /// The date and time at which the run of all benchmarks began.
    pub(crate) started: String,
    pub(crate) commit: String,
    pub(crate) machine: String,
    pub(crate) server: String,
    pub(crate) seconds: u64,
    /// Tables and phrases, by their placeholder in `page.md`.
    pub(crate) tables: BTreeMap<String, Table>,
    pub(crate) phrases: BTreeMap<String, String>,
    pub(crate) targets: Vec<Verdict>,
    pub(crate) plots: Vec<Plot>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) curves: Vec<Curves>,
    /// What could not be measured.
    pub(crate) missing: Vec<String>,
    /// Whether this is a smoke test with fewer rounds.
    #[serde(skip)]
    pub(crate) quick: bool,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Target {
    AtMost(f64),
    AtLeast(f64),
}

/// A result beside its target, formatted for printing.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Verdict {
    pub(crate) label: String,
    pub(crate) measured: String,
    pub(crate) target: String,
    /// The cause, if the target was missed.
    pub(crate) miss: Option<String>,
}

/// A line chart.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Curves {
    /// The file name, without its extension.
    pub(crate) name: String,
    pub(crate) title: String,
    pub(crate) x_label: String,
    pub(crate) y_label: String,
    #[serde(default)]
    pub(crate) x_scale: Scale,
    pub(crate) x: Vec<f64>,
    /// Each line's name, and its value at each `x`.
    pub(crate) lines: Vec<(String, Vec<f64>)>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) band: Option<Band>,
}

/// A shaded range of a line chart's horizontal axis.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Band {
    pub(crate) label: String,
    pub(crate) from: f64,
    pub(crate) to: f64,
}

/// A chart with a row for each library. Plots with the same name are the panels of one image.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Plot {
    /// The file name, without its extension.
    pub(crate) name: String,
    pub(crate) title: String,
    /// The heading of this panel.
    pub(crate) panel: String,
    /// The label of the value axis, with the unit.
    pub(crate) values: String,
    pub(crate) scale: Scale,
    pub(crate) rows: Vec<(String, Spread)>,
    /// The libraries that have no value, because a contender has starved.
    pub(crate) starving: Vec<String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub(crate) enum Scale {
    Linear,
    #[default]
    Log,
}

impl Results {
    /// Returns the number of rounds, which a quick run reduces.
    pub(crate) fn rounds(&self, rounds: usize) -> usize {
        if self.quick { 1 } else { rounds }
    }

    pub(crate) fn table(&mut self, name: &str, table: Table) {
        println!("\n{}\n", table.markdown());
        self.tables.insert(name.into(), table);
    }

    pub(crate) fn phrase(&mut self, name: &str, text: String) {
        println!("{name}: {text}");
        self.phrases.insert(name.into(), text);
    }

    /// Records that something could not be measured, and prints the reason. The benchmark continues.
    pub(crate) fn missing(&mut self, label: &str, reason: impl Display) {
        eprintln!("not measured: {label}: {reason}");
        self.missing.push(label.into());
    }

    /// Adds a result that has a target. `cause` is the known cause of a miss, or empty.
    pub(crate) fn target(&mut self, label: &str, value: f64, unit: &str, target: Target, cause: &str) {
        if value.is_nan() {
            return self.missing(label, "a figure that it needs is missing");
        }
        let (target, is_met) = match target {
            Target::AtMost(max) => (format!("≤ {max}{unit}"), value <= max),
            Target::AtLeast(min) => (format!("≥ {min}{unit}"), value >= min),
        };
        let measured = format_number(value) + unit;
        println!("{label}: {measured} (target {target})");
        let miss =
            (!is_met).then(|| if cause.is_empty() { "The cause is not known." } else { cause }.to_owned());
        self.targets.push(Verdict { label: label.into(), measured, target, miss });
    }
}

//! The results of one benchmark. They are saved in `benches/measured`, so that the report can be regenerated without
//! measuring again.

use std::collections::BTreeMap;
use std::fmt::Display;

use serde::{Deserialize, Serialize};

use super::stats::Spread;
use super::table::Table;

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
    pub(crate) plots: Vec<Plot>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) curves: Vec<Curves>,
    /// What could not be measured.
    pub(crate) missing: Vec<String>,
    /// Whether this is a smoke test with fewer rounds.
    #[serde(skip)]
    pub(crate) quick: bool,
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
    /// Returns the table with this name, from whichever benchmark has it.
    pub(crate) fn find_table<'a>(sections: &'a [Self], name: &str) -> Option<&'a Table> {
        sections.iter().find_map(|results| results.tables.get(name))
    }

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
}

//! A table of figures in absolute units.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Table {
    /// The heading of the first column, which names each row.
    pub(crate) subject: String,
    pub(crate) columns: Vec<Column>,
    pub(crate) rows: Vec<(String, Vec<Cell>)>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Column {
    pub(crate) title: String,
    pub(crate) unit: String,
    pub(crate) better: Better,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) enum Better {
    Lower,
    Higher,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Cell {
    Number(f64),
    /// Why there is no number, or a whole number that is printed without decimals.
    Text(String),
}

impl From<f64> for Cell {
    fn from(value: f64) -> Self {
        if value.is_finite() { Self::Number(value) } else { Self::Text("not measured".into()) }
    }
}

impl Cell {
    pub(crate) fn number(&self) -> Option<f64> {
        match self {
            Self::Number(value) => Some(*value),
            Self::Text(text) => text.parse().ok(),
        }
    }

    /// Formats the cell, with `unit` after a number.
    pub(crate) fn format(&self, unit: &str) -> String {
        match self {
            Self::Number(value) if unit.is_empty() || unit.starts_with('/') => format_number(*value) + unit,
            Self::Number(value) => format!("{} {unit}", format_number(*value)),
            Self::Text(text) => text.clone(),
        }
    }
}

impl Table {
    /// Creates an empty table. Each column has a title and a unit.
    pub(crate) fn new(subject: &str, columns: &[(&str, &str, Better)]) -> Self {
        let column = |&(title, unit, better): &(&str, &str, Better)| Column {
            title: title.into(),
            unit: unit.into(),
            better,
        };
        Self { subject: subject.into(), columns: columns.iter().map(column).collect(), rows: Vec::new() }
    }

    pub(crate) fn push(&mut self, name: &str, cells: impl IntoIterator<Item: Into<Cell>>) {
        self.rows.push((name.into(), cells.into_iter().map(Into::into).collect()));
    }

    /// Returns the position of the column with this title.
    pub(crate) fn column(&self, title: &str) -> Option<usize> {
        self.columns.iter().position(|column| column.title == title)
    }

    pub(crate) fn cell(&self, name: &str, column: usize) -> Option<&Cell> {
        self.rows.iter().find(|(row, _)| row == name)?.1.get(column)
    }

    /// Returns a cell's number, or NaN if it has none.
    pub(crate) fn number(&self, name: &str, column: usize) -> f64 {
        self.cell(name, column).and_then(Cell::number).unwrap_or(f64::NAN)
    }

    /// Returns the name and the number of the best row among those that `filter` accepts.
    pub(crate) fn best(&self, column: usize, filter: impl Fn(&str) -> bool) -> Option<(&str, f64)> {
        let rows = self.rows.iter().filter(|(name, _)| filter(name));
        let numbers = rows.filter_map(|(name, cells)| Some((name.as_str(), cells.get(column)?.number()?)));
        match self.columns.get(column)?.better {
            Better::Lower => numbers.min_by(|a, b| a.1.total_cmp(&b.1)),
            Better::Higher => numbers.max_by(|a, b| a.1.total_cmp(&b.1)),
        }
    }

    pub(crate) fn markdown(&self) -> String {
        let titles = self.columns.iter().map(|column| match column.unit.as_str() {
            "" => column.title.clone(),
            unit => format!("{} ({unit})", column.title),
        });
        let line = |name: &str, cells: Vec<String>| format!("| {name} | {} |", cells.join(" | "));
        let mut lines = vec![
            line(&self.subject, titles.collect()),
            format!("|---|{}", "--:|".repeat(self.columns.len())),
        ];
        for (name, cells) in &self.rows {
            lines.push(line(name, cells.iter().map(|cell| cell.format("")).collect()));
        }
        lines.join("\n")
    }
}

/// Formats a number with three significant digits, at most two decimals, and commas between thousands.
pub(crate) fn format_number(value: f64) -> String {
    match value {
        0.0 => "0".into(),
        ..9.995 => format!("{value:.2}"),
        ..99.95 => format!("{value:.1}"),
        _ => {
            let step = 10_f64.powf((value.log10().floor() - 2.0).max(0.0));
            let mut digits = format!("{:.0}", (value / step).round() * step);
            for index in (1..digits.len()).rev().skip(2).step_by(3).collect::<Vec<_>>() {
                digits.insert(index, ',');
            }
            digits
        }
    }
}

//! The figures of a sale.
//!
//! Each client also holds the lock of an unrelated job, and *lost jobs* counts the losses of those locks. *Recovery* is
//! the time from the last arrival until all calls have ended, and each client can take and release the lock, or all
//! permits, within 100 ms.

use super::settings::{Settings, seconds};
use crate::measure::Better::{Higher, Lower};
use crate::measure::{Cell, Table, float, median};
use crate::peers::Sales;

/// A second has the full rate if it has at least this many holds for each arrival.
const FULL_RATE: f64 = 0.9;

/// The figures of one sale.
pub(crate) struct Outcome {
    pub(crate) settings: Settings,
    pub(crate) sales: Sales,
    /// In percent of a core.
    pub(crate) server_cpu: f64,
    /// In percent of a core.
    pub(crate) client_cpu: f64,
    /// In milliseconds. It is `None` for a sale without another service.
    pub(crate) other_p99: Option<f64>,
    pub(crate) peak_megabytes: f64,
    /// The server's product and version.
    pub(crate) server: String,
}

/// Returns a table with the columns of [`Outcome::cells`].
pub(crate) fn empty_table() -> Table {
    let columns = [
        ("Holds", "/s", Higher),
        ("Errors", "", Lower),
        ("Server CPU", "%", Lower),
        ("Other service, p99", "ms", Lower),
        ("Lost jobs", "", Lower),
        ("Longest call", "s", Lower),
        ("Peak memory", "MB", Lower),
        ("Recovery", "s", Lower),
    ];
    Table::new("Calls per second", &columns)
}

impl Outcome {
    pub(crate) fn holds_per_second(&self) -> f64 {
        f64::from(self.sales.holds.iter().sum::<u32>()) / f64::from(self.settings.seconds)
    }

    /// Returns the median of the seconds after the stall, which ignores the burst of calls that have waited for its end.
    /// Without a stall, it returns the mean of the whole sale.
    pub(crate) fn holds_per_second_after_stall(&self) -> f64 {
        let Some(stall) = self.settings.stalled_seconds() else { return self.holds_per_second() };
        let holds: Vec<_> = self.sales.holds[stall.end.into()..].iter().copied().map(f64::from).collect();
        median(&holds)
    }

    /// Returns the whole seconds from the end of the stall until every further second has the full rate. If the last
    /// second falls short, that is the rest of the sale.
    fn seconds_to_full_rate(&self) -> Option<f64> {
        let after_stall = &self.sales.holds[self.settings.stalled_seconds()?.end.into()..];
        let last_short = after_stall.iter().rposition(|&holds| !self.is_full_rate(holds));
        Some(float(last_short.map_or(0, |second| second + 1)))
    }

    fn is_full_rate(&self, holds: u32) -> bool {
        f64::from(holds) >= FULL_RATE * f64::from(self.settings.rate)
    }

    pub(crate) fn full_rate_cell(&self) -> Cell {
        let has_recovered = self.sales.holds.last().is_some_and(|&holds| self.is_full_rate(holds));
        match self.seconds_to_full_rate() {
            Some(seconds) if has_recovered => Cell::Text(seconds.to_string()),
            Some(seconds) => Cell::Text(format!("over {seconds}")),
            None => not_applicable(),
        }
    }

    pub(crate) fn lost_jobs_cell(&self) -> Cell {
        // rslock does not report a loss.
        if self.settings.subject.is_rslock() {
            not_applicable()
        } else {
            f64::from(self.sales.lost_jobs).into()
        }
    }

    pub(crate) fn cells(&self) -> [Cell; 8] {
        let patience = self.settings.patience;
        let Sales { errors, longest_call, recovery, .. } = self.sales;
        [
            self.holds_per_second().into(),
            f64::from(errors).into(),
            self.server_cpu.into(),
            self.other_p99.map_or_else(not_applicable, Cell::from),
            self.lost_jobs_cell(),
            longest_call.as_secs_f64().into(),
            self.peak_megabytes.into(),
            if recovery < seconds(patience) {
                recovery.as_secs_f64().into()
            } else {
                Cell::Text(format!("over {patience}"))
            },
        ]
    }
}

fn not_applicable() -> Cell {
    Cell::Text("–".into())
}

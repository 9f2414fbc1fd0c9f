//! Runs [sales](super::sale) that are spread over many clients or names, on one server and on a cluster.

use std::time::Duration;

use super::sale::{self, Outcome, Settings, Subject, empty_table};
use crate::measure::Target::{AtLeast, AtMost};
use crate::measure::{Cell, Failure, Results};

pub(super) const PEERS: [&str; 1] = ["rslock"];

/// A job could not be lost during so short a sale if it had the default lease.
const BASE: Settings = Settings { seconds: 4, job_lease: 3, patience: 3, ..Settings::DEFAULT };
const FLEET: Settings = Settings { clients: 50, rate: 5_000, ..BASE };
const ITEMS: Settings = Settings { names: 50, hold: Some(50), ..FLEET };

const ROWS: [(&str, Settings); 6] = [
    ("3,000 from 50 clients", Settings { rate: 3_000, ..FLEET }),
    ("5,000 from 50 clients", FLEET),
    ("5,000 from 50 clients in 10 processes", Settings { processes: 10, ..FLEET }),
    ("5,000 from 4 clients for 50 names", Settings { clients: 4, ..ITEMS }),
    ("5,000 from 50 clients for 50 names", ITEMS),
    ("100,000 from 4 clients", Settings { rate: 100_000, ..BASE }),
];
const QUICK_ROWS: [(&str, Settings); 1] =
    [("500 from 50 clients", Settings { rate: 500, seconds: 1, ..FLEET })];

/// A sale never ends if its process cannot start calls as fast as they arrive.
const TIME_LIMIT: Duration = Duration::from_secs(20);

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let rows = if results.quick { &QUICK_ROWS[..] } else { &ROWS[..] };
    let subjects = if results.quick { &[Subject::Lock][..] } else { &[Subject::Lock, Subject::Rslock][..] };
    for (topology, cluster) in [("one server", false), ("cluster", true)] {
        let mut table = empty_table();
        let one_name = eight_callers(Settings { cluster, ..BASE }).await?;
        let one_item = eight_callers(Settings { cluster, hold: ITEMS.hold, ..BASE }).await?;
        table.push("Lock, 8 callers", one_name.cells());
        table.push("Lock, 8 callers for one of the 50 names", one_item.cells());
        for &subject in subjects {
            for &(load, settings) in rows {
                let label = format!("{}, {load}", subject.name());
                let sale = sale::measure(Settings { subject, cluster, ..settings });
                let outcome = match tokio::time::timeout(TIME_LIMIT, sale).await {
                    Ok(Err(reason)) if subject == Subject::Rslock => {
                        results.missing(subject.name(), reason);
                        break;
                    }
                    finished => finished.ok().transpose()?,
                };
                if subject == Subject::Lock {
                    let baseline = if settings.names == 1 { &one_name } else { &one_item };
                    check_targets(outcome.as_ref(), baseline, &format!("{load}, {topology}"), results);
                }
                table.push(&label, outcome.as_ref().map_or_else(unfinished, Outcome::cells));
            }
        }
        results.table(&format!("fleets, {topology}"), table);
        results.server = one_name.server;
    }
    Ok(())
}

/// Keeps eight calls for one name running, so that the lock is always busy and no call gives up.
async fn eight_callers(settings: Settings) -> Result<Outcome, Failure> {
    sale::measure(Settings { rate: 2_000, max_calls: Some(8), seconds: 3, ..settings }).await
}

fn unfinished() -> [Cell; 8] {
    std::array::from_fn(|column| Cell::Text(if column == 0 { "did not finish" } else { "–" }.into()))
}

fn check_targets(outcome: Option<&Outcome>, baseline: &Outcome, case: &str, results: &mut Results) {
    let per_name = |outcome: &Outcome| outcome.holds_per_second() / f64::from(outcome.settings.names);
    let share = outcome.map_or(0.0, |outcome| per_name(outcome) / per_name(baseline));
    results.target(&format!("Fleets, holds vs 8 callers ({case})"), share, "×", AtLeast(0.9), "");
    if let Some(outcome) = outcome.filter(|outcome| outcome.settings.names == 1) {
        let other_p99 = outcome.other_p99.unwrap_or(f64::NAN);
        results.target(&format!("Fleets, server CPU ({case})"), outcome.server_cpu, " %", AtMost(25.0), "");
        results.target(&format!("Fleets, other service's p99 ({case})"), other_p99, " ms", AtMost(10.0), "");
    }
}

//! Runs [sales](super::sale) in which all calls try one lock once, and give up if it is taken. Both libraries get the same rates.
//!
//! A library *sustains* a rate if it keeps 0.7 of the holds that it has at the lowest rate, at that rate and at all lower ones.

use super::sale::{self, Settings, Subject, empty_table};
use crate::measure::Better::Higher;
use crate::measure::{Failure, Results, Table};
use crate::peers::LEASEHOLD;

pub(super) const PEERS: [&str; 1] = ["rslock"];

const BASE: Settings = Settings { no_wait: true, seconds: 6, job_lease: 3, patience: 4, ..Settings::DEFAULT };
const RATES: [u32; 5] = [2_000, 10_000, 20_000, 40_000, 80_000];
const KEPT_HOLDS: f64 = 0.7;

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let (rates, seconds) = if results.quick { (&[500][..], 1) } else { (&RATES[..], BASE.seconds) };
    let libraries = [(LEASEHOLD.name, Subject::Lock), (PEERS[0], Subject::Rslock)];
    let mut table = empty_table();
    let mut summary = Table::new("Library", &[("Sustained tries", "/s", Higher)]);
    for (library, subject) in libraries.into_iter().take(if results.quick { 1 } else { 2 }) {
        let mut holds = Vec::new();
        for &rate in rates {
            match sale::measure(Settings { subject, rate, seconds, ..BASE }).await {
                Ok(outcome) => {
                    holds.push((rate, outcome.holds_per_second()));
                    table.push(&outcome.settings.label(), outcome.cells());
                    results.server = outcome.server;
                }
                Err(reason) if subject == Subject::Rslock => results.missing(library, reason),
                Err(reason) => return Err(reason),
            }
        }
        if let Some(rate) = sustained_rate(&holds) {
            summary.push(library, [f64::from(rate)]);
        }
    }
    results.table("tries", table);
    results.table("sustained tries", summary);
    Ok(())
}

/// Takes each rate and its holds per second, in rising order of the rates.
fn sustained_rate(holds: &[(u32, f64)]) -> Option<u32> {
    let least = holds.first()?.1 * KEPT_HOLDS;
    holds.iter().take_while(|(_, holds)| *holds >= least).last().map(|(rate, _)| *rate)
}

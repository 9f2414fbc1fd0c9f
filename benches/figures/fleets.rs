//! Runs [sales](super::sale) that are spread over many clients or names.

use std::time::Duration;

use super::sale::{self, Outcome, Settings, Subject, empty_table};
use crate::measure::{Cell, Failure, Results};

pub(super) const PEERS: [&str; 1] = ["rslock"];

/// A job could not be lost during so short a sale if it had the default lease.
const BASE: Settings = Settings { seconds: 4, job_lease: 3, patience: 3, ..Settings::DEFAULT };
const FLEET: Settings = Settings { clients: 50, rate: 5_000, ..BASE };
/// The start overloads the server. The sale is long enough to show whether the locks recover.
pub(super) const OVERLOAD: Settings = Settings {
    rate: 6_000,
    names: 50,
    hold: Some(50),
    server_cpu: Some(50),
    seconds: 24,
    job_lease: 30,
    ..FLEET
};

const ROWS: [(&str, Settings); 4] = [
    ("5,000 from 50 clients", FLEET),
    ("5,000 from 50 clients for 50 names", Settings { names: 50, hold: Some(50), ..FLEET }),
    ("6,000 for 50 names on half a core", OVERLOAD),
    ("100,000 from 4 clients", Settings { rate: 100_000, ..BASE }),
];
const QUICK_ROWS: [(&str, Settings); 1] =
    [("500 from 50 clients", Settings { rate: 500, seconds: 1, ..FLEET })];

/// A sale never ends if its process cannot start calls as fast as they arrive.
const MAX_OVERTIME: Duration = Duration::from_secs(16);

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let rows = if results.quick { &QUICK_ROWS[..] } else { &ROWS[..] };
    let subjects = if results.quick { &[Subject::Lock][..] } else { &[Subject::Lock, Subject::Rslock][..] };
    let mut table = empty_table();
    for &subject in subjects {
        for &(load, settings) in rows {
            let sale = sale::measure(Settings { subject, ..settings });
            let limit = Duration::from_secs(settings.seconds.into()) + MAX_OVERTIME;
            let outcome = match tokio::time::timeout(limit, sale).await {
                Ok(Err(reason)) if subject == Subject::Rslock => {
                    results.missing(subject.name(), reason);
                    break;
                }
                finished => finished.ok().transpose()?,
            };
            let label = format!("{}, {load}", subject.name());
            table.push(&label, outcome.as_ref().map_or_else(unfinished, Outcome::cells));
            if let Some(outcome) = outcome {
                results.server = outcome.server;
            }
        }
    }
    results.table("fleets, one server", table);
    Ok(())
}

fn unfinished() -> [Cell; 8] {
    std::array::from_fn(|column| Cell::Text(if column == 0 { "did not finish" } else { "–" }.into()))
}

//! Runs [sales](super::sale) in which all calls ask for one lock, semaphore or read-write lock.

use super::sale::{self, Settings, Subject, empty_table};
use crate::measure::{Failure, Results};

pub(super) const PEERS: [&str; 1] = ["rslock"];

/// A job could not be lost during so short a sale if it had the default lease.
pub(super) const BASE: Settings = Settings { seconds: 3, job_lease: 3, patience: 4, ..Settings::DEFAULT };

/// Each sale's subject and its calls per second.
const SALES: [(Subject, u32); 6] = [
    (Subject::Lock, 5_000),
    (Subject::Lock, 20_000),
    (Subject::Semaphore, 20_000),
    (Subject::RwLock, 20_000),
    (Subject::Rslock, 5_000),
    (Subject::Rslock, 20_000),
];
const QUICK_SALES: [(Subject, u32); 3] =
    [(Subject::Lock, 500), (Subject::Semaphore, 500), (Subject::RwLock, 500)];

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let (sales, seconds) = if results.quick { (&QUICK_SALES[..], 1) } else { (&SALES[..], BASE.seconds) };
    let mut table = empty_table();
    for &(subject, rate) in sales {
        match sale::measure(Settings { subject, rate, seconds, ..BASE }).await {
            Ok(outcome) => {
                table.push(&outcome.settings.label(), outcome.cells());
                results.server = outcome.server;
            }
            Err(reason) if subject == Subject::Rslock => results.missing(subject.name(), reason),
            Err(reason) => return Err(reason),
        }
    }
    results.table("arrivals, one server", table);
    Ok(())
}

//! Repeats heavy loads of the other benchmarks with one replica, for which the default clients wait.
//!
//! Each load also runs without a replica, so that both figures are from the same machine and the same minute.

use leasehold_testkit::{Replicated, Server};

use super::sale::{self, Settings, Subject, empty_table};
use super::{arrivals, fleets, orders, overload};
use crate::measure::{DelayedLink, Failure, NO_BINARY, Results};
use crate::peers::LEASEHOLD;

const HOT: Settings = Settings { rate: 20_000, ..arrivals::BASE };
const ORDERS: Settings =
    Settings { subject: Subject::Orders, server_cpu: Some(orders::SERVER_CPU), ..orders::STEADY };

const SALES: [(&str, Settings); 6] = [
    ("Lock, 20,000", HOT),
    ("Semaphore, 20,000", Settings { subject: Subject::Semaphore, ..HOT }),
    ("Read-write lock, 20,000", Settings { subject: Subject::RwLock, ..HOT }),
    ("Lock, 6,000 for 50 names on half a core", fleets::OVERLOAD),
    ("Orders, 20,000", Settings { rate: 20_000, ..ORDERS }),
    (
        "Orders, 10,000, after a stall",
        Settings { subject: ORDERS.subject, rate: 10_000, server_cpu: ORDERS.server_cpu, ..orders::STALLED },
    ),
];
const QUICK_SALES: [(&str, Settings); 1] = [("Lock, 500", Settings { rate: 500, seconds: 1, ..HOT })];

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    measure_callers(results).await?;
    measure_sales(results).await
}

/// Runs the rounds of [`overload`].
async fn measure_callers(results: &mut Results) -> Result<(), Failure> {
    let alone = Server::dedicated().await;
    alone.version().clone_into(&mut results.server);
    let replicated = Replicated::start(1).await.ok_or(NO_BINARY)?;
    let loads = if results.quick { &overload::LOADS[..1] } else { &overload::LOADS[..] };
    let mut table = overload::empty_table(loads);
    for (label, server) in [("No replica", &alone), ("One replica", replicated.primary())] {
        let link = DelayedLink::to(server, overload::ROUND_TRIP)?;
        table.push(label, overload::sweep(LEASEHOLD, &link.url, loads).await?);
    }
    results.table("replica, overload", table);
    Ok(())
}

async fn measure_sales(results: &mut Results) -> Result<(), Failure> {
    let sales = if results.quick { &QUICK_SALES[..] } else { &SALES[..] };
    let mut table = empty_table();
    for &(load, settings) in sales {
        for (deployment, replicas) in [("no replica", 0), ("one replica", 1)] {
            let outcome = sale::measure(Settings { replicas, ..settings }).await?;
            let mut cells = outcome.cells();
            // The mean of the whole sale would hide a collapse after the stall.
            cells[0] = outcome.holds_per_second_after_stall().into();
            table.push(&format!("{load}, {deployment}"), cells);
        }
    }
    results.table("replica, arrivals", table);
    Ok(())
}

//! Measures the throughput of one lock that has more callers than it can serve within their time limit.
//!
//! A lock serves at most one caller per hold and round trip. The offered load is the number of callers, divided by
//! the number that it can serve within the limit. Each caller calls again as soon as it is done.

use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::sleep;

use crate::measure::Better::{Higher, Lower};
use crate::measure::{Curves, DelayedLink, Failure, Results, Scale, Table, start_server, until_idle};
use crate::peers::{Driver, LEASEHOLD, Peer, Rush, Tally, now, peers};

pub(super) const PEERS: [&str; 2] = ["rslock", "redisson"];

const CLIENTS: u32 = 4;
const HOLD: Duration = Duration::from_millis(5);
const LIMIT: Duration = Duration::from_millis(250);
const ROUND: Duration = Duration::from_secs(2);
pub(super) const LOADS: [u32; 4] = [1, 2, 5, 20];
pub(super) const ROUND_TRIP: Duration = Duration::from_micros(500);

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let link = DelayedLink::to(&server, ROUND_TRIP)?;
    let loads = if results.quick { &LOADS[..2] } else { &LOADS[..] };
    let mut table = empty_table(loads);
    table.push(LEASEHOLD.name, sweep(LEASEHOLD, &link.url, loads).await?);
    if !results.quick {
        for peer in peers().filter(|peer| PEERS.contains(&peer.name)) {
            match sweep(peer, &link.url, loads).await {
                Ok(row) => table.push(peer.name, row),
                Err(reason) => results.missing(peer.name, reason),
            }
        }
    }
    results.curves.push(chart(&table, loads));
    results.table("overload, 0.5 ms", table);
    Ok(())
}

/// Returns a table with the throughput at each load, then the errors and refusals at all loads together.
pub(super) fn empty_table(loads: &[u32]) -> Table {
    let titles: Vec<_> = loads.iter().map(|load| format!("Load {load}")).collect();
    let mut columns: Vec<_> = titles.iter().map(|title| (title.as_str(), "/s", Higher)).collect();
    columns.extend([("Errors", "", Lower), ("Calls that gave up", "", Lower)]);
    Table::new("Round trip of 0.5 ms", &columns)
}

/// Runs a round at each load, and returns the library's row of the table.
pub(super) async fn sweep(peer: Peer, url: &str, loads: &[u32]) -> Result<Vec<f64>, Failure> {
    peer.prepare().await?;
    let mut drivers = Vec::new();
    for _ in 0..CLIENTS {
        drivers.push(peer.start(url).await?);
    }
    // Warms up the code that waits.
    round(&mut drivers, 2).await?;
    let mut tallies = Vec::new();
    for &load in loads {
        tallies.push(round(&mut drivers, load).await?);
    }
    let rates = tallies.iter().map(|tally| f64::from(tally.holds) / ROUND.as_secs_f64());
    let total: Tally = tallies.iter().copied().sum();
    Ok(rates.chain([total.errors, total.busy].map(f64::from)).collect())
}

async fn round(drivers: &mut [Driver], load: u32) -> Result<Tally, Failure> {
    // The previous round's waiters may still be leaving.
    sleep(ROUND_TRIP * 4).await;
    until_idle().await;
    let callers = u32::try_from((LIMIT * load).as_micros() / (HOLD + ROUND_TRIP).as_micros())?;
    // The callers start during one limit, and their first calls end during the next.
    let from = now() + u64::try_from((LIMIT * 2).as_nanos())?;
    let lock = format!("overload-{from}");
    let until = from + u64::try_from(ROUND.as_nanos())?;
    let rushes = (0..).zip(drivers).map(|(client, driver)| {
        // These shares add up to `callers`.
        let tasks = (callers + client) / CLIENTS;
        driver.rush(&lock, Rush { tasks, hold: HOLD, limit: LIMIT, from, until })
    });
    Ok(try_join_all(rushes).await?.into_iter().sum())
}

fn chart(table: &Table, loads: &[u32]) -> Curves {
    let rates = |row| (0..loads.len()).map(|load| table.number(row, load)).collect();
    Curves {
        name: "overload".into(),
        title: format!(
            "One lock with too many callers: waits of up to {} ms, delayed link",
            LIMIT.as_millis()
        ),
        x_label: "offered load, as a multiple of what the lock can serve".into(),
        y_label: "holds per second".into(),
        x_scale: Scale::Log,
        x: loads.iter().copied().map(f64::from).collect(),
        lines: table.rows.iter().map(|(row, _)| (row.clone(), rates(row))).collect(),
        band: None,
    }
}

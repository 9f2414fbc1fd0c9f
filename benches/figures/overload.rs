//! Measures the throughput of one lock that has more callers than it can serve within their time limit.
//!
//! A lock serves at most one caller per hold and round trip. The offered load is the number of callers, divided by
//! the number that it can serve within the limit. Each caller calls again as soon as it is done.

use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::sleep;

use crate::measure::Better::{Higher, Lower};
use crate::measure::{Curves, DelayedLink, Failure, Results, Scale, Table, Target, start_server, until_idle};
use crate::peers::{Driver, LEASEHOLD, Peer, Rush, Tally, Wait, now, peers};

pub(super) const PEERS: [&str; 2] = ["rslock", "redisson"];

const CLIENTS: u32 = 4;
const HOLD: Duration = Duration::from_millis(5);
const LIMIT: Duration = Duration::from_millis(250);
const ROUND: Duration = Duration::from_secs(2);
const LOADS: [u32; 4] = [1, 2, 5, 20];
/// The round trip at which the peers are measured too.
const COMPARED: Duration = Duration::from_micros(500);
const ROUND_TRIPS: [Duration; 4] =
    [Duration::ZERO, COMPARED, Duration::from_millis(3), Duration::from_millis(20)];

const UNLIMITED: &str = "leasehold, no limit";
const DROPPED: &str = "leasehold, dropped futures";

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let (round_trips, loads) =
        if results.quick { (&[COMPARED][..], &LOADS[..2]) } else { (&ROUND_TRIPS[..], &LOADS[..]) };
    for &round_trip in round_trips {
        let link = if round_trip.is_zero() { None } else { Some(DelayedLink::to(&server, round_trip)?) };
        let url = link.as_ref().map_or_else(|| server.admin_url(), |link| link.url.clone());
        let sweep = Sweep { url, round_trip, loads };

        let mut table = sweep.empty_table();
        let waits = [(UNLIMITED, Wait::Unlimited), (LEASEHOLD.name, Wait::Limited), (DROPPED, Wait::Dropped)];
        sweep.run(LEASEHOLD, &waits, &mut table).await?;
        sweep.check_targets(&table, results);
        if round_trip == COMPARED {
            if !results.quick {
                sweep.compare(&mut table, results).await;
            }
            results.curves.push(sweep.chart(&table));
        }
        results.table(&format!("overload, {}", sweep.link()), table);
    }
    Ok(())
}

/// All loads over one link.
struct Sweep {
    url: String,
    round_trip: Duration,
    loads: &'static [u32],
}

impl Sweep {
    fn link(&self) -> String {
        format!("{} ms", self.round_trip.as_secs_f64() * 1e3)
    }

    /// Returns a table with the throughput at each load, then the errors and refusals at all loads together.
    fn empty_table(&self) -> Table {
        let titles: Vec<_> = self.loads.iter().map(|load| format!("Load {load}")).collect();
        let mut columns: Vec<_> = titles.iter().map(|title| (title.as_str(), "/s", Higher)).collect();
        columns.extend([("Errors", "", Lower), ("Calls that gave up", "", Lower)]);
        Table::new(&format!("Round trip of {}", self.link()), &columns)
    }

    /// Adds a row for each way to wait. They take turns at each load.
    async fn run(&self, peer: Peer, waits: &[(&str, Wait)], table: &mut Table) -> Result<(), Failure> {
        peer.prepare().await?;
        let mut drivers = Vec::new();
        for _ in 0..CLIENTS {
            // Only a JIT compiler needs the warm-up pairs, which take long over a slow link.
            drivers.push(if self.round_trip == COMPARED {
                peer.start(&self.url).await?
            } else {
                peer.connect(&self.url).await?
            });
        }
        // Warms up the code that waits.
        self.round(&mut drivers, Wait::Limited, 2).await?;
        let mut rows = vec![Vec::new(); waits.len()];
        for &load in self.loads {
            for (&(_, wait), row) in waits.iter().zip(&mut rows) {
                row.push(self.round(&mut drivers, wait, load).await?);
            }
        }
        for ((name, _), row) in waits.iter().zip(rows) {
            let rates = row.iter().map(|tally| f64::from(tally.holds) / ROUND.as_secs_f64());
            let total: Tally = row.iter().copied().sum();
            table.push(name, rates.chain([total.errors, total.busy].map(f64::from)));
        }
        Ok(())
    }

    async fn round(&self, drivers: &mut [Driver], wait: Wait, load: u32) -> Result<Tally, Failure> {
        // The previous round's waiters may still be leaving.
        sleep(self.round_trip * 4).await;
        until_idle().await;
        let callers = u32::try_from((LIMIT * load).as_micros() / (HOLD + self.round_trip).as_micros())?;
        // The callers start during one limit, and their first calls end during the next.
        let from = now() + u64::try_from((LIMIT * 2).as_nanos())?;
        let lock = format!("overload-{from}");
        let until = from + u64::try_from(ROUND.as_nanos())?;
        let rushes = (0..).zip(drivers).map(|(client, driver)| {
            // These shares add up to `callers`.
            let tasks = (callers + client) / CLIENTS;
            driver.rush(&lock, Rush { tasks, hold: HOLD, wait, limit: LIMIT, from, until })
        });
        Ok(try_join_all(rushes).await?.into_iter().sum())
    }

    fn check_targets(&self, table: &Table, results: &mut Results) {
        let link = self.link();
        for (row, how, least) in [(LEASEHOLD.name, "a limit", 0.95), (DROPPED, "dropped futures", 0.85)] {
            let label = format!("Overload, throughput with {how} vs no limit, at the worst load ({link})");
            results.target(&label, self.worst_ratio(table, row, UNLIMITED), "×", Target::AtLeast(least), "");
        }
        let errors = [UNLIMITED, LEASEHOLD.name, DROPPED].map(|row| table.number(row, self.loads.len()));
        results.target(
            &format!("Overload, errors ({link})"),
            errors.iter().sum(),
            "",
            Target::AtMost(0.0),
            "",
        );
    }

    async fn compare(&self, table: &mut Table, results: &mut Results) {
        for peer in peers().filter(|peer| PEERS.contains(&peer.name)) {
            if let Err(reason) = self.run(peer, &[(peer.name, Wait::Limited)], table).await {
                results.missing(peer.name, reason);
                continue;
            }
            let label = format!("Overload, throughput vs {}, at the worst load ({})", peer.name, self.link());
            results.target(
                &label,
                self.worst_ratio(table, LEASEHOLD.name, peer.name),
                "×",
                Target::AtLeast(1.0),
                "",
            );
        }
    }

    fn worst_ratio(&self, table: &Table, row: &str, base: &str) -> f64 {
        let ratios = (0..self.loads.len()).map(|load| table.number(row, load) / table.number(base, load));
        ratios.fold(f64::NAN, f64::min)
    }

    fn chart(&self, table: &Table) -> Curves {
        let rates = |row| (0..self.loads.len()).map(|load| table.number(row, load)).collect();
        Curves {
            name: "overload".into(),
            title: format!(
                "One lock with too many callers: waits of up to {} ms, delayed link",
                LIMIT.as_millis()
            ),
            x_label: "offered load, as a multiple of what the lock can serve".into(),
            y_label: "holds per second".into(),
            x_scale: Scale::Log,
            x: self.loads.iter().copied().map(f64::from).collect(),
            lines: table.rows.iter().map(|(row, _)| (row.clone(), rates(row))).collect(),
            band: None,
        }
    }
}

//! Runs [sales](super::sale) with a lock per order on a small server: at its capacity, through a stall, and beyond its
//! capacity.

use super::sale::{self, Outcome, Settings, Subject};
use crate::measure::Better::{Higher, Lower};
use crate::measure::Target::{AtLeast, AtMost};
use crate::measure::{Band, Cell, Curves, Failure, Results, Scale, Table};

pub(super) const PEERS: [&str; 1] = ["rslock"];

/// The capacity is measured with this many calls running. They keep the servers busy, and none times out.
const CAPACITY_CALLS: u32 = 1_024;
/// High enough that a call that ends is replaced at once.
const CAPACITY_RATE: u32 = 100_000;
/// The multiples of the capacity, each with its label.
const OVERLOADS: [(u32, &str); 2] = [(2, "twice the capacity"), (5, "five times the capacity")];
/// In seconds. A job could not be lost during so short a sale if it had the default lease.
const JOB_LEASE: u16 = 3;
/// In seconds. The stall alone must not end a job.
const STALL_JOB_LEASE: u16 = 9;
/// In seconds.
const PATIENCE: u16 = 2;

/// The durations of the sales, in seconds.
#[derive(Clone, Copy)]
struct Durations {
    steady: u16,
    before_stall: u16,
    stall: u16,
    after_stall: u16,
}

const FULL: Durations = Durations { steady: 5, before_stall: 2, stall: 3, after_stall: 7 };
const QUICK: Durations = Durations { steady: 1, before_stall: 1, stall: 1, after_stall: 1 };

/// The sales of one library on one topology.
struct Sweep {
    capacity: Outcome,
    stall: Outcome,
    /// One for each of [`OVERLOADS`], with its label.
    overloads: Vec<(&'static str, Outcome)>,
}

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let durations = if results.quick { QUICK } else { FULL };
    for (topology, cluster) in [("one server", false), ("cluster", true)] {
        let own = Sweep::run(Subject::Orders, cluster, durations).await?;
        own.check_targets(topology, results);
        results.server.clone_from(&own.capacity.server);
        let mut sweeps = vec![own];
        if !results.quick {
            match Sweep::run(Subject::RslockOrders, cluster, durations).await {
                Ok(sweep) => sweeps.push(sweep),
                Err(reason) => results.missing(Subject::RslockOrders.name(), reason),
            }
        }
        results.table(&format!("orders, {topology}"), table(&sweeps));
        if !cluster {
            results.curves.push(chart(&sweeps));
        }
    }
    Ok(())
}

impl Sweep {
    async fn run(subject: Subject, cluster: bool, durations: Durations) -> Result<Self, Failure> {
        let Durations { steady, before_stall, stall, after_stall } = durations;
        let base = Settings {
            subject,
            seconds: steady,
            cluster,
            server_cpu: Some(server_cpu(subject, cluster)),
            job_lease: JOB_LEASE,
            patience: PATIENCE,
            ..Settings::DEFAULT
        };
        let max_calls = Some(CAPACITY_CALLS);
        let capacity = sale::measure(Settings { rate: CAPACITY_RATE, max_calls, ..base }).await?;
        let rate = capacity.sales.holds.iter().sum::<u32>() / u32::from(steady);
        let stalled = Settings {
            rate: rate / 2,
            seconds: before_stall + stall + after_stall,
            stall: Some(stall),
            stall_at: Some(before_stall),
            job_lease: STALL_JOB_LEASE,
            ..base
        };
        let stall = sale::measure(stalled).await?;
        let mut overloads = Vec::new();
        for (multiple, label) in OVERLOADS {
            overloads.push((label, sale::measure(Settings { rate: rate * multiple, ..base }).await?));
        }
        Ok(Self { capacity, stall, overloads })
    }

    fn share_of_capacity(&self, outcome: &Outcome) -> f64 {
        outcome.holds_per_second() / self.capacity.holds_per_second()
    }

    fn check_targets(&self, topology: &str, results: &mut Results) {
        let label = format!("Orders, from the end of a stall to the full rate ({topology})");
        results.target(&label, self.stall.seconds_to_full_rate().unwrap_or(f64::NAN), " s", AtMost(3.0), "");
        for (load, outcome) in &self.overloads {
            let label = format!("Orders, holds at {load} vs the capacity ({topology})");
            results.target(&label, self.share_of_capacity(outcome), "×", AtLeast(0.9), "");
        }
    }
}

/// Returns the share of a core for the server or for each shard, in percent.
///
/// With more, the clients would run out of CPU time on two cores before they reach five times the capacity. A hold of
/// rslock costs the server about a fifth as much, so these shares give both libraries a similar capacity.
fn server_cpu(subject: Subject, cluster: bool) -> u8 {
    let percent = if subject == Subject::RslockOrders { 2 } else { 10 };
    if cluster { percent / 2 } else { percent }
}

fn table(sweeps: &[Sweep]) -> Table {
    let columns = [
        ("Calls", "/s", Higher),
        ("Holds", "/s", Higher),
        ("Of the capacity", "×", Higher),
        ("Full rate after", "s", Lower),
        ("Errors", "", Lower),
        ("Server CPU", "%", Lower),
        ("Client CPU", "%", Lower),
        ("Lost jobs", "", Lower),
        ("Longest call", "s", Lower),
        ("Peak memory", "MB", Lower),
    ];
    let mut table = Table::new("Load", &columns);
    for sweep in sweeps {
        let overloads = sweep.overloads.iter().map(|(load, outcome)| (*load, outcome));
        let rows = [("capacity", &sweep.capacity), ("half the capacity, with a stall", &sweep.stall)];
        for (load, outcome) in rows.into_iter().chain(overloads) {
            let Settings { subject, rate, max_calls, .. } = outcome.settings;
            let cells: [Cell; 10] = [
                if max_calls.is_some() { Cell::Text("–".into()) } else { f64::from(rate).into() },
                outcome.holds_per_second().into(),
                sweep.share_of_capacity(outcome).into(),
                outcome.full_rate_cell(),
                f64::from(outcome.sales.errors).into(),
                outcome.server_cpu.into(),
                outcome.client_cpu.into(),
                outcome.lost_jobs_cell(),
                outcome.sales.longest_call.as_secs_f64().into(),
                outcome.peak_megabytes.into(),
            ];
            table.push(&format!("{}, {load}", subject.name()), cells);
        }
    }
    table
}

/// Plots the holds of each second of the stall's sale, at the middle of that second.
fn chart(sweeps: &[Sweep]) -> Curves {
    let settings = sweeps[0].stall.settings;
    let line = |Sweep { stall, .. }: &Sweep| {
        (stall.settings.subject.name().to_owned(), stall.sales.holds.iter().copied().map(f64::from).collect())
    };
    let stall = settings.stalled_seconds();
    Curves {
        name: "stall".into(),
        title: "A lock per order through a stall: half of each library's capacity, one server".into(),
        x_label: "seconds".into(),
        y_label: "holds per second".into(),
        x_scale: Scale::Linear,
        x: (0..settings.seconds).map(|second| f64::from(second) + 0.5).collect(),
        lines: sweeps.iter().map(line).collect(),
        band: stall.map(|stall| Band {
            label: "stall".into(),
            from: stall.start.into(),
            to: stall.end.into(),
        }),
    }
}

//! Runs [sales](super::sale) with a lock per order on a small server, at steady rates and through a stall. Both libraries
//! get the same share of a core and the same rates.

use super::sale::{self, Outcome, Settings, Subject};
use crate::measure::Better::{Higher, Lower};
use crate::measure::{Band, Cell, Curves, Failure, Results, Scale, Table, format_number};

pub(super) const PEERS: [&str; 1] = ["rslock"];

/// The server's share of a core, in percent. With more, the clients could not overload it on two cores.
pub(super) const SERVER_CPU: u8 = 16;
/// The same for each of three shards.
const SHARD_CPU: u8 = 8;

const STEADY_RATES: [u32; 4] = [1_000, 5_000, 10_000, 20_000];
const STALL_RATES: [u32; 3] = [2_000, 5_000, 10_000];

/// A job could not be lost during so short a sale if it had the default lease.
pub(super) const STEADY: Settings = Settings { seconds: 5, job_lease: 3, patience: 2, ..Settings::DEFAULT };
/// The stall alone must not end a job.
pub(super) const STALLED: Settings =
    Settings { seconds: 12, stall: Some(3), stall_at: Some(2), job_lease: 9, ..STEADY };

const QUICK_LOADS: [Settings; 2] = [
    Settings { rate: 500, seconds: 1, ..STEADY },
    Settings { rate: 250, seconds: 3, stall: Some(1), stall_at: Some(1), ..STALLED },
];

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    for (topology, cluster, percent) in [("one server", false, SERVER_CPU), ("cluster", true, SHARD_CPU)] {
        let mut outcomes = Vec::new();
        for load in loads(results.quick) {
            let settings = Settings { cluster, server_cpu: Some(percent), ..load };
            outcomes.push(sale::measure(Settings { subject: Subject::Orders, ..settings }).await?);
            if !results.quick {
                match sale::measure(Settings { subject: Subject::RslockOrders, ..settings }).await {
                    Ok(outcome) => outcomes.push(outcome),
                    Err(reason) => results.missing(Subject::RslockOrders.name(), reason),
                }
            }
        }
        results.server.clone_from(&outcomes[0].server);
        results.table(&format!("orders, {topology}"), table(&outcomes));
        if !cluster {
            results.curves.extend(chart(&outcomes));
        }
    }
    Ok(())
}

fn loads(quick: bool) -> Vec<Settings> {
    if quick {
        return QUICK_LOADS.into();
    }
    let steady = STEADY_RATES.map(|rate| Settings { rate, ..STEADY });
    let stalled = STALL_RATES.map(|rate| Settings { rate, ..STALLED });
    steady.into_iter().chain(stalled).collect()
}

fn table(outcomes: &[Outcome]) -> Table {
    let columns = [
        ("Holds", "/s", Higher),
        ("Full rate after", "s", Lower),
        ("Errors", "", Lower),
        ("Server CPU", "%", Lower),
        ("Client CPU", "%", Lower),
        ("Lost jobs", "", Lower),
        ("Longest call", "s", Lower),
        ("Peak memory", "MB", Lower),
    ];
    let mut table = Table::new("Calls per second", &columns);
    for outcome in outcomes {
        let cells: [Cell; 8] = [
            outcome.holds_per_second_after_stall().into(),
            outcome.full_rate_cell(),
            f64::from(outcome.sales.errors).into(),
            outcome.server_cpu.into(),
            outcome.client_cpu.into(),
            outcome.lost_jobs_cell(),
            outcome.sales.longest_call.as_secs_f64().into(),
            outcome.peak_megabytes.into(),
        ];
        let suffix = if outcome.settings.stall.is_some() { ", after a stall" } else { "" };
        table.push(&(outcome.settings.label() + suffix), cells);
    }
    table
}

/// Plots the holds of each second of the last sale with a stall, which has the highest rate.
fn chart(outcomes: &[Outcome]) -> Option<Curves> {
    let settings = outcomes.last()?.settings;
    let is_plotted =
        |outcome: &&Outcome| outcome.settings.stall.is_some() && outcome.settings.rate == settings.rate;
    let stall = settings.stalled_seconds()?;
    let line = |Outcome { settings, sales, .. }: &Outcome| {
        (settings.subject.name().to_owned(), sales.holds.iter().copied().map(f64::from).collect())
    };
    let rate = format_number(settings.rate.into());
    Some(Curves {
        name: "stall".into(),
        title: format!(
            "A lock per order: {rate} calls per second, on a server with {SERVER_CPU} % of a core"
        ),
        x_label: "seconds".into(),
        y_label: "holds per second".into(),
        x_scale: Scale::Linear,
        x: (0..settings.seconds).map(|second| f64::from(second) + 0.5).collect(),
        lines: outcomes.iter().filter(is_plotted).map(line).collect(),
        band: Some(Band { label: "stall".into(), from: stall.start.into(), to: stall.end.into() }),
    })
}

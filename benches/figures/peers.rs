//! Compares this library with other Redis lock libraries on one server, over a delayed link and on loopback.

use std::time::Duration;

use super::drivers::available;
use super::message;
use super::suite::{self, Library, column};
use crate::measure::{
    DelayedLink, Failure, Plot, Results, Scale, Spread, Table, Target, format_number, median, percentile,
    start_server,
};
use crate::peers::LEASEHOLD;

const ROUND_TRIP: Duration = Duration::from_micros(500);

const LATENCY_CAUSE: &str =
    "Two scripts with a token and a queue check, against `SET NX` and one short script.";
const THROUGHPUT_CAUSE: &str = "The server runs more commands per lock, even in a batch.";
const HOT_RATE_CAUSE: &str = "A lock without a queue lets the releasing task reacquire while others sleep.";
const HOT_WAIT_CAUSE: &str =
    "A queue makes every wait a full turn; without one, most are short and a few very long.";
const GAP_CAUSE: &str =
    "The release script does more than publish, and the grant passes between two threads.";

pub(crate) async fn delayed(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let link = DelayedLink::to(&server, ROUND_TRIP)?;
    let (libraries, table) = compare(&link.url, "0.5 ms", results).await?;

    for (tasks, column) in ["64", "1,024"].into_iter().zip(column::THROUGHPUT) {
        let label = format!("Pairs per second of {tasks} tasks vs rslock (0.5 ms)");
        let (ratio, _) = versus(&table, column, |name| name == "rslock");
        results.target(&label, ratio, "×", Target::AtLeast(1.0), THROUGHPUT_CAUSE);
    }
    let is_redisson = |name: &str| name == "redisson";
    for (label, column) in [("p50", column::P50), ("p99", column::P99)] {
        let (ratio, best) = versus(&table, column, |_| true);
        results.target(
            &format!("Pair, {label}, vs {best} (0.5 ms)"),
            ratio,
            "×",
            Target::AtMost(1.1),
            LATENCY_CAUSE,
        );
    }
    let ratio = versus(&table, column::P50, is_redisson).0.max(versus(&table, column::P99, is_redisson).0);
    results.target(
        "Pair, the worse of p50 and p99, vs redisson (0.5 ms)",
        ratio,
        "×",
        Target::AtMost(1.0),
        "",
    );

    let versions: Vec<_> =
        libraries.iter().map(|library| format!("{} {}", library.name, library.version)).collect();
    results.phrase("versions", versions.join(", "));
    let throughput = bars(&libraries, |library| Spread::of(library.throughput[0].iter().copied()));
    let title = "Uncontended throughput: 64 tasks, delayed link";
    results.plots.push(plot(
        "throughput",
        title,
        "pairs per second, with the range of the rounds",
        Scale::Linear,
        throughput,
    ));
    let gaps = bars(&libraries, |library| {
        let [min, median, max] = [10, 50, 90].map(|percent| percentile(&library.hot[0].gaps, percent) * 1e3);
        Spread { min, median: if library.hot[0].starves { f64::NAN } else { median }, max }
    });
    let title = "From a release until a waiter has the lock: 8 contenders, delayed link";
    results.plots.push(plot("gap", title, "ms, median with p10 to p90", Scale::Log, gaps));
    results.table("delayed", table);
    Ok(())
}

pub(crate) async fn loopback(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let (_, table) = compare(&server.admin_url(), "loopback", results).await?;
    results.table("loopback", table);
    Ok(())
}

/// Runs the suite, and checks the targets that apply to both links.
async fn compare(url: &str, link: &str, results: &mut Results) -> Result<(Vec<Library>, Table), Failure> {
    let peers = available(results).await;
    let mut messages = message::latencies(url, suite::HOLD).await?;
    let libraries = suite::run(&peers, url, results).await;
    messages.extend(message::latencies(url, suite::HOLD).await?);
    let table = suite::table(&libraries);

    // A peer counts only where it serves all contenders.
    let [rates, waits] = [column::HOT_RATE, column::HOT_WAIT].map(|columns| {
        [0, 1].map(|index| {
            versus(&table, columns[index], |name| table.number(name, column::HOT_WAIT[index]).is_finite())
        })
    });
    let (ratio, best) = if rates[0].0 < rates[1].0 { rates[0] } else { rates[1] };
    let label = format!("Hot lock, acquisitions vs {best}, the worse of 8 and 100 ({link})");
    results.target(&label, ratio, "×", Target::AtLeast(1.0), HOT_RATE_CAUSE);
    let (ratio, best) = if waits[0].0 > waits[1].0 { waits[0] } else { waits[1] };
    let label = format!("Hot lock, p99 wait vs {best}, the worse of 8 and 100 ({link})");
    results.target(&label, ratio, "×", Target::AtMost(1.0), HOT_WAIT_CAUSE);

    let (ratio, best) = versus(&table, column::GAP, |_| true);
    results.target(&format!("Gap vs {best} ({link})"), ratio, "×", Target::AtMost(1.0), GAP_CAUSE);
    let message = median(&messages) * 1e3;
    let label =
        format!("Gap vs a bare published message, which takes {} ms ({link})", format_number(message));
    results.target(
        &label,
        table.number(LEASEHOLD.name, column::GAP) / message,
        "×",
        Target::AtMost(1.5),
        GAP_CAUSE,
    );
    Ok((libraries, table))
}

/// Returns this library's figure divided by that of the best peer that `filter` accepts, and that peer's name.
fn versus(table: &Table, column: usize, filter: impl Fn(&str) -> bool) -> (f64, &str) {
    let best = table.best(column, |name| name != LEASEHOLD.name && filter(name));
    best.map_or((f64::NAN, "no peer"), |(name, value)| (table.number(LEASEHOLD.name, column) / value, name))
}

fn bars(libraries: &[Library], spread: impl Fn(&Library) -> Spread) -> Vec<(String, Spread)> {
    libraries.iter().map(|library| (library.name.to_owned(), spread(library))).collect()
}

fn plot(name: &str, title: &str, values: &str, scale: Scale, mut bars: Vec<(String, Spread)>) -> Plot {
    bars.retain(|(_, spread)| spread.median.is_finite());
    bars.sort_by(|(_, one), (_, other)| one.median.total_cmp(&other.median));
    Plot { name: name.into(), title: title.into(), values: values.into(), scale, bars }
}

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

/// To save more than another 5 %, a pair would have to give up a feature: recording the holder, waking Redisson's
/// waiters, or keeping tokens rising when the clock is set back.
const LATENCY_CAUSE: &str =
    "Two scripts with a token and a queue check, against `SET NX` and one short script.";
const THROUGHPUT_CAUSE: &str = "The server runs more commands per lock, even in a batch.";
const CONTENDED_RATE_CAUSE: &str =
    "A lock without a queue lets the releasing task reacquire while others sleep.";
const CONTENDED_WAIT_CAUSE: &str =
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
    results.plots.push(throughput_plot(&libraries, "Over the delayed link"));
    results.plots.push(gap_plot(&libraries, "Over the delayed link"));
    results.table("delayed", table);
    Ok(())
}

pub(crate) async fn loopback(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let (libraries, table) = compare(&server.admin_url(), "loopback", results).await?;
    results.plots.push(throughput_plot(&libraries, "On loopback"));
    results.plots.push(gap_plot(&libraries, "On loopback"));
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
    let [rates, waits] = [column::CONTENDED_RATE, column::CONTENDED_WAIT].map(|columns| {
        [0, 1].map(|index| {
            versus(&table, columns[index], |name| {
                table.number(name, column::CONTENDED_WAIT[index]).is_finite()
            })
        })
    });
    let (ratio, best) = if rates[0].0 < rates[1].0 { rates[0] } else { rates[1] };
    let label = format!("Contended lock, acquisitions vs {best}, the worse of 8 and 100 ({link})");
    results.target(&label, ratio, "×", Target::AtLeast(1.0), CONTENDED_RATE_CAUSE);
    let (ratio, best) = if waits[0].0 > waits[1].0 { waits[0] } else { waits[1] };
    let label = format!("Contended lock, p99 wait vs {best}, the worse of 8 and 100 ({link})");
    results.target(&label, ratio, "×", Target::AtMost(1.0), CONTENDED_WAIT_CAUSE);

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

fn throughput_plot(libraries: &[Library], link: &str) -> Plot {
    let mut rows = plot_rows(libraries, |library| Spread::of(library.throughput[0].iter().copied()));
    rows.reverse();
    Plot {
        name: "throughput".into(),
        title: "Free locks, 64 tasks: the median and the range of the rounds".into(),
        panel: link.into(),
        values: "pairs per second".into(),
        scale: Scale::Linear,
        rows,
        starving: Vec::new(),
    }
}

fn gap_plot(libraries: &[Library], link: &str) -> Plot {
    let starves = |library: &&Library| library.contended[0].starves;
    let rows = plot_rows(libraries.iter().filter(|library| !starves(library)), |library| {
        let millis = |percent| percentile(&library.contended[0].gaps, percent) * 1e3;
        Spread { min: millis(10), median: millis(50), max: millis(90) }
    });
    Plot {
        name: "gap".into(),
        title: "From a release until one of 7 waiters has the lock: the median, and p10 to p90".into(),
        panel: link.into(),
        values: "ms, logarithmic".into(),
        scale: Scale::Log,
        rows,
        starving: libraries.iter().filter(starves).map(|library| library.name.to_owned()).collect(),
    }
}

/// Returns the libraries in ascending order. One without samples is left out, and the page reports it as missing.
fn plot_rows<'a>(
    libraries: impl IntoIterator<Item = &'a Library>,
    spread: impl Fn(&Library) -> Spread,
) -> Vec<(String, Spread)> {
    let mut rows: Vec<_> =
        libraries.into_iter().map(|library| (library.name.to_owned(), spread(library))).collect();
    rows.retain(|(_, spread)| spread.median.is_finite());
    rows.sort_by(|(_, one), (_, other)| one.median.total_cmp(&other.median));
    rows
}

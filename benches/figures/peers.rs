//! Compares this library with other Redis lock libraries on one server, over a delayed link and on loopback.

use std::time::Duration;

use super::drivers::available;
use super::suite::{self, Library};
use crate::measure::{DelayedLink, Failure, Plot, Results, Scale, Spread, percentile, start_server};

const ROUND_TRIP: Duration = Duration::from_micros(500);

pub(crate) async fn delayed(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let link = DelayedLink::to(&server, ROUND_TRIP)?;
    let libraries = suite::run(&available(results).await, &link.url, results).await;
    // The results name the commit of leasehold.
    let peers = libraries.iter().filter(|library| library.name != "leasehold");
    let versions: Vec<_> = peers.map(|peer| format!("{} {}", peer.name, peer.version)).collect();
    results.phrase("versions", versions.join(", "));
    results.plots.push(throughput_plot(&libraries, "Over the delayed link"));
    results.plots.push(gap_plot(&libraries, "Over the delayed link"));
    results.table("delayed", suite::table(&libraries));
    Ok(())
}

pub(crate) async fn loopback(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let libraries = suite::run(&available(results).await, &server.admin_url(), results).await;
    results.plots.push(throughput_plot(&libraries, "On loopback"));
    results.plots.push(gap_plot(&libraries, "On loopback"));
    results.table("loopback", suite::table(&libraries));
    Ok(())
}

fn throughput_plot(libraries: &[Library], link: &str) -> Plot {
    let mut rows = plot_rows(libraries, |library| Spread::of(library.throughput.iter().copied()));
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

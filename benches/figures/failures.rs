//! Compares how the libraries recover from a crashed holder and report a deleted lock.

use super::drivers::available;
use super::{crash, loss};
use crate::measure::{Better, Cell, Failure, Results, Table, median};

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let peers = available(results).await;
    let takeovers = crash::measure(&peers, results).await?;
    let losses = loss::measure(&peers, results).await;
    let mut table = Table::new(
        "Library",
        &[("Takeover after a crash", "ms", Better::Lower), ("Notice of a deleted lock", "ms", Better::Lower)],
    );
    for (peer, loss) in peers.iter().zip(losses) {
        let takeover = takeovers.iter().find(|(name, _)| name == peer.name);
        let takeover = takeover.map_or(f64::NAN, |(_, delays)| median(delays));
        let notice = match loss {
            Ok(latencies) if latencies.is_empty() => Cell::Text("never".into()),
            Ok(latencies) => median(&latencies).into(),
            Err(reason) => {
                results.missing(peer.name, reason);
                f64::NAN.into()
            }
        };
        table.push(peer.name, [takeover.into(), notice]);
    }
    results.table("failures", table);
    Ok(())
}

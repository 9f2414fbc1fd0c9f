//! Compares this library with Redisson on a cluster of three shards.

use leasehold_testkit::Cluster;

use super::drivers::available;
use super::suite::{self, column};
use crate::measure::{Failure, NO_BINARY, Results, Target};
use crate::peers::LEASEHOLD;

const CAUSE: &str = "A script cannot span slots, so the client sends every call separately.";

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let mut peers = available(results).await;
    peers.retain(|peer| [LEASEHOLD.name, "redisson"].contains(&peer.name));
    let cluster = Cluster::start(3, 0).await.ok_or(NO_BINARY)?;
    let url = cluster.nodes()[0].admin_url().replacen("://", "-cluster://", 1);
    let table = suite::table(&suite::run(&peers, &url, results).await);
    let [few, many] = column::THROUGHPUT
        .map(|column| table.number(LEASEHOLD.name, column) / table.number("redisson", column));
    let label = "Pairs per second vs redisson, the worse of 64 and 1,024 tasks (cluster)";
    results.target(label, few.min(many), "×", Target::AtLeast(3.0), CAUSE);
    results.table("cluster", table);
    Ok(())
}

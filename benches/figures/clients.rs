//! Connects a hundred clients in one process, and measures the memory per client. Each holds a lock on every shard.

use std::ops::Range;
use std::time::Duration;

use leasehold::{Client, Guard};
use leasehold_testkit::{Cluster, Server};
use tokio::time::sleep;

use crate::measure::Better::Lower;
use crate::measure::{Failure, NO_BINARY, Results, Table, resident_bytes, start_server};

const SHARDS: usize = 12;
/// A client opens its push connection with the first renewal of a hold, a second after the acquisition.
const SETTLING_TIME: Duration = Duration::from_secs(3);

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let count = if results.quick { 2 } else { 100 };
    let mut table = Table::new("Deployment", &[("Client memory", "kB", Lower)]);

    let server = start_server(results).await;
    let tags = ["order".to_owned()];
    table.push("One server", [kilobytes_per_client(&server, &tags, count).await?]);

    let cluster = Cluster::start(SHARDS, 0).await.ok_or(NO_BINARY)?;
    let mut tags = Vec::new();
    for primary in cluster.nodes() {
        tags.push(cluster.prefix().to_owned() + &cluster.name_on(primary, "order").await);
    }
    let row = format!("Cluster of {SHARDS} shards");
    table.push(&row, [kilobytes_per_client(&cluster.nodes()[0], &tags, count).await?]);

    results.table("clients", table);
    Ok(())
}

async fn kilobytes_per_client(server: &Server, tags: &[String], count: u32) -> Result<f64, Failure> {
    // Warm up, so that fixed allocations are not counted as memory per client.
    let first = connect_and_hold(server, tags, 0..1).await?;
    let resident = resident_bytes();
    let others = connect_and_hold(server, tags, 1..count + 1).await?;
    let bytes = resident_bytes() - resident;
    // The next measurement would reuse their memory.
    std::mem::forget((first, others));
    Ok(bytes / f64::from(count) / 1e3)
}

/// Connects a client for each number, which acquires a lock with each hash tag.
async fn connect_and_hold(
    server: &Server,
    tags: &[String],
    numbers: Range<u32>,
) -> Result<Vec<(Client, Vec<Guard>)>, Failure> {
    let mut clients = Vec::new();
    for number in numbers {
        let client = Client::builder(&server.url()).prefix(server.prefix()).connect().await?;
        let mut guards = Vec::new();
        for tag in tags {
            guards.push(client.lock(&format!("{{{tag}}}:{number}"))?.acquire().await?);
        }
        clients.push((client, guards));
    }
    sleep(SETTLING_TIME).await;
    Ok(clients)
}

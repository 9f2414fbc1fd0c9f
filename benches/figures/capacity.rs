//! Measures the CPU time that each kind of load costs the server, and extrapolates what one server carries.

use std::time::{Duration, Instant};

use leasehold::{Client, Lock};
use leasehold_testkit::{Cluster, Server};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::held::acquire_range;
use crate::measure::Better::{Higher, Lower};
use crate::measure::{
    Failure, NO_BINARY, Results, Table, cpu_time, format_number, info, median, start_server,
};

const LEASE: Duration = Duration::from_secs(3);
const RENEWED_LOCKS: u32 = 10_000;
const ROUNDS: usize = 5;
const ROUND: Duration = Duration::from_millis(1_500);

/// The table's last column.
const LIMIT: usize = 3;

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let mut table = Table::new(
        "Load",
        &[
            ("Measured rate", "/s", Higher),
            ("Client CPU each", "µs", Lower),
            ("Server CPU each", "µs", Lower),
            ("Extrapolated limit per server", "/s", Higher),
        ],
    );
    let server = [start_server(results).await];
    add_loads(&mut table, &server, "", results).await?;
    let cluster = Cluster::start(3, 0).await.ok_or(NO_BINARY)?;
    add_loads(&mut table, cluster.nodes(), ", three shards", results).await?;

    // A lock with the default lease is renewed every 10 s.
    results.phrase("held per server", format_number(table.number("Renewals", LIMIT) * 10.0));
    results.table("capacity", table);
    Ok(())
}

async fn add_loads(
    table: &mut Table,
    servers: &[Server],
    suffix: &str,
    results: &Results,
) -> Result<(), Failure> {
    let builder = || Client::builder(&servers[0].url()).prefix(servers[0].prefix());
    let clients = [builder().connect().await?, builder().connect().await?, builder().connect().await?];
    let locks = |clients: &[Client], name: &str, count: u32| -> Result<Vec<Lock>, leasehold::Error> {
        clients
            .iter()
            .flat_map(|client| (0..count).map(move |n| client.lock(&format!("{name}:{n}"))))
            .collect()
    };
    let loads = [
        ("Pairs, 4 tasks", locks(&clients[..1], "few", 4)?),
        ("Pairs, 256 tasks", locks(&clients[..1], "many", 256)?),
        ("Hand-overs, 64 locks with 3 contenders", locks(&clients, "contended", 64)?),
    ];
    let mut samples = vec![Vec::new(); loads.len()];
    for _ in 0..results.rounds(ROUNDS) {
        for ((_, locks), samples) in loads.iter().zip(&mut samples) {
            samples.push(cost(servers, take_turns(locks.clone())).await?);
        }
    }
    for ((label, _), samples) in loads.iter().zip(samples) {
        let column = |index: usize| median(&samples.iter().map(|cells| cells[index]).collect::<Vec<_>>());
        table.push(&format!("{label}{suffix}"), (0..=LIMIT).map(column));
    }

    let client = builder().lease(LEASE).connect().await?;
    // A quick run may use an unoptimized build, which cannot renew that many locks in a cluster.
    let renewed_locks = if results.quick { 500 } else { RENEWED_LOCKS };
    let mut guards = Vec::new();
    for from in (0..renewed_locks).step_by(500) {
        guards.extend(acquire_range(&client, "renewed", from..from + 500).await?);
    }
    sleep(LEASE / 2).await;
    let renewals = async {
        sleep(LEASE).await;
        // Any window of one lease has three renewals of each lock.
        if guards.iter().all(|guard| guard.is_held()) {
            Ok(3 * renewed_locks)
        } else {
            Err("a lock was lost".into())
        }
    };
    table.push(&format!("Renewals{suffix}"), cost(servers, renewals).await?);
    drop(guards);
    client.close_within(LEASE * 10).await;
    Ok(())
}

/// Returns the table's cells for `work`, which reports its number of operations.
async fn cost(
    servers: &[Server],
    work: impl Future<Output = Result<u32, Failure>>,
) -> Result<[f64; 4], Failure> {
    let server_cpu = async || {
        let mut total = 0.0;
        for server in servers {
            total += info(&mut server.admin().await).await.cpu_time;
        }
        total
    };
    let server = server_cpu().await;
    let client = cpu_time();
    let started = Instant::now();
    let count = f64::from(work.await?);
    let seconds = started.elapsed().as_secs_f64();
    let client = cpu_time() - client;
    let server = server_cpu().await - server;
    Ok([count / seconds, client / count * 1e6, server / count * 1e6, count / server])
}

/// Acquires and releases each lock in its own task for one round, and returns the number of acquisitions.
async fn take_turns(locks: Vec<Lock>) -> Result<u32, Failure> {
    let mut tasks = JoinSet::new();
    let end = Instant::now() + ROUND;
    for lock in locks {
        tasks.spawn(async move {
            let mut count = 0;
            while Instant::now() < end {
                let _ = lock.acquire().await?.release().await?;
                count += 1;
            }
            Ok::<u32, Failure>(count)
        });
    }
    tasks.join_all().await.into_iter().sum()
}

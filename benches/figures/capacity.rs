//! Measures the CPU time that each kind of load costs the server, and extrapolates what one server carries.

use std::sync::Arc;
use std::time::{Duration, Instant};

use leasehold::{Client, Lock};
use leasehold_testkit::{Cluster, Server};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::floor::BarePair;
use super::held::acquire_range;
use crate::measure::Better::{Higher, Lower};
use crate::measure::{
    Failure, NO_BINARY, Results, Table, Target, cpu_time, format_number, info, median, start_server,
};

const LEASE: Duration = Duration::from_secs(3);
const RENEWED_LOCKS: u32 = 10_000;
const ROUNDS: usize = 5;
const ROUND: Duration = Duration::from_millis(1_500);

/// Two hash tags on each of three shards.
const TAGS: [&str; 6] = ["b", "f", "c", "g", "a", "d"];

// The columns of the table.
const CLIENT: usize = 1;
const SERVER: usize = 2;
const LIMIT: usize = 3;

const FLOOR_CAUSE: &str = "The client keeps a table of holds, and gives each call a timeout.";
const RENEWAL_CAUSE: &str =
    "In a cluster, a renewal and its tracking are three commands, which fred writes one by one.";
const PAIR_CAUSE: &str =
    "In a cluster, only pairs with one hash tag are batched, and fred writes each call separately.";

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
    results.table("capacity", table.clone());

    let over_floor = table.number("Pairs, 4 tasks", CLIENT) / table.number("Bare fred, 4 tasks", CLIENT);
    results.target(
        "Client CPU per pair, 4 tasks, vs bare fred",
        over_floor,
        "×",
        Target::AtMost(1.25),
        FLOOR_CAUSE,
    );
    let total = |row: &str| table.number(row, CLIENT) + table.number(row, SERVER);
    for (row, limit, cause) in [
        ("Renewals", 4.0, RENEWAL_CAUSE),
        ("Pairs, 256 tasks", 2.5, PAIR_CAUSE),
        ("Pairs, 256 tasks on six hash tags", 1.5, ""),
    ] {
        let ratio = total(&format!("{row}, three shards")) / total(row);
        let label = format!("{row}: CPU on three shards vs one server");
        results.target(&label, ratio, "×", Target::AtMost(limit), cause);
    }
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
    let few = locks(&clients[..1], "few", 4)?;
    let many = locks(&clients[..1], "many", 256)?;
    let tagged = (0..256).map(|n| clients[0].lock(&format!("{{{}}}:{n}", TAGS[n % TAGS.len()])));
    let tagged = tagged.collect::<Result<Vec<_>, _>>()?;
    let bare = async |locks| {
        let pairs = BarePair::record(servers, locks).await?;
        Ok::<_, Failure>(pairs.into_iter().map(|pair| Pair::Bare(Arc::new(pair))).collect::<Vec<_>>())
    };
    let library = |locks: &[Lock]| locks.iter().cloned().map(Pair::Library).collect::<Vec<_>>();
    let loads = [
        ("Pairs, 4 tasks", library(&few)),
        ("Bare fred, 4 tasks", bare(&few).await?),
        ("Pairs, 256 tasks", library(&many)),
        ("Bare fred, 256 tasks", bare(&many).await?),
        ("Pairs, 256 tasks on six hash tags", library(&tagged)),
        ("Hand-overs, 64 locks with 3 contenders", library(&locks(&clients, "contended", 64)?)),
    ];
    let mut samples = vec![Vec::new(); loads.len()];
    for _ in 0..results.rounds(ROUNDS) {
        for ((_, pairs), samples) in loads.iter().zip(&mut samples) {
            samples.push(cost(servers, take_turns(pairs.clone())).await?);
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

/// A way to acquire and release one lock.
#[derive(Clone)]
enum Pair {
    Library(Lock),
    Bare(Arc<BarePair>),
}

/// Repeats each pair in its own task for one round, and returns the number of acquisitions.
async fn take_turns(pairs: Vec<Pair>) -> Result<u32, Failure> {
    let mut tasks = JoinSet::new();
    let end = Instant::now() + ROUND;
    for pair in pairs {
        tasks.spawn(async move {
            let mut count = 0;
            while Instant::now() < end {
                match &pair {
                    Pair::Library(lock) => drop(lock.acquire().await?.release().await?),
                    Pair::Bare(calls) => calls.run().await?,
                }
                count += 1;
            }
            Ok::<u32, Failure>(count)
        });
    }
    tasks.join_all().await.into_iter().sum()
}

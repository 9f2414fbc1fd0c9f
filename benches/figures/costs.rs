//! Measures an uncontended acquire and release of each primitive and on each deployment, in alternating rounds.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use leasehold::{Client, Error, Lock, QuorumClient};
use leasehold_testkit::{Sentinel, Server};

use crate::measure::Better::Lower;
use crate::measure::{Failure, NO_BINARY, Results, Table, percentile, start_server};

const ROUNDS: usize = 15;
const PAIRS: usize = 100;

type Pair = Arc<dyn Fn() -> BoxFuture<'static, Result<(), Failure>> + Send + Sync>;

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let client = Client::connect(&server.admin_url()).await?;
    let rw_lock = client.rw_lock("schema")?;
    let semaphore = client.semaphore("pool", 10)?;
    let mut pairs = vec![
        ("Lock", lock_pair(client.lock("lock")?)),
        ("Read-write lock", pair(rw_lock, |lock| async move { lock.write().await?.release().await })),
        ("Semaphore", pair(semaphore, |semaphore| async move { semaphore.acquire().await?.release().await })),
        (
            "Numbered permit",
            pair(client.numbered_permits("gpus", 10)?, |gpus| async move {
                gpus.acquire().await?.release().await
            }),
        ),
        (
            "Multi-lock of two",
            pair(client.all(["a", "b"])?, |all| async move { all.acquire().await?.release().await }),
        ),
    ];

    let group = Sentinel::start(1).await.ok_or(NO_BINARY)?;
    let client = Client::builder(&group.url()).prefix(group.prefix()).connect().await?;
    pairs.push(("Lock with Sentinel and one replica", lock_pair(client.lock("lock")?)));
    let mut members = Vec::new();
    for _ in 0..5 {
        members.push(Server::dedicated().await);
    }
    for (label, count) in [("Quorum lock, three servers", 3), ("Quorum lock, five servers", 5)] {
        let builder = QuorumClient::builder(members[..count].iter().map(Server::admin_url));
        pairs.push((label, lock_pair(builder.settle(Duration::ZERO).connect().await?.lock(label)?)));
    }

    let mut times = vec![Vec::new(); pairs.len()];
    // Round 0 is a warm-up.
    for round in 0..=results.rounds(ROUNDS) {
        for ((_, pair), times) in pairs.iter().zip(&mut times) {
            let samples = tokio::spawn(time_round(pair.clone())).await??;
            times.extend(samples.into_iter().filter(|_| round > 0));
        }
    }
    let mut table =
        Table::new("Primitive or deployment", &[("Pair, p50", "×", Lower), ("Pair, p99", "×", Lower)]);
    // The first pair is that of the lock.
    for ((label, _), other) in pairs.iter().zip(&times).skip(1) {
        table
            .push(label, [50, 99].map(|percent| percentile(other, percent) / percentile(&times[0], percent)));
    }
    results.table("costs", table);
    Ok(())
}

/// Returns the time in seconds of each pair of one round.
async fn time_round(pair: Pair) -> Result<Vec<f64>, Failure> {
    let mut times = Vec::with_capacity(PAIRS);
    for _ in 0..PAIRS {
        let started = Instant::now();
        pair().await?;
        times.push(started.elapsed().as_secs_f64());
    }
    Ok(times)
}

fn lock_pair(lock: Lock) -> Pair {
    pair(lock, |lock| async move { lock.acquire().await?.release().await })
}

fn pair<H, F, T>(handle: H, run: fn(H) -> F) -> Pair
where
    H: Clone + Send + Sync + 'static,
    F: Future<Output = Result<T, Error>> + Send + 'static,
{
    Arc::new(move || run(handle.clone()).map(|result| Ok(result.map(drop)?)).boxed())
}

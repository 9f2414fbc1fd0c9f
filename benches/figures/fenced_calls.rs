//! Measures what the wait for a replica adds to a fenced call.
//!
//! The clients take turns in every round. Each task has its own mark, and sends its next `SET` at once.

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use leasehold::leasehold_fencing::{FenceError, FencedCommand};
use leasehold::{Client, Token};
use leasehold_testkit::{Replicated, Server};

use crate::measure::Better::Lower;
use crate::measure::{Failure, NO_BINARY, Results, Table, format_number, info, median, until_idle};

const WITH_REPLICA: &str = "With a replica";
const WITHOUT_REPLICA: &str = "Without a replica";
/// The title of each load, and its number of tasks.
const LOADS: [(&str, u32); 2] = [("1 task", 1), ("64 tasks", 64)];
const ROUNDS: usize = 7;
const ROUND: Duration = Duration::from_millis(500);

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let servers = Replicated::start(1).await.ok_or(NO_BINARY)?;
    let alone = Server::dedicated().await;
    alone.version().clone_into(&mut results.server);
    let url = servers.primary().admin_url();
    let mut clients = Vec::new();
    for (name, url) in [
        (WITH_REPLICA, url.clone()),
        ("With a replica and `?replicas=0`", format!("{url}?replicas=0")),
        (WITHOUT_REPLICA, alone.admin_url()),
    ] {
        clients.push((name, Client::connect(&url).await?, LOADS.map(|_| Vec::new())));
    }
    let mut primary = servers.primary().admin().await;
    for (load, (_, tasks)) in LOADS.into_iter().enumerate() {
        // The first round is a warm-up.
        for _ in 0..=results.rounds(ROUNDS) {
            for (name, client, times) in &mut clients {
                until_idle().await;
                let waits = info(&mut primary).await.waits;
                times[load].push(round(client, tasks).await?);
                // A client that counts no replica continues without the wait, which would look like a gain.
                if *name == WITH_REPLICA && info(&mut primary).await.waits <= waits {
                    return Err("the client did not wait for the replica".into());
                }
            }
        }
    }

    let mut table = Table::new("Primary", &LOADS.map(|(title, _)| (title, "ms", Lower)));
    for (name, _, times) in &clients {
        table.push(name, times.iter().map(|times| median(&times[1..]) * 1e3));
    }
    for (column, (load, _)) in LOADS.iter().enumerate() {
        let factor = table.number(WITH_REPLICA, column) / table.number(WITHOUT_REPLICA, column);
        results.phrase(&format!("fenced factor, {load}"), format_number(factor));
    }
    results.table("replica, fenced call", table);
    Ok(())
}

/// Returns the mean time of a call, in seconds.
async fn round(client: &Client, tasks: u32) -> Result<f64, Failure> {
    let fence = client.redis_fence("job")?;
    let token = Token::new("job", 1, [1; 16])?;
    let claims = try_join_all((0..tasks).map(|task| fence.claim(&token, format!("mark:{task}")))).await?;
    let started = Instant::now();
    let tasks_in_flight = claims.into_iter().enumerate().map(|(task, claim)| {
        tokio::spawn(async move {
            let key = format!("data:{task}");
            let mut calls = 0_u32;
            while started.elapsed() < ROUND {
                claim.call(FencedCommand::new("SET").key(&key).arg("value")).await?;
                calls += 1;
            }
            Ok::<_, FenceError<_>>(calls)
        })
    });
    let calls: u32 = try_join_all(tasks_in_flight).await?.into_iter().sum::<Result<_, _>>()?;
    Ok(started.elapsed().as_secs_f64() * f64::from(tasks) / f64::from(calls))
}

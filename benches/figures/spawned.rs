//! Measures how much longer `run_spawned` takes than `run`. The work is empty, which is the worst case for the ratio.

use std::time::Duration;

use futures_util::future::try_join_all;
use leasehold::{Client, Lock};

use super::probe::time_each;
use crate::measure::{DelayedLink, Failure, Results, Target, median, start_server, until_idle};

const ROUND_TRIP: Duration = Duration::from_micros(500);
const ROUNDS: usize = 41;
/// The calls of each task in one round.
const CALLS: usize = 50;

#[derive(Clone, Copy)]
enum Method {
    Run,
    RunSpawned,
}

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let link = DelayedLink::to(&server, ROUND_TRIP)?;
    let client = Client::connect(&link.url).await?;
    for (tasks, load) in [(1, "one task"), (64, "64 tasks")] {
        let locks = (0..tasks).map(|task| client.lock(&format!("spawned-{task}")));
        let locks: Vec<Lock> = locks.collect::<Result<_, _>>()?;
        // A warm-up.
        typical_call(&locks, Method::RunSpawned).await?;

        let mut ratios = Vec::new();
        for _ in 0..results.rounds(ROUNDS) {
            let run = typical_call(&locks, Method::Run).await?;
            let run_spawned = typical_call(&locks, Method::RunSpawned).await?;
            ratios.push(run_spawned / run);
        }
        let ratio = median(&ratios);
        let label = format!("`run_spawned`, p50, vs `run` ({load}, 0.5 ms)");
        results.target(&label, ratio, "×", Target::AtMost(1.05), "");
    }
    Ok(())
}

/// Returns the median time of a call in seconds, with one task for each lock.
async fn typical_call(locks: &[Lock], method: Method) -> Result<f64, Failure> {
    until_idle().await;
    let tasks = locks.iter().cloned().map(|lock| time_each(CALLS, move || call(lock.clone(), method)));
    Ok(median(&try_join_all(tasks).await?.concat()))
}

async fn call(lock: Lock, method: Method) -> Result<(), Failure> {
    let done = match method {
        Method::Run => lock.run(|_| async {}).await?,
        Method::RunSpawned => lock.run_spawned(|_| async {}).await?,
    };
    Ok(done.into_output()?)
}

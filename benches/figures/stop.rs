//! Measures how soon a request to stop reaches its holder, beside a hand-over between the same clients.

use std::time::Instant;

use leasehold::{Client, Lock};
use tokio::time::sleep;

use super::election::{HOLD, gap};
use crate::measure::{Failure, Results, Target, median, start_server};

const ROUNDS: usize = 15;
const REQUESTS: usize = 20;

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    let server = start_server(results).await;
    let url = server.admin_url();
    let clients = [Client::connect(&url).await?, Client::connect(&url).await?];
    let locks = [clients[0].lock("lock")?, clients[1].lock("lock")?];
    let mut hand_overs = Vec::new();
    let mut requests = Vec::new();
    for _ in 0..results.rounds(ROUNDS) {
        // Waiting also opens the push connections.
        let lock = gap(async |side| locks[side].acquire().await, async |guard| guard.release().await);
        hand_overs.push(lock.await?);
        for _ in 0..REQUESTS {
            requests.push(delivery(&locks[0], &locks[1]).await?);
        }
    }
    let hand_over = median(&hand_overs);
    let request = median(&requests);
    let label = format!("Request to stop ({:.2} ms), vs a lock's hand-over", request * 1e3);
    results.target(&label, request / hand_over, "×", Target::AtMost(1.5), "");
    Ok(())
}

/// Returns the time in seconds from the start of a request until the holder has it.
async fn delivery(holder: &Lock, operator: &Lock) -> Result<f64, Failure> {
    let guard = holder.acquire().await?;
    let seen = operator.inspect().await?;
    sleep(HOLD).await;
    let started = Instant::now();
    let delivered = async {
        guard.stop_requested().await;
        Ok(started.elapsed())
    };
    let (_, elapsed) = tokio::try_join!(operator.request_stop(&seen, "benchmark"), delivered)?;
    let _ = guard.release().await?;
    Ok(elapsed.as_secs_f64())
}

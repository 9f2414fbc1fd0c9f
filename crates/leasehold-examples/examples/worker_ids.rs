//! Numbered permits: each worker gets an ID that no other worker has, as a Snowflake ID generator needs.
//!
//! ```text
//! cargo run -p leasehold-examples --example worker_ids                        # starts a temporary server
//! cargo run -p leasehold-examples --example worker_ids -- redis://127.0.0.1   # uses your server
//! ```

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use leasehold::Client;

const IDS: u32 = 4;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    // DEMO ONLY: starts a server if no URL is given.
    let (url, _server) = leasehold_examples::server_from_args().await?;
    // One bit for each ID.
    let in_use = Arc::new(AtomicU32::new(0));

    let mut workers = tokio::task::JoinSet::new();
    for worker in 'a'..='j' {
        // In production, each of these is a separate process with its own client.
        let ids = Client::connect(&url).await?.numbered_permits("worker-ids", IDS)?;
        let in_use = in_use.clone();
        workers.spawn(async move {
            // The work is dropped if the ID is lost. If this process dies, its ID is free when the lease expires.
            ids.run(async |id, held| {
                assert_eq!(in_use.fetch_or(1 << id, Ordering::SeqCst) & 1 << id, 0, "ID {id} is in use");
                println!("worker {worker} has ID {id} and token {}", held.token());
                tokio::time::sleep(Duration::from_millis(100)).await;
                in_use.fetch_and(!(1 << id), Ordering::SeqCst);
            })
            .await
        });
    }
    while let Some(result) = workers.join_next().await {
        result??.into_output()?;
    }
    Ok(())
}

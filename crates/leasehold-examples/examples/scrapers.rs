//! A semaphore: ten scrapers send at most three requests to a site at a time.
//!
//! ```text
//! cargo run -p leasehold-examples --example scrapers                        # starts a temporary server
//! cargo run -p leasehold-examples --example scrapers -- redis://127.0.0.1   # uses your server
//! ```

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use leasehold::Client;

const PERMITS: u32 = 3;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    // DEMO ONLY: starts a server if no URL is given.
    let (url, _server) = leasehold_examples::server_from_args().await?;
    let in_use = Arc::new(AtomicU32::new(0));

    let mut scrapers = tokio::task::JoinSet::new();
    for n in 1..=10 {
        // In production, each of these is a separate process with its own client.
        let semaphore = Client::connect(&url).await?.semaphore("scrapers:example.org", PERMITS)?;
        let in_use = in_use.clone();
        scrapers.spawn(async move {
            // The fifth scraper needs all permits. Later scrapers cannot overtake it while it waits.
            let count = if n == 5 { PERMITS } else { 1 };
            // If this process dies, its permits become available again when the lease expires.
            let permits = semaphore.acquire_many(count).await?;
            let total = in_use.fetch_add(count, Ordering::SeqCst) + count;
            assert!(total <= PERMITS, "{total} permits are in use");
            println!("scraper {n:2}: acquired {count}; {total} of {PERMITS} permits are in use");
            tokio::time::sleep(Duration::from_millis(100)).await;
            in_use.fetch_sub(count, Ordering::SeqCst);
            permits.release().await?.into_result()
        });
        // Stagger the scrapers so that they arrive in order.
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    while let Some(result) = scrapers.join_next().await {
        result??;
    }
    println!(
        "permits available at the end: {}",
        Client::connect(&url).await?.semaphore("scrapers:example.org", PERMITS)?.available().await?
    );
    Ok(())
}

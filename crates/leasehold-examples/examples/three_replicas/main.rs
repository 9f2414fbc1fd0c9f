//! Runs three instances of a service as separate processes, and shows that:
//!
//! 1. only one of them writes the daily report, and it keeps the lock while it blocks its runtime;
//! 2. waiters acquire a lock in the order in which they arrived;
//! 3. when the holder is killed, the next waiter takes over after the lease expires.
//!
//! ```text
//! cargo run -p leasehold-examples --example three_replicas                        # starts a temporary server
//! cargo run -p leasehold-examples --example three_replicas -- redis://127.0.0.1   # uses your server
//! ```
//!
//! `service.rs` is the application code. `scenario.rs` only starts the processes and sends them commands.
//!
//! The example `rolling_deployment` shows how three instances are replaced without a crash.

mod scenario;
mod service;

use std::error::Error;
use std::time::Duration;

use leasehold_examples::{replica, server_from_args};

// A single thread, so that writing the report blocks the whole runtime.
#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let (url, _server) = server_from_args().await?;
    let Some(name) = replica::name() else { return scenario::run(&url).await };

    let client = service::connect(&url, &name).await?;
    replica::serve(async |command| {
        match command.split_once(' ') {
            Some(("invoices", batches)) => service::send_invoices(&client, batches.parse()?).await?,
            _ => service::daily_report(&client).await?,
        }
        Ok(())
    })
    .await?;
    client.close_within(Duration::from_secs(5)).await;
    Ok(())
}

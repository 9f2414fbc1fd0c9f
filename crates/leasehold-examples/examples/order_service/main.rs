//! Three instances of a shop try to sell the last item in stock. Shows why a lock needs fencing tokens.
//!
//! ```text
//! cargo run --example order_service                                  # SQLite and a temporary Redis server
//! cargo run --example order_service -- postgres://localhost/shop     # PostgreSQL; replaces the table `article`
//! LEASEHOLD_URL=redis://127.0.0.1 cargo run --example order_service  # your Redis server
//! ```
//!
//! With `-p leasehold-examples`, add `--features sql`.
//!
//! The sale runs three times: without a lock; with a lock that expires while its holder is paused; and with the same
//! pause, but with the database checking the lock's fencing token. Only the last run sells the item exactly once.
//! Then `rush.rs` sends far more orders for one product than its lock can serve.
//!
//! `shop.rs` is the application code. `scenario.rs` starts three processes, pauses one of them (SIGSTOP) just before it
//! writes, and counts the sales.

mod pause;
mod rush;
mod scenario;
mod shop;

use std::env;
use std::error::Error;
use std::time::Duration;

use leasehold_examples::{replica, server_from_url};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let (url, _server) = server_from_url(None).await?;
    let database = env::args().nth(1).or_else(|| env::var(scenario::DATABASE_VAR).ok());
    let (Some(name), Some(database)) = (replica::name(), &database) else {
        return scenario::run(&url, database).await;
    };

    let client = shop::connect(&url, &name).await?;
    let stock = shop::Stock::open(database).await?;
    replica::serve(async |command| {
        let (mode, option) = command.split_once(' ').unwrap_or((command, ""));
        pause::set_enabled(option == "pause");
        match mode {
            "no-lock" => shop::sell_without_lock(&stock).await,
            "lock" => shop::sell_with_lock(&client, &stock).await,
            _ => shop::sell_with_token(&client, &stock).await,
        }
    })
    .await?;
    client.close_within(Duration::from_secs(5)).await;
    Ok(())
}

//! Three instances of a service start the nightly report, one of them after the report has finished. It runs once.
//!
//! ```text
//! cargo run -p leasehold-examples --example once_per_slot                        # starts a temporary server
//! cargo run -p leasehold-examples --example once_per_slot -- redis://127.0.0.1   # uses your server
//! ```

use std::error::Error;
use std::time::Duration;

use leasehold::{Client, Held, Slot};
use tokio::time::sleep;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    // DEMO ONLY: starts a server if no URL is given. In your program, write `let url = "redis://…".to_owned();`.
    let (url, _server) = leasehold_examples::server_from_args().await?;

    // A slot can also be an occurrence of a cron schedule; see the `scheduled_report` example.
    // DEMO ONLY: the record is kept for 7 days by default. A short retention lets you run the example again.
    let slot = Slot::named("2031-05-17", Duration::from_secs(5))?;

    // In production, each instance is a separate process.
    tokio::try_join!(instance("instance-1", &url, &slot), instance("instance-2", &url, &slot))?;
    sleep(Duration::from_secs(1)).await;
    println!("instance-3 starts late, when the lock is free again");
    instance("instance-3", &url, &slot).await
}

async fn instance(name: &str, url: &str, slot: &Slot) -> Result<(), Box<dyn Error>> {
    let client = Client::builder(url).label(name).connect().await?;
    let lock =
        client.lock("lock:nightly-report")?.on_wait(|_| println!("another instance waits for the lock"));

    // `once` waits for the lock, so it takes over if the holder fails. With `no_wait`, it fails as busy instead.
    match lock.once(slot, |held| write_report(name, held)).await?.into_result()? {
        Some(pages) => println!("{name} wrote {pages} pages and closed the slot"),
        None => println!("{name} skips the report, which another instance has written"),
    }
    Ok(())
}

/// A crash between this function and the record of its success repeats the report.
async fn write_report(name: &str, held: Held) -> std::io::Result<u32> {
    println!("{name} writes the report with fencing token {}", held.token().sequence());
    sleep(Duration::from_secs(1)).await;
    Ok(3)
}

//! Three instances of a service try to write the daily report at the same time. One gets the lock; the others skip.
//!
//! ```text
//! cargo run -p leasehold-examples --example daily_report                        # starts a temporary server
//! cargo run -p leasehold-examples --example daily_report -- redis://127.0.0.1   # uses your server
//! ```

use std::time::Duration;

use leasehold::{Client, ErrorKind, Held};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    // DEMO ONLY: starts a server if no URL is given. In your program, write `let url = "redis://…".to_owned();`.
    let (url, _server) = leasehold_examples::server_from_args().await?;

    // In production, each instance is a separate process.
    tokio::try_join!(
        instance("instance-1", &url),
        instance("instance-2", &url),
        instance("instance-3", &url)
    )?;
    Ok(())
}

async fn instance(name: &str, url: &str) -> Result<(), Box<dyn std::error::Error>> {
    // Create one client per process. If the process dies, its locks expire after the lease (30 s by default).
    let client = Client::builder(url).label(name).lease(Duration::from_secs(2)).connect().await?;

    // Without `no_wait`, this would wait in a queue for the lock.
    match client.lock("lock:daily-report")?.no_wait().run(|held| write_report(name, held)).await {
        Err(error) if error.kind() == ErrorKind::Busy => println!("{name} skips the report: {error}"),
        done => {
            done?.into_result()?; // fails if the report failed or the lock was lost
            println!("{name} released the lock");
        }
    }
    Ok(())
}

/// Takes longer than the lease, which the client renews meanwhile. If the lock is lost, this future is dropped.
async fn write_report(name: &str, held: Held) -> std::io::Result<()> {
    // Send the fencing token with every write, so that your database can reject a stale holder.
    println!("{name} acquired the lock with fencing token {}", held.token().sequence());
    for page in 1..=3 {
        tokio::time::sleep(Duration::from_secs(1)).await;
        println!("{name} wrote page {page} of 3");
    }
    Ok(())
}

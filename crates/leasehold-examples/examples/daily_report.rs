//! Three replicas of a service try to write the daily report at the same time. One gets the lock; the others skip.
//!
//! ```text
//! cargo run -p leasehold-examples --example daily_report                        # starts a temporary server
//! cargo run -p leasehold-examples --example daily_report -- redis://127.0.0.1   # uses your server
//! ```

use std::time::Duration;

use leasehold::{Attempt, Client, Outcome};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    // DEMO ONLY: starts a server if no URL is given. In your program, write `let url = "redis://…".to_owned();`.
    let (url, _server) = leasehold_examples::server_from_args().await?;

    // In production, each replica is a separate process.
    tokio::try_join!(replica("replica-1", &url), replica("replica-2", &url), replica("replica-3", &url))?;
    Ok(())
}

async fn replica(name: &str, url: &str) -> Result<(), leasehold::Error> {
    // Create one client per process. If the process dies, its locks expire after the lease (30 s by default).
    let client = Client::builder(url).label(name).lease(Duration::from_secs(2)).connect().await?;

    // `try_acquire` does not wait. To wait in a queue for the lock, use `acquire`.
    let guard = match client.lock("lock:daily-report")?.try_acquire().await? {
        Attempt::Acquired(guard) => guard,
        Attempt::Busy(busy) => {
            println!("{name} skips the report: {busy}");
            return Ok(());
        }
    };
    // Send the fencing token with every write, so that your database can reject a stale holder.
    println!("{name} acquired the lock with fencing token {}", guard.token().sequence());

    // The report takes longer than the lease. The client renews the lease for as long as the guard exists.
    for page in 1..=3 {
        tokio::time::sleep(Duration::from_secs(1)).await;
        if !guard.is_held() {
            break;
        }
        println!("{name} wrote page {page} of 3");
    }

    match guard.release().await? {
        Outcome::Released => println!("{name} released the lock"),
        _ => println!("{name} may have lost the lock before it finished"),
    }
    Ok(())
}

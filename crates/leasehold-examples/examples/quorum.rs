//! A quorum lock on five servers. It survives the failure of two servers, and is lost when a third fails.
//!
//! ```text
//! cargo run -p leasehold-examples --example quorum
//! ```
//!
//! The example starts five temporary servers and kills three of them.

use std::error::Error;
use std::time::Duration;

use leasehold::QuorumClient;
use leasehold_testkit::Server;

/// The default is 30 s; this is shorter so that the loss is reported quickly.
const LEASE: Duration = Duration::from_secs(2);

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut servers = Vec::new();
    for _ in 0..5 {
        servers.push(Server::dedicated().await);
    }
    println!("started five independent servers: {}", addresses(&servers));

    let client = QuorumClient::builder(servers.iter().map(Server::url))
        .prefix(servers[0].prefix())
        .lease(LEASE)
        // By default, the client waits for one lease before it trusts an empty server, which may have lost a lock
        // in a restart. These servers are new, so that wait is unnecessary.
        .settle(Duration::ZERO)
        .connect()
        .await?;
    let lock = client.lock("lock:ledger")?;

    let guard = lock.acquire().await?;
    println!("acquired the lock with token {}", guard.token().sequence());
    kill(&servers[..2]).await;
    tokio::time::sleep(2 * LEASE).await;
    if !guard.is_held() {
        return Err("the lock was lost although three of five servers are running".into());
    }
    println!("still held after two leases, renewed on the three remaining servers");
    guard.release().await?.into_result()?;
    let guard = lock.acquire().await?;
    println!("released the lock and acquired it again with token {}", guard.token().sequence());

    kill(&servers[2..3]).await;
    let reason = guard.lost().await;
    println!("lost the lock (reported before another client can acquire it): {reason}");
    match lock.no_wait().acquire().await {
        Err(error) => println!("acquiring it now fails: {error}"),
        Ok(_) => return Err("the lock was acquired although only two servers are running".into()),
    }
    Ok(())
}

async fn kill(servers: &[Server]) {
    for server in servers {
        server.kill().await;
    }
    println!("killed: {}", addresses(servers));
}

fn addresses(servers: &[Server]) -> String {
    servers.iter().map(Server::address).collect::<Vec<_>>().join(", ")
}

//! A job keeps its lock while the cluster primary that stores it is killed.
//!
//! ```text
//! cargo run -p leasehold-examples --example failover
//! ```
//!
//! The example starts a temporary cluster of three primaries, each with one replica.

use std::error::Error;
use std::time::Duration;

use leasehold::Client;
use leasehold_testkit::Cluster;

/// A hold outlasts an outage of about half its lease, and this cluster needs up to 5 s to replace a primary.
const LEASE: Duration = Duration::from_secs(15);

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let cluster =
        Cluster::start(3, 1).await.ok_or("this example needs a redis-server or valkey-server binary")?;
    // The URL of any node is enough.
    let builder = || Client::builder(&cluster.url()).prefix(cluster.prefix()).lease(LEASE);
    let client = builder().connect().await?;
    let rival = builder().connect().await?;
    println!("connected to a {}", client.topology());

    let lock = client.lock("lock:import")?;
    let primary = cluster.primary_of(lock.name()).await;
    let job = lock.run(async |held| -> Result<(), Box<dyn Error>> {
        println!("the job holds the lock on {} with token {}", primary.address(), held.token().sequence());
        // The replica already has the lock. It can take over only once the other nodes know it as a replica.
        cluster.wait_until_settled().await;
        primary.kill().await;
        println!("killed {}", primary.address());

        let promoted = cluster.wait_until_replaced(primary, held.lock()).await;
        println!("the cluster promoted {}", promoted.address());
        while held.confirm().await.is_err() {
            println!("waiting for the new primary; the lock is safe for another {:.1?}", held.remaining());
        }
        println!("renewed the lock there, with the same token {}", held.token().sequence());
        match rival.lock("lock:import")?.no_wait().acquire().await {
            Err(error) => match error.busy() {
                Some(busy) => println!("another client finds it {busy}"),
                None => return Err(error.into()),
            },
            Ok(_) => return Err("another client acquired the lock".into()),
        }
        Ok(())
    });
    job.await?.into_result()?;
    println!("the job finished, and held its lock throughout");
    Ok(())
}

//! A read-write lock: services use a table under the read lock, and a schema migration takes the write lock.
//!
//! ```text
//! cargo run -p leasehold-examples --example migration                        # starts a temporary server
//! cargo run -p leasehold-examples --example migration -- redis://127.0.0.1   # uses your server
//! ```

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use leasehold::{Client, RwLock};

/// A stand-in for the database: the version of the table's schema.
type Schema = Arc<AtomicU32>;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    // DEMO ONLY: starts a server if no URL is given.
    let (url, _server) = leasehold_examples::server_from_args().await?;
    let schema = Schema::new(AtomicU32::new(1));

    let mut services = tokio::task::JoinSet::new();
    for name in ["orders", "billing", "search"] {
        // In production, each of these is a separate process with its own client.
        let lock = Client::connect(&url).await?.rw_lock("schema")?;
        services.spawn(serve(name, lock, schema.clone()));
    }
    tokio::time::sleep(Duration::from_millis(200)).await;

    let lock = Client::builder(&url).label("migration").connect().await?.rw_lock("schema")?;
    println!("migration: waiting for {} readers", lock.inspect().await?.used());
    let writer = lock.write().await?;
    println!("migration: acquired the write lock; new readers wait");
    tokio::time::sleep(Duration::from_millis(200)).await;
    schema.store(2, Ordering::SeqCst);
    // Verify the result under a read lock: the services can continue, but no other migration can start.
    writer.downgrade().await?;
    println!("migration: finished, and downgraded to a read lock");
    writer.release().await?.into_result()?;
    println!("migration: released the lock");

    while let Some(result) = services.join_next().await {
        result??;
    }
    Ok(())
}

async fn serve(name: &'static str, lock: RwLock, schema: Schema) -> Result<(), leasehold::Error> {
    for _ in 0..6 {
        let guard = lock.read().await?;
        let version = schema.load(Ordering::SeqCst);
        tokio::time::sleep(Duration::from_millis(80)).await;
        assert_eq!(schema.load(Ordering::SeqCst), version, "the schema changed while a read lock was held");
        println!("{name}: served a request with schema version {version}");
        guard.release().await?.into_result()?;
    }
    Ok(())
}

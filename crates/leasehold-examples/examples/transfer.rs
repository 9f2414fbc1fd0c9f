//! A multi-lock: each transfer locks two accounts together. The order of the names cannot cause a deadlock.
//!
//! ```text
//! cargo run -p leasehold-examples --example transfer                        # starts a temporary server
//! cargo run -p leasehold-examples --example transfer -- redis://127.0.0.1   # uses your server
//! ```

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use leasehold::Client;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    // DEMO ONLY: starts a server if no URL is given.
    let (url, _server) = leasehold_examples::server_from_args().await?;
    // A stand-in for a store that cannot update two rows atomically. If yours has transactions, use them; see
    // `order_service`.
    let accounts: Arc<[AtomicI64; 3]> = Arc::new([100, 100, 100].map(AtomicI64::new));

    let mut transfers = tokio::task::JoinSet::new();
    // The transfers form a cycle, so locking the source and then the destination could deadlock.
    for (from, to) in [(0, 1), (1, 2), (2, 0)] {
        let client = Client::connect(&url).await?;
        let accounts = accounts.clone();
        transfers.spawn(async move {
            for _ in 0..10 {
                let guard =
                    client.all([format!("account:{from}"), format!("account:{to}")])?.acquire().await?;
                let payer = &accounts[from];
                let payee = &accounts[to];
                // A read-modify-write, which is correct only if no other transfer touches these accounts meanwhile.
                let debited = payer.load(Ordering::SeqCst) - 10;
                let credited = payee.load(Ordering::SeqCst) + 10;
                tokio::time::sleep(Duration::from_millis(2)).await;
                payer.store(debited, Ordering::SeqCst);
                payee.store(credited, Ordering::SeqCst);
                guard.release().await?.into_result()?;
            }
            println!("finished ten transfers from account {from} to account {to}");
            Ok::<_, leasehold::Error>(())
        });
    }
    while let Some(result) = transfers.join_next().await {
        result??;
    }
    let balances = accounts.each_ref().map(|account| account.load(Ordering::SeqCst));
    println!("balances: {balances:?}");
    if balances != [100; 3] {
        return Err("the balances are wrong: an update was lost".into());
    }
    Ok(())
}

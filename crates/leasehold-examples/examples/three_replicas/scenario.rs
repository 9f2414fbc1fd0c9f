//! The parent process: starts the instances, sends them commands and kills one. Applications need none of this.

use std::error::Error;
use std::time::Duration;

use leasehold::Lock;
use leasehold_examples::replica::{self, Replica};

use crate::service;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const POLL_INTERVAL: Duration = Duration::from_millis(10);

pub(crate) async fn run(url: &str) -> Result<()> {
    let mut instances = Replica::start_three(&[("LEASEHOLD_URL", url)]).await?;

    println!("\n1. All three instances try to write the daily report at the same time.");
    for instance in &mut instances {
        instance.send("report").await?;
    }
    wait_until_done(&mut instances).await?;

    let client = service::connect(url, "parent").await?;
    let lock = client.lock("lock:invoices")?;

    println!("\n2. The parent holds a lock until all three are waiting. They acquire it in arrival order.");
    let guard = lock.acquire().await?;
    print("parent", guard.token().sequence(), "acquired lock:invoices");
    for (position, index) in [(1, 2), (2, 0), (3, 1)] {
        enqueue(&mut instances[index], &lock, position).await?;
    }
    guard.release().await?.into_result()?;
    wait_until_done(&mut instances).await?;

    println!("\n3. The holder is killed. The next waiter takes over when the lease expires.");
    let [mut survivors @ .., mut holder] = instances;
    holder.send("invoices 1000").await?;
    while lock.inspect().await?.is_free() {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    for (position, instance) in (1..).zip(&mut survivors) {
        enqueue(instance, &lock, position).await?;
    }
    holder.kill().await?;
    let token = lock.inspect().await?.held().map_or(0, |hold| hold.holder().token());
    print(holder.name(), token, "is killed (SIGKILL)");
    wait_until_done(&mut survivors).await?;

    println!();
    client.close_within(Duration::from_secs(5)).await;
    for instance in survivors {
        instance.stop().await?;
    }
    Ok(())
}

/// Makes `instance` request the lock, and waits until it is in the queue at `position`.
async fn enqueue(instance: &mut Replica, lock: &Lock, position: u64) -> Result<()> {
    instance.send("invoices 2").await?;
    loop {
        if let Some(hold) = lock.inspect().await?.held()
            && hold.waiters() == position
        {
            let holder = hold.holder();
            let message = format!("waits at position {position}; the lock is held by {holder}");
            print(instance.name(), holder.token(), &message);
            return Ok(());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

async fn wait_until_done(instances: &mut [Replica]) -> Result<()> {
    for instance in instances {
        instance.wait_for("done").await?;
    }
    Ok(())
}

fn print(process: &str, token: u64, message: &str) {
    replica::print(process, &format!("token {token}  {message}"));
}

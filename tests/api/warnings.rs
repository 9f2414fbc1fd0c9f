//! Statements that ignore a failure or a refusal, each with the warning that it must draw.
//!
//! These are compile tests. Nothing calls the functions, and the build fails if an expected warning is missing.
#![deny(unfulfilled_lint_expectations)]
#![allow(dead_code, reason = "the functions are only compiled")]

use std::time::Duration;

use leasehold::__command::OpenSlot;
use leasehold::{Client, Seen, Slot, blocking};

const TIME: Duration = Duration::from_secs(1);

/// Expects the lint from each of the statements.
macro_rules! each_warns {
    ($lint:ident: $($statement:expr;)*) => {$(
        #[expect($lint)]
        {
            $statement;
        }
    )*};
}

async fn async_api(client: &Client, slot: &Slot, open: &OpenSlot, seen: &Seen) -> anyhow::Result<()> {
    let lock = client.lock("a")?;
    let election = client.election("a")?;
    let latch = client.latch("a")?;
    let barrier = client.barrier("a", 2)?;
    let guard = lock.acquire().await?;
    let job = async |_| Err::<(), _>(std::io::Error::other("failed"));
    each_warns! { unused_must_use:
        lock.run(job).await?;
        lock.no_wait().run(job).await?;
        lock.run(job).await?.into_output()?;
        lock.once(slot, job).await?;
        lock.max_wait(TIME);
        election.no_wait();
        lock.check_slot(slot).await?;
        open.start(&guard).await?;
        lock.no_wait().acquire().await?;
        lock.force_release(seen).await?;
        client.all(["a"])?.run(async |_| ()).await?;
        client.semaphore("a", 1)?.no_wait().run(job).await?;
        election.no_wait().campaign("a").await?;
        guard.try_upgrade().await?;
        latch.try_close(1).await?;
        latch.wait_timeout(TIME).await?;
        barrier.wait_timeout(TIME).await?;
        client.health().await;
        guard.reenter().release().await?;
    }
    Ok(())
}

fn blocking_api(client: &blocking::Client, slot: &Slot, seen: &Seen) -> anyhow::Result<()> {
    let lock = client.lock("a")?;
    let election = client.election("a")?;
    let latch = client.latch("a")?;
    let barrier = client.barrier("a", 2)?;
    let guard = lock.acquire()?;
    let job = |_| Err::<(), _>(std::io::Error::other("failed"));
    each_warns! { unused_must_use:
        lock.run(job)?;
        lock.no_wait().run(job)?;
        lock.run(job)?.into_output()?;
        lock.once(slot, job)?;
        lock.max_wait(TIME);
        election.no_wait();
        lock.no_wait().acquire()?;
        lock.force_release(seen)?;
        client.all(["a"])?.run(|_| ())?;
        client.semaphore("a", 1)?.no_wait().run(job)?;
        election.no_wait().campaign("a")?;
        guard.try_upgrade()?;
        latch.try_close(1)?;
        latch.wait_timeout(TIME)?;
        barrier.wait_timeout(TIME)?;
        client.health();
        guard.reenter().release()?;
        lock.run(|_| ())?;
        lock.watch().next_within(TIME);
    }
    Ok(())
}

fn in_memory_store(store: &leasehold::memory::Store) {
    each_warns! { unused_must_use:
        store.expire("a");
        store.steal("a", TIME);
        store.delete("a");
    }
}

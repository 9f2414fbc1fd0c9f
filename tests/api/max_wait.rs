//! What `max_wait` means for the calls that are more than one acquisition.

use std::io;

use leasehold::memory::Store;
use leasehold::{Error, ErrorKind, Schedule, Slot};
use leasehold_tests::{Limited, ms};
use tokio::time::Instant;

#[tokio::test(start_paused = true)]
async fn each_call_of_a_stored_handle_gets_the_whole_limit() -> Result<(), Error> {
    let client = Store::new().client();
    let lock = client.lock("a")?.max_wait(ms(2_000)).min_hold(ms(60_000))?;
    let holder = client.lock("a")?.acquire().await?;
    let started = Instant::now();
    for error in [
        lock.acquire().await.unwrap_err(),
        lock.wait_until_free().await.unwrap_err(),
        client.election("a")?.max_wait(ms(2_000)).run("me", async |_| io::Result::Ok(())).await.unwrap_err(),
    ] {
        assert_eq!((error.kind(), error.lock(), error.is_temporary()), (ErrorKind::Busy, Some("a"), false));
        assert_eq!(io::Error::from(error).kind(), io::ErrorKind::ResourceBusy);
    }
    assert_eq!(started.elapsed().as_secs(), 6);
    drop(holder);
    lock.wait_until_free().await?;
    assert!(lock.inspect().await?.is_free(), "waiting reserved the lock");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_retry_delay_of_a_slot_counts_against_the_limit() -> Result<(), Error> {
    let lock = Store::new().client().lock("a")?;
    let slot = Slot::named("today", leasehold_tests::WEEK)?.retry_after(ms(5_000))?;
    let once = async |limit| lock.max_wait(ms(limit)).once(&slot, async |_| Err::<(), _>(())).await;
    drop(once(0).await?);
    let _holder = lock.acquire().await?;
    let started = Instant::now();
    assert_eq!(once(4_000).await.unwrap_err().kind(), ErrorKind::TooSoon);
    assert!(once(7_000).await.is_busy());
    assert_eq!(started.elapsed().as_secs(), 7);
    Ok(())
}

#[tokio::test]
async fn a_scheduler_rejects_a_limit() -> Result<(), Error> {
    let slot = Slot::cron(Schedule::new("@daily", "UTC")?);
    let error = Store::new().client().lock("a")?.no_wait().scheduler(slot).unwrap_err();
    assert!(error.kind() == ErrorKind::Invalid && error.to_string().contains("max_lateness"), "{error}");
    Ok(())
}

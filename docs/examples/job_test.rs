// Tests a scheduled job without a server. This needs the features `memory` and `schedule` of leasehold, and `macros`,
// `rt` and `test-util` of tokio.

use std::error::Error;
use std::io;
use std::time::Duration;

use leasehold::{CancellationToken, Schedule, Slot, memory::Store};
use tokio::time::sleep;

/// The code under test. It returns the number of reports that it has sent.
async fn send_reports() -> io::Result<u32> {
    sleep(Duration::from_secs(60)).await;
    Ok(3)
}

#[tokio::test(start_paused = true)]
async fn the_job_sends_three_reports() -> Result<(), Box<dyn Error>> {
    let lock = Store::new().client().lock("lock:reports")?;
    let scheduler = lock.scheduler(Slot::cron(Schedule::new("30 * * * *", "UTC")?))?;
    let job = async |_, _| {
        assert_eq!(send_reports().await?, 3);
        Ok::<_, io::Error>(())
    };

    // The store's clock starts at 2026-01-01T00:00:00Z, so this hour has one slot. By default, a slot gets one attempt.
    let stop = CancellationToken::new();
    let running = tokio::spawn(scheduler.until(stop.clone()).run(job));
    sleep(Duration::from_secs(3600)).await;
    stop.cancel();
    running.await??;

    // The scheduler catches the job's errors and panics, so only this assertion can fail the test.
    let slot = lock.last_success().await?.and_then(|success| success.slot_name());
    assert_eq!(slot.as_deref(), Some("2026-01-01T00:30:00Z"), "the job has failed");
    Ok(())
}

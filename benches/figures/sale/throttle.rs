//! Limits a server's CPU time and stalls it, by suspending its process. Unlike a cgroup, that needs no privileges.

use std::ops::Range;
use std::time::Duration;

use leasehold_testkit::Server;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::measure::{Failure, main_thread_cpu_time};
use crate::peers::Timer;

/// A limited server is suspended at most once in this time. It can also save up this much CPU time.
const CYCLE: Duration = Duration::from_millis(10);

/// Limits the server to `percent` of a core, and suspends it throughout `stall`.
///
/// With a limit, this runs until it fails or is dropped, which may leave the server suspended.
pub(super) async fn throttle(
    server: &Server,
    percent: Option<u8>,
    stall: Option<Range<Instant>>,
) -> Result<(), Failure> {
    let process = process_id(server).await?;
    let run = async || match percent {
        Some(percent) => limit(server, process, f64::from(percent) / 100.0).await,
        None => Ok(()),
    };
    if let Some(stall) = stall {
        timeout_at(stall.start, run()).await.unwrap_or(Ok(()))?;
        sleep_until(stall.start).await;
        server.pause().await;
        sleep_until(stall.end).await;
        server.resume().await;
    }
    run().await
}

/// Lets the server run in each cycle for as long as it has credit.
///
/// The server is charged for the CPU time that it has used, and not for the time for which it could run. Its share
/// therefore stays the same if it has to wait for a core, or if it is suspended late.
async fn limit(server: &Server, process: u32, share: f64) -> Result<(), Failure> {
    let mut timer = Timer::new()?;
    let mut used = main_thread_cpu_time(process)?;
    // In seconds. It is negative if the server has used more than its share.
    let mut credit = 0.0_f64;
    loop {
        let started = Instant::now();
        let turn = Duration::from_secs_f64(credit.max(0.0));
        if !turn.is_zero() {
            server.resume().await;
            timer.sleep(turn).await?;
        }
        if turn < CYCLE {
            server.pause().await;
            timer.sleep(CYCLE.saturating_sub(started.elapsed())).await?;
        }
        let used_before = std::mem::replace(&mut used, main_thread_cpu_time(process)?);
        credit += share * started.elapsed().as_secs_f64() - (used - used_before);
        credit = credit.min(CYCLE.as_secs_f64());
    }
}

async fn process_id(server: &Server) -> Result<u32, Failure> {
    let info = server.admin().await.call(&["INFO", "server"]).await.text();
    let id = info.lines().find_map(|line| line.strip_prefix("process_id:"));
    Ok(id.ok_or("the server does not report its process")?.trim().parse()?)
}

//! Waits for a server whose clock is behind that of the timer that has started `run --cron`.
//!
//! The server's clock picks the slot, so such a start would otherwise count for the previous occurrence.

use std::time::{Duration, SystemTime};

use leasehold::{Lock, Schedule};
use tokio::time::{sleep, timeout};
use tracing::warn;

use crate::args::Run;
use crate::log::SCHEDULE;
use crate::rfc3339;
use crate::text::format_duration;

/// How far the server's clock may be from the occurrence. A job that is due this often never waits.
const MAX_LAG: Duration = Duration::from_secs(300);

/// `Slot::cron` selects an occurrence that is this near, unless the slot is forced.
const EARLY_START: Duration = Duration::from_secs(30);

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// If this host's clock has passed an occurrence that the server's reaches soon, warns and waits at most `limit` for it.
pub(super) async fn wait(
    lock: &Lock,
    run: &Run,
    schedule: &Schedule,
    limit: Duration,
) -> Result<(), leasehold::Error> {
    // This is read first, so that a slow reply does not look like a slow clock.
    #[expect(
        clippy::disallowed_methods,
        reason = "the timer has used this clock, and the server's still picks the slot"
    )]
    let host_time = SystemTime::now();
    let server_time = lock.server_time().await?;
    let Some((latest, next)) = schedule.latest_at(server_time).zip(schedule.next_after(server_time)) else {
        return Ok(());
    };
    let left = between(server_time, next);
    let is_selected = left <= EARLY_START && !run.slot.force;
    if host_time < next || is_selected || left > MAX_LAG || between(latest, next) <= MAX_LAG {
        return Ok(());
    }
    let waits = !run.slot.force && !limit.is_zero();
    let (action, occurrence) =
        if waits { ("waits for", next) } else { ("starts for the earlier occurrence", latest) };
    warn!(
        target: SCHEDULE,
        lock = run.name,
        "the server's clock is {} behind this host's, so {} {action} {}; synchronize the clocks",
        format_duration(between(server_time, host_time)),
        run.name,
        rfc3339::format(occurrence, 0),
    );
    if waits {
        // After an outage, the check of the slot reports the error.
        let reached = async {
            while !lock.server_time().await.is_ok_and(|time| time >= next) {
                sleep(POLL_INTERVAL).await;
            }
        };
        let _ = timeout(limit.min(left), reached).await;
    }
    Ok(())
}

fn between(earlier: SystemTime, later: SystemTime) -> Duration {
    later.duration_since(earlier).unwrap_or_default()
}

//! The one clock that decides: monotonic, and counting the time that the machine was suspended.

use std::ops::Add;
use std::time::Duration;

/// A reading of the client's clock: microseconds since it started. Never compared with a server's.
///
/// `std::time::Instant` stops while a laptop or a guest sleeps (`CLOCK_MONOTONIC`), and a lease that
/// ended in the meantime would look alive. A wall clock can be set. So: `CLOCK_BOOTTIME`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) struct Moment(u64);

impl Moment {
    /// Later than every reading.
    pub(crate) const NEVER: Self = Self(u64::MAX);

    pub(crate) const fn from_micros(micros: u64) -> Self {
        Self(micros)
    }

    pub(crate) const fn as_micros(self) -> u64 {
        self.0
    }

    /// The time from `earlier` to here; zero if it is not earlier.
    pub(crate) fn since(self, earlier: Self) -> Duration {
        Duration::from_micros(self.0.saturating_sub(earlier.0))
    }
}

impl Add<Duration> for Moment {
    type Output = Self;

    fn add(self, span: Duration) -> Self {
        Self(self.0.saturating_add(micros(span)))
    }
}

pub(crate) fn micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap_or(u64::MAX)
}

/// Reads the clock.
#[cfg(target_os = "linux")]
pub(crate) fn now() -> Moment {
    let at = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
    let seconds = u64::try_from(at.tv_sec).unwrap_or(0);
    let nanos = u64::try_from(at.tv_nsec).unwrap_or(0);
    Moment(seconds * 1_000_000 + nanos / 1_000)
}

/// Reads the clock. Off Linux it is `Instant`, which counts suspend on Windows and not on macOS.
#[cfg(not(target_os = "linux"))]
pub(crate) fn now() -> Moment {
    static START: std::sync::LazyLock<std::time::Instant> = std::sync::LazyLock::new(std::time::Instant::now);
    Moment(micros(START.elapsed()))
}

/// The longest time without a look at the clock: so late is a sleeper after the machine was suspended. A renewal that
/// waited for the rest of its time instead could find its lease over.
const LOOK: Duration = Duration::from_secs(1);

/// Sleeps until `at`. The runtime's timers stand still while the machine is suspended, and this clock does not.
pub(crate) async fn sleep_until(at: Moment) {
    if at == Moment::NEVER {
        return std::future::pending().await;
    }
    sleep_by(at, now).await;
}

async fn sleep_by(at: Moment, now: impl Fn() -> Moment) {
    while at.since(now()) > LOOK {
        tokio::time::sleep(LOOK).await;
    }
    tokio::time::sleep(at.since(now())).await;
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::*;

    #[tokio::test]
    async fn a_sleeper_notices_that_the_machine_was_suspended() {
        let hour = Duration::from_secs(3_600);
        let looks = AtomicU32::new(0);
        let clock = || Moment::default() + hour * looks.fetch_add(1, Ordering::Relaxed);
        let slept = tokio::time::timeout(hour / 60, sleep_by(Moment::default() + hour, clock));
        assert!(slept.await.is_ok());
    }

    /// The client's wall clock may be set as anybody likes.
    #[test]
    fn case_x33_no_wall_clock_is_read() {
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
        let (mut folders, mut files) = (vec![source], 0);
        while let Some(folder) = folders.pop() {
            for entry in folder.read_dir().unwrap() {
                let path = entry.unwrap().path();
                if path.is_dir() {
                    folders.push(path);
                    continue;
                }
                let text = std::fs::read_to_string(&path).unwrap();
                // Spelt in two parts, or this file would be found.
                assert!(!text.contains(concat!("SystemTime", "::now")), "{}", path.display());
                files += 1;
            }
        }
        assert!(files > 50, "{files} files");
    }
}

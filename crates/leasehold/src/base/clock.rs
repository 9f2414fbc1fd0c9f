//! The clock for all lease decisions. It is monotonic and keeps running while the machine is suspended.

use std::ops::Add;
#[cfg(feature = "memory")]
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// A reading of the client's clock, in microseconds. It is never compared with a server's clock.
///
/// On Linux and macOS, `std::time::Instant` stops while the machine is suspended, so a lease that expired meanwhile
/// would still look valid. A wall clock can be set. [`now`] reads a clock that has neither problem.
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

    /// Returns the time since `earlier`, or zero if `earlier` is later.
    pub(crate) fn since(self, earlier: Self) -> Duration {
        Duration::from_micros(self.0.saturating_sub(earlier.0))
    }
}

impl Add<Duration> for Moment {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(micros(duration)))
    }
}

/// The server's clock, in microseconds since the Unix epoch. Never compared with a [`Moment`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) struct ServerTime(pub(crate) u64);

impl ServerTime {
    /// Returns the time since `earlier`, or zero if `earlier` is later.
    pub(crate) fn since(self, earlier: Self) -> Duration {
        Duration::from_micros(self.0.saturating_sub(earlier.0))
    }
}

impl Add<Duration> for ServerTime {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(micros(duration)))
    }
}

impl From<SystemTime> for ServerTime {
    fn from(time: SystemTime) -> Self {
        Self(time.duration_since(UNIX_EPOCH).map_or(0, micros))
    }
}

impl From<ServerTime> for SystemTime {
    fn from(time: ServerTime) -> Self {
        UNIX_EPOCH.checked_add(Duration::from_micros(time.0)).unwrap_or(UNIX_EPOCH)
    }
}

pub(crate) fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

/// The clock of one client. Lease decisions read no other.
#[derive(Debug, Clone, Default)]
pub(crate) enum Clock {
    /// The machine's clock, which [`now`] reads.
    #[default]
    System,
    /// A clock that advances with tokio's, which a test can pause.
    #[cfg(feature = "memory")]
    Virtual(Arc<dyn VirtualClock>),
}

#[cfg(feature = "memory")]
pub(crate) trait VirtualClock: std::fmt::Debug + Send + Sync {
    /// Reads the clock, with the same result on every thread.
    fn now(&self) -> Moment;

    /// Returns the time by tokio's clock until this one reaches `at`.
    fn time_until(&self, at: Moment) -> Duration {
        at.since(self.now())
    }

    /// Reads the host's wall clock, if it can differ from the server's.
    fn wall_time(&self) -> Option<SystemTime> {
        None
    }
}

impl Clock {
    /// Returns a clock that follows that of `runtime`.
    #[cfg(feature = "memory")]
    pub(crate) fn of_runtime(runtime: &tokio::runtime::Handle) -> Self {
        Self::Virtual(Arc::new(RuntimeClock {
            runtime: runtime.clone(),
            origin: (instant_of(runtime), now()),
        }))
    }

    pub(crate) fn now(&self) -> Moment {
        match self {
            Self::System => now(),
            #[cfg(feature = "memory")]
            Self::Virtual(clock) => clock.now(),
        }
    }

    /// Reads the host's wall clock, which only helps to choose the period of a job. Returns `None` for a client of the
    /// in-memory store, which has no other clock than the store.
    #[cfg_attr(
        not(feature = "memory"),
        expect(clippy::unnecessary_wraps, reason = "a virtual clock may have none")
    )]
    pub(crate) fn wall_time(&self) -> Option<SystemTime> {
        match self {
            #[expect(
                clippy::disallowed_methods,
                reason = "the server's clock limits what this one can choose"
            )]
            Self::System => Some(SystemTime::now()),
            #[cfg(feature = "memory")]
            Self::Virtual(clock) => clock.wall_time(),
        }
    }

    pub(crate) async fn sleep_until(&self, at: Moment) {
        match self {
            #[cfg(feature = "memory")]
            Self::Virtual(clock) if at != Moment::NEVER => tokio::time::sleep(clock.time_until(at)).await,
            _ => sleep_until(at).await,
        }
    }
}

#[cfg(feature = "memory")]
#[derive(Debug)]
struct RuntimeClock {
    runtime: tokio::runtime::Handle,
    origin: (tokio::time::Instant, Moment),
}

#[cfg(feature = "memory")]
impl VirtualClock for RuntimeClock {
    fn now(&self) -> Moment {
        self.origin.1 + instant_of(&self.runtime).duration_since(self.origin.0)
    }
}

/// Reads the clock of `runtime`. tokio only offers that of the current runtime.
#[cfg(feature = "memory")]
fn instant_of(runtime: &tokio::runtime::Handle) -> tokio::time::Instant {
    let enter_and_read = || {
        let _context = runtime.enter();
        tokio::time::Instant::now()
    };
    match tokio::runtime::Handle::try_current() {
        Ok(current) if current.id() == runtime.id() => tokio::time::Instant::now(),
        // Called from the destructor of a thread-local value, where `enter` would panic.
        Err(error) if error.is_thread_local_destroyed() => {
            let read = std::thread::scope(|threads| threads.spawn(enter_and_read).join());
            read.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        }
        _ => enter_and_read(),
    }
}

/// Reads the machine's clock.
#[cfg(any(target_os = "linux", target_os = "android", target_vendor = "apple"))]
pub(crate) fn now() -> Moment {
    // Unlike Linux's, Apple's `CLOCK_MONOTONIC` counts sleep; see its clock_gettime(3).
    #[cfg(target_vendor = "apple")]
    let at = rustix::time::clock_gettime(rustix::time::ClockId::Monotonic);
    #[cfg(not(target_vendor = "apple"))]
    let at = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
    let seconds = u64::try_from(at.tv_sec).unwrap_or(0);
    let nanos = u64::try_from(at.tv_nsec).unwrap_or(0);
    Moment(seconds * 1_000_000 + nanos / 1_000)
}

/// Reads the machine's clock. On Windows, `Instant` is `QueryPerformanceCounter`, which counts standby and
/// hibernation. Other systems may not count them.
#[cfg(not(any(target_os = "linux", target_os = "android", target_vendor = "apple")))]
pub(crate) fn now() -> Moment {
    static START: std::sync::LazyLock<std::time::Instant> = std::sync::LazyLock::new(std::time::Instant::now);
    Moment(micros(START.elapsed()))
}

/// The longest sleep between two readings of the clock, and so the longest delay after a suspend.
const MAX_SLEEP: Duration = Duration::from_secs(1);

/// Sleeps until `at`. tokio's timers stop during a suspend, so this sleeps in steps and rereads the clock.
pub(crate) async fn sleep_until(at: Moment) {
    if at == Moment::NEVER {
        return std::future::pending().await;
    }
    sleep_by(at, now).await;
}

async fn sleep_by(at: Moment, now: impl Fn() -> Moment) {
    while at.since(now()) > MAX_SLEEP {
        tokio::time::sleep(MAX_SLEEP).await;
    }
    tokio::time::sleep(at.since(now())).await;
}

#[cfg(test)]
mod tests;

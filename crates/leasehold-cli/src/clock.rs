//! The clock for all deadlines, which is monotonic and keeps counting during suspend. The library uses the same clock.

use std::ops::{Add, Sub};
use std::time::Duration;

use nix::time::clock_gettime;
use serde::{Deserialize, Serialize};

use crate::platform;

/// Microseconds since boot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct BootTime(pub(crate) u64);

impl BootTime {
    /// A deadline that is never reached.
    pub(crate) const NEVER: Self = Self(u64::MAX);

    pub(crate) fn since(self, earlier: Self) -> Duration {
        Duration::from_micros(self.0.saturating_sub(earlier.0))
    }
}

impl Add<Duration> for BootTime {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(micros(duration)))
    }
}

impl Sub<Duration> for BootTime {
    type Output = Self;

    fn sub(self, duration: Duration) -> Self {
        if self == Self::NEVER { self } else { Self(self.0.saturating_sub(micros(duration))) }
    }
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

/// Returns the current time.
pub(crate) fn now() -> BootTime {
    // Every supported system has this clock.
    let elapsed = clock_gettime(platform::CLOCK).map_or(Duration::MAX, Duration::from);
    BootTime(micros(elapsed))
}

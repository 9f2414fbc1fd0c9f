//! Delays between retries.

use std::time::Duration;

use parking_lot::Mutex;

use super::clock::micros;

/// Exponential backoff: the delay doubles from `first` up to `cap`, with up to `jitter` added.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Backoff {
    pub(crate) first: Duration,
    pub(crate) cap: Duration,
    pub(crate) jitter: Duration,
}

impl Backoff {
    pub(crate) const DEFAULT: Self = Self {
        first: Duration::from_millis(20),
        cap: Duration::from_secs(1),
        jitter: Duration::from_millis(20),
    };

    /// Returns the delay before retry number `retry`, counted from 0. The cap includes the jitter.
    pub(crate) fn delay(&self, retry: u32, rng: &Rng) -> Duration {
        let doubled = self.first.saturating_mul(1_u32 << retry.min(16));
        doubled.saturating_add(rng.below(self.jitter)).min(self.cap)
    }

    /// Like [`delay`](Self::delay), but randomly shortened by up to half, and at least 1 ms. Clients that lost their
    /// server together would otherwise connect together, above all at the cap, which leaves no room for the jitter.
    pub(crate) fn connect_delay(&self, retry: u32, rng: &Rng) -> Duration {
        let delay = self.delay(retry, rng);
        let spread = if self.jitter.is_zero() { Duration::ZERO } else { rng.below(delay / 2) };
        delay.saturating_sub(spread).max(Duration::from_millis(1))
    }
}

/// A seeded source of jitter. Not for secrets.
#[derive(Debug)]
pub(crate) struct Rng(Mutex<fastrand::Rng>);

impl Rng {
    pub(crate) fn new(seed: u64) -> Self {
        Self(Mutex::new(fastrand::Rng::with_seed(seed)))
    }

    /// Returns a new source that is seeded from this one.
    pub(crate) fn fork(&self) -> Self {
        Self(Mutex::new(self.0.lock().fork()))
    }

    pub(crate) fn shuffle<T>(&self, items: &mut [T]) {
        self.0.lock().shuffle(items);
    }

    /// Returns a uniformly distributed duration below `limit`, or zero if `limit` is zero.
    pub(crate) fn below(&self, limit: Duration) -> Duration {
        Duration::from_micros(self.0.lock().u64(..micros(limit).max(1)))
    }
}

#[cfg(test)]
mod tests;

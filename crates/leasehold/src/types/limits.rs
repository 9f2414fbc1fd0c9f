//! Options and their limits. What is out of bounds is refused when it is given, before any command.

/// The options that every kind has in common with [`Lock`](crate::Lock), for a handle whose field `lock` is one.
macro_rules! as_lock {
    () => {
        /// The key, prefix included.
        #[must_use]
        pub fn name(&self) -> &str {
            self.lock.name()
        }

        /// Holds that are renewed while their guard lives. As [`Lock::renewed`](crate::Lock::renewed).
        ///
        /// # Errors
        ///
        /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) below 200 ms or above 24 h.
        pub fn renewed(mut self, lease: Duration) -> Result<Self, Error> {
            self.lock = self.lock.renewed(lease)?;
            Ok(self)
        }

        /// Holds that end at their time. As [`Lock::fixed`](crate::Lock::fixed).
        ///
        /// # Errors
        ///
        /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) below 200 ms or above 24 h.
        pub fn fixed(mut self, lease: Duration) -> Result<Self, Error> {
            self.lock = self.lock.fixed(lease)?;
            Ok(self)
        }

        /// The longest time that a hold may last. As [`Lock::max_hold`](crate::Lock::max_hold).
        ///
        /// # Errors
        ///
        /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) below 200 ms.
        pub fn max_hold(mut self, limit: Duration) -> Result<Self, Error> {
            self.lock = self.lock.max_hold(limit)?;
            Ok(self)
        }

        /// How many may wait. As [`Lock::max_waiters`](crate::Lock::max_waiters).
        ///
        /// # Errors
        ///
        /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) for zero.
        pub fn max_waiters(mut self, limit: u32) -> Result<Self, Error> {
            self.lock = self.lock.max_waiters(limit)?;
            Ok(self)
        }

        /// What it is held for, for others to see. As [`Lock::label`](crate::Lock::label).
        ///
        /// # Errors
        ///
        /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) above 32 bytes or with control characters.
        pub fn label(mut self, label: &str) -> Result<Self, Error> {
            self.lock = self.lock.label(label)?;
            Ok(self)
        }

        /// Tells who is in the way, when an acquisition has to wait. As [`Lock::on_wait`](crate::Lock::on_wait).
        #[must_use]
        pub fn on_wait(mut self, tell: impl Fn(&crate::Busy) + Send + Sync + 'static) -> Self {
            self.lock = self.lock.on_wait(tell);
            self
        }

        /// Enters a hold of it again: one more guard, the same share and token, no command. As
        /// [`Lock::acquire_as`](crate::Lock::acquire_as).
        ///
        /// # Errors
        ///
        /// As [`Lock::acquire_as`](crate::Lock::acquire_as).
        pub fn acquire_as(&self, owner: &crate::Owner) -> Result<crate::Guard, crate::Error> {
            self.lock.acquire_as(owner)
        }

        /// The label `class` of its metrics. As [`Lock::metrics_class`](crate::Lock::metrics_class).
        #[cfg(feature = "metrics")]
        #[cfg_attr(docsrs, doc(cfg(feature = "metrics")))]
        #[must_use]
        pub fn metrics_class(mut self, class: &str) -> Self {
            self.lock = self.lock.metrics_class(class);
            self
        }
    };
}
pub(crate) use as_lock;

use std::time::Duration;

use crate::lease::{MAX_LEASE, MIN_LEASE};

/// The default lease of a renewed hold: renewed every 10 s, so that two renewals can be lost.
pub(crate) const LEASE: Duration = Duration::from_secs(30);

/// How long a fence counter is kept after the server's clock has passed its last token. At about 170 bytes
/// a counter, 1,000 new names a second take about 13 MB.
pub(crate) const KEEP_COUNTERS: Duration = Duration::from_secs(60);

/// Why a lease is refused, if it is.
pub(crate) fn check_lease(lease: Duration) -> Result<(), String> {
    if lease < MIN_LEASE {
        Err(format!("a lease of {lease:?} is too short; the shortest is {MIN_LEASE:?}"))
    } else if lease > MAX_LEASE {
        Err(format!("a lease of {lease:?} is too long; the longest is {MAX_LEASE:?}"))
    } else {
        Ok(())
    }
}

/// Why a longest hold is refused, if it is.
pub(crate) fn check_max_hold(limit: Duration) -> Result<(), String> {
    if limit < MIN_LEASE {
        Err(format!("a longest hold of {limit:?} is too short; the shortest is {MIN_LEASE:?}"))
    } else {
        Ok(())
    }
}

/// Why a shortest hold is refused, if it is.
pub(crate) fn check_min_hold(shortest: Duration) -> Result<(), String> {
    if shortest > MAX_LEASE {
        Err(format!("a shortest hold of {shortest:?} is too long; the longest is {MAX_LEASE:?}"))
    } else {
        Ok(())
    }
}

/// Why a limit of waiters is refused, if it is.
pub(crate) fn check_max_waiters(limit: u32) -> Result<(), String> {
    if limit == 0 { Err("a queue for nobody; use `try_acquire`".to_owned()) } else { Ok(()) }
}

/// Why a time-out is refused, if it is.
pub(crate) fn check_timeout(what: &str, timeout: Duration) -> Result<(), String> {
    const MIN: Duration = Duration::from_millis(10);
    const MAX: Duration = Duration::from_secs(60);
    if (MIN..=MAX).contains(&timeout) {
        Ok(())
    } else {
        Err(format!("a {what} of {timeout:?} is out of bounds; it must be within {MIN:?} and {MAX:?}"))
    }
}

/// Why retry times are refused, if they are.
pub(crate) fn check_retry(delay: Duration, cap: Duration, jitter: Duration) -> Result<(), String> {
    const MAX: Duration = Duration::from_secs(60);
    if delay > cap {
        Err(format!("the retry delay {delay:?} is above its cap {cap:?}"))
    } else if cap > MAX || jitter > MAX {
        Err(format!(
            "a retry cap of {cap:?} with a jitter of {jitter:?} is out of bounds; at most {MAX:?} each"
        ))
    } else {
        Ok(())
    }
}

/// Why a safety margin is refused, if it is.
pub(crate) fn check_margin(margin: Duration) -> Result<(), String> {
    const MAX: Duration = Duration::from_secs(10);
    if margin > MAX {
        Err(format!("a safety margin of {margin:?} is too large; at most {MAX:?}"))
    } else {
        Ok(())
    }
}

/// Why a counter's life is refused, if it is.
pub(crate) fn check_keep(keep: Duration) -> Result<(), String> {
    const MIN: Duration = Duration::from_secs(60);
    const MAX: Duration = Duration::from_secs(10 * 366 * 24 * 3600);
    if (MIN..=MAX).contains(&keep) {
        Ok(())
    } else {
        Err(format!("fence counters cannot be kept for {keep:?}; it must be within {MIN:?} and {MAX:?}"))
    }
}

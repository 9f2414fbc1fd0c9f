//! What a name whose holds stand beside each other looks like from outside.

use crate::backend::api::{Share, SharedSnapshot};
use crate::engine::again;
use crate::primitives::inspect::{self, Evicted, SeenHold};
use crate::primitives::lock::Lock;
use crate::types::busy::Holder;
use crate::types::error::{Error, Phase};

/// Who has how much of a read-write lock or a semaphore, at one moment.
#[derive(Debug, Clone)]
pub struct SeenShares {
    used: u64,
    size: Option<u64>,
    waiters: u64,
    holds: Vec<SeenHold>,
}

impl SeenShares {
    /// Whether nobody has any of it.
    #[must_use]
    pub fn is_free(&self) -> bool {
        self.used == 0
    }

    /// Whether a writer has it.
    #[must_use]
    pub fn is_written(&self) -> bool {
        self.used >= Share::ALL
    }

    /// How many readers or permits there are in use.
    #[must_use]
    pub fn used(&self) -> u64 {
        self.used
    }

    /// The size that was [set for everyone](crate::Semaphore::resize).
    #[must_use]
    pub fn size(&self) -> Option<u64> {
        self.size
    }

    /// How many wait.
    #[must_use]
    pub fn waiters(&self) -> u64 {
        self.waiters
    }

    /// Everyone's hold, a thousand at the most.
    #[must_use]
    pub fn holds(&self) -> &[SeenHold] {
        &self.holds
    }
}

pub(crate) async fn look(lock: &Lock) -> Result<SeenShares, Error> {
    let (context, keys) = (&lock.driver.context, &lock.spec.keys);
    let backend = context.backend.require_extended()?;
    let within = context.settings.command_timeout;
    let SharedSnapshot { at, used, set, waiters, holds } =
        again(context, keys, Phase::Inspect, || backend.inspect_shared(keys, within)).await?;
    let holds = holds.into_iter().filter_map(|hold| match Holder::new(hold.holder, at) {
        Holder::Client(holder) => Some(SeenHold::new(holder, hold.remaining, waiters, hold.share)),
        _ => None,
    });
    Ok(SeenShares { used, size: set, waiters, holds: holds.collect() })
}

pub(crate) async fn evict(lock: &Lock, seen: &SeenHold) -> Result<Evicted, Error> {
    inspect::evict_hold(&lock.driver.context, &lock.spec.keys, seen).await
}

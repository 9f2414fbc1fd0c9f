//! `rslock`, whose `acquire` retries forever with its own delays. The lock is not renewed: only `using`
//! renews, and it must run the work itself and does not report a loss.

use std::sync::Arc;
use std::time::Duration;

use rslock::{LockError, LockGuard, LockManager};

use crate::{Failure, Peer};

/// The default. Each delay is random, up to this long.
const RETRY_DELAY: Duration = Duration::from_millis(200);

pub(crate) struct Client(Arc<LockManager>, Duration);

impl Peer for Client {
    type Lock = (Arc<LockManager>, String, Duration);
    type Guard = LockGuard;

    async fn connect(url: &str, lease: Duration) -> Result<Self, Failure> {
        let manager = match url.strip_prefix("redis-cluster://") {
            Some(seed) => LockManager::new_cluster(vec![format!("redis://{seed}")])?,
            None => LockManager::new(vec![url]),
        };
        Ok(Self(Arc::new(manager), lease))
    }

    fn lock(&self, name: &str) -> Result<Self::Lock, Failure> {
        Ok((Arc::clone(&self.0), name.to_owned(), self.1))
    }

    async fn acquire((manager, name, lease): &Self::Lock) -> Result<LockGuard, Failure> {
        Ok(manager.acquire(name.as_str(), *lease).await?)
    }

    /// `rslock` limits the number of attempts, so this allows as many as fit into `limit` on average.
    async fn acquire_limited(
        (manager, name, lease): &Self::Lock,
        limit: Duration,
    ) -> Result<Option<LockGuard>, Failure> {
        let mut manager = LockManager::clone(manager);
        manager.set_retry(1 + u32::try_from(2 * limit.as_millis() / RETRY_DELAY.as_millis())?, RETRY_DELAY);
        match manager.lock(name.as_str(), *lease).await {
            Ok(lock) => Ok(Some(LockGuard { lock })),
            Err(LockError::Unavailable) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    async fn release(guard: LockGuard) -> Result<(), Failure> {
        guard.release().await;
        Ok(())
    }
}

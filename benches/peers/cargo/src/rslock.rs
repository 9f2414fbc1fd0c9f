//! `rslock`, whose `acquire` retries forever with its own delays. The lock is not renewed: only `using`
//! renews, and it must run the work itself and does not report a loss.

use std::sync::Arc;
use std::time::Duration;

use rslock::{LockGuard, LockManager};

use crate::{Failure, Peer};

pub(crate) struct Client(Arc<LockManager>, Duration);

impl Peer for Client {
    type Lock = (Arc<LockManager>, String, Duration);
    type Guard = LockGuard;

    async fn connect(url: &str, lease: Duration) -> Result<Self, Failure> {
        Ok(Self(Arc::new(LockManager::new(vec![url])), lease))
    }

    fn lock(&self, name: &str) -> Result<Self::Lock, Failure> {
        Ok((Arc::clone(&self.0), name.to_owned(), self.1))
    }

    async fn acquire((manager, name, lease): &Self::Lock) -> Result<LockGuard, Failure> {
        Ok(manager.acquire(name.as_str(), *lease).await?)
    }

    async fn release(guard: LockGuard) -> Result<(), Failure> {
        guard.release().await;
        Ok(())
    }
}

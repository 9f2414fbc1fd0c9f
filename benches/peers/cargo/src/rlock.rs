//! `rlock` with its defaults except for the lease. It renews every half lease and retries every 100 ms.

use std::time::Duration;

use rlock::AcquireOptions;
use rlock::async_lock::{RLock, RLockGuard};

use crate::{Failure, Peer};

pub(crate) struct Client(RLock, AcquireOptions);

impl Peer for Client {
    type Lock = (RLock, String, AcquireOptions);
    type Guard = RLockGuard;

    async fn connect(url: &str, lease: Duration) -> Result<Self, Failure> {
        Ok(Self(RLock::new(url).await?, AcquireOptions::builder().ttl(lease).build()?))
    }

    fn lock(&self, name: &str) -> Result<Self::Lock, Failure> {
        Ok((self.0.clone(), name.to_owned(), self.1.clone()))
    }

    async fn acquire((client, name, options): &Self::Lock) -> Result<RLockGuard, Failure> {
        Ok(client.acquire_mutex_with_options(name, options.clone()).await?)
    }

    async fn release(mut guard: RLockGuard) -> Result<(), Failure> {
        Ok(guard.release().await?)
    }

    async fn lost(guard: &RLockGuard) {
        guard.wait_until_inactive().await;
    }
}

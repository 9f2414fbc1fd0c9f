//! leasehold with its defaults except for the lease.

use std::time::Duration;

use leasehold::{Guard, Lock};

use crate::{Failure, Peer};

pub(crate) struct Client(leasehold::Client);

impl Peer for Client {
    type Lock = Lock;
    type Guard = Guard;

    async fn connect(url: &str, lease: Duration) -> Result<Self, Failure> {
        Ok(Self(leasehold::Client::builder(url).lease(lease).connect().await?))
    }

    fn lock(&self, name: &str) -> Result<Lock, Failure> {
        Ok(self.0.lock(name)?)
    }

    async fn acquire(lock: &Lock) -> Result<Guard, Failure> {
        Ok(lock.acquire().await?)
    }

    async fn release(guard: Guard) -> Result<(), Failure> {
        let _ = guard.release().await?;
        Ok(())
    }

    async fn lost(guard: &Guard) {
        guard.lost().await;
    }
}

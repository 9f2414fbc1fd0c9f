//! `async-redis-lock`, set to wait forever instead of for a second, and to renew every third of the lease as
//! it recommends.

use std::time::Duration;

use async_redis_lock::{Lock, Locker, Options};
use tokio::time::sleep;

use crate::{Failure, Peer};

pub(crate) struct Client(Locker, Options);

impl Peer for Client {
    type Lock = (Locker, String, Options);
    type Guard = Lock;

    async fn connect(url: &str, lease: Duration) -> Result<Self, Failure> {
        let options = Options::new().timeout(None).ttl(lease).extend(lease / 3);
        Ok(Self(Locker::from_redis_url(url).await?, options))
    }

    fn lock(&self, name: &str) -> Result<Self::Lock, Failure> {
        Ok((self.0.clone(), name.to_owned(), self.1.clone()))
    }

    async fn acquire((locker, name, options): &Self::Lock) -> Result<Lock, Failure> {
        Ok(locker.acquire_with_options(options, name.as_str()).await?)
    }

    async fn release(lock: Lock) -> Result<(), Failure> {
        Ok(lock.release().await?)
    }

    async fn lost(lock: &Lock) {
        // The library offers only a flag, which is cheap to poll.
        while !lock.is_lost() {
            sleep(Duration::from_millis(1)).await;
        }
    }
}

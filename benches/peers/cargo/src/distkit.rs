//! `distkit` with its defaults except for the lease. It renews every third of the lease and retries every 50
//! ms.

use std::sync::Arc;
use std::time::Duration;

use distkit::DistkitRedisKey;
use distkit::lock::{LockGuardState, LockOptions, Mutex, MutexGuard};
use redis::aio::ConnectionManager;
use tokio::time::sleep;

use crate::{Failure, Peer};

pub(crate) struct Client(ConnectionManager, Duration);

impl Peer for Client {
    // Each `Mutex` is one owner, so two tasks that shared one would hold the lock together.
    type Lock = Arc<Mutex>;
    type Guard = MutexGuard;

    async fn connect(url: &str, lease: Duration) -> Result<Self, Failure> {
        Ok(Self(redis::Client::open(url)?.get_connection_manager().await?, lease))
    }

    fn lock(&self, name: &str) -> Result<Arc<Mutex>, Failure> {
        let key = DistkitRedisKey::try_from(name.to_owned())?;
        Ok(Mutex::new(LockOptions::builder(key, self.0.clone()).ttl(self.1).build()))
    }

    async fn acquire(lock: &Arc<Mutex>) -> Result<MutexGuard, Failure> {
        Ok(lock.lock().await?)
    }

    async fn release(guard: MutexGuard) -> Result<(), Failure> {
        guard.release().await?;
        Ok(())
    }

    async fn lost(guard: &MutexGuard) {
        // The library offers only a flag, which is cheap to poll.
        while guard.get_state() != LockGuardState::Lost {
            sleep(Duration::from_millis(1)).await;
        }
    }
}

//! leasehold with its defaults except for the lease. Its driver is part of this program, which saves a second build.

use std::time::Duration;

use leasehold::{Error, ErrorKind, Guard, Lock, RwLock, Semaphore};

use super::protocol::{self, Failure, Peer};

pub(crate) async fn serve(name: &str, url: &str) -> Result<(), Failure> {
    protocol::serve::<Client>(name, leasehold_version(), url).await
}

/// Returns the version of the workspace, which the published crates share.
fn leasehold_version() -> &'static str {
    let version = include_str!("../../Cargo.toml").lines().find_map(|line| line.strip_prefix("version = "));
    version.unwrap_or_default().trim_matches('"')
}

/// The primitive that the prefix of a lock's name selects.
enum Handle {
    Lock(Lock),
    Semaphore(Semaphore),
    Reader(RwLock),
    Writer(RwLock),
}

impl Handle {
    fn max_wait(&self, limit: Duration) -> Self {
        match self {
            Self::Lock(lock) => Self::Lock(lock.max_wait(limit)),
            Self::Semaphore(semaphore) => Self::Semaphore(semaphore.max_wait(limit)),
            Self::Reader(lock) => Self::Reader(lock.max_wait(limit)),
            Self::Writer(lock) => Self::Writer(lock.max_wait(limit)),
        }
    }

    async fn acquire(&self) -> Result<Guard, Error> {
        match self {
            Self::Lock(lock) => lock.acquire().await,
            Self::Semaphore(semaphore) => semaphore.acquire().await,
            Self::Reader(lock) => lock.read().await,
            Self::Writer(lock) => lock.write().await,
        }
    }
}

struct Client(leasehold::Client);

impl Peer for Client {
    type Lock = Handle;
    type Guard = Guard;

    async fn connect(url: &str, lease: Duration) -> Result<Self, Failure> {
        Ok(Self(leasehold::Client::builder(url).lease(lease).connect().await?))
    }

    fn lock(&self, name: &str) -> Result<Handle, Failure> {
        Ok(match name.split_once(':') {
            Some(("semaphore", name)) => Handle::Semaphore(self.0.semaphore(name, 1)?),
            Some(("reader", name)) => Handle::Reader(self.0.rw_lock(name)?),
            Some(("writer", name)) => Handle::Writer(self.0.rw_lock(name)?),
            _ => Handle::Lock(self.0.lock(name)?),
        })
    }

    async fn acquire(lock: &Handle) -> Result<Guard, Failure> {
        Ok(lock.acquire().await?)
    }

    async fn acquire_limited(lock: &Handle, limit: Duration) -> Result<Option<Guard>, Failure> {
        match lock.max_wait(limit).acquire().await {
            Err(error) if error.kind() == ErrorKind::Busy => Ok(None),
            result => Ok(Some(result?)),
        }
    }

    async fn release(guard: Guard) -> Result<(), Failure> {
        let _ = guard.release().await?;
        Ok(())
    }

    async fn lost(guard: &Guard) {
        guard.lost().await;
    }
}

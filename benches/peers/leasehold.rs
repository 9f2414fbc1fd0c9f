//! leasehold with its defaults except for the lease and the options in a lock's name. Its driver is part of this
//! program, which saves a second build.

use std::time::Duration;

use leasehold::{Error, ErrorKind, Guard, Lock, Outcome, RwLock, Semaphore};

use super::peer::{Failure, Peer};
use super::protocol;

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

    fn no_wait(&self) -> Self {
        match self {
            Self::Lock(lock) => Self::Lock(lock.no_wait()),
            Self::Semaphore(semaphore) => Self::Semaphore(semaphore.no_wait()),
            Self::Reader(lock) => Self::Reader(lock.no_wait()),
            Self::Writer(lock) => Self::Writer(lock.no_wait()),
        }
    }

    fn max_waiters(self, limit: u32) -> Result<Self, Error> {
        match self {
            Self::Lock(lock) => lock.max_waiters(limit).map(Self::Lock),
            Self::Semaphore(semaphore) => semaphore.max_waiters(limit).map(Self::Semaphore),
            Self::Reader(lock) => lock.max_waiters(limit).map(Self::Reader),
            Self::Writer(lock) => lock.max_waiters(limit).map(Self::Writer),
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
        let (name, options) = name.split_once('?').unwrap_or((name, ""));
        let option = |key: &str| {
            let value = options.split('?').find_map(|option| option.strip_prefix(key)?.strip_prefix('='));
            value.map(str::parse::<u32>).transpose()
        };
        let handle = match name.split_once(':') {
            Some(("semaphore", name)) => {
                Handle::Semaphore(self.0.semaphore(name, option("permits")?.unwrap_or(1))?)
            }
            Some(("reader", name)) => Handle::Reader(self.0.rw_lock(name)?),
            Some(("writer", name)) => Handle::Writer(self.0.rw_lock(name)?),
            _ => Handle::Lock(match option("lease")? {
                Some(lease) => self.0.lock(name)?.renewed(Duration::from_millis(lease.into()))?,
                None => self.0.lock(name)?,
            }),
        };
        Ok(match option("max_waiters")? {
            Some(limit) => handle.max_waiters(limit)?,
            None => handle,
        })
    }

    async fn acquire(lock: &Handle) -> Result<Guard, Failure> {
        Ok(lock.acquire().await?)
    }

    async fn acquire_limited(lock: &Handle, limit: Duration) -> Result<Option<Guard>, Failure> {
        unless_busy(lock.max_wait(limit).acquire().await)
    }

    async fn try_acquire(lock: &Handle) -> Result<Option<Guard>, Failure> {
        unless_busy(lock.no_wait().acquire().await)
    }

    fn is_queue_full(failure: &Failure) -> bool {
        failure.downcast_ref::<Error>().is_some_and(|error| error.kind() == ErrorKind::QueueFull)
    }

    async fn release(guard: Guard) -> Result<(), Failure> {
        match guard.release().await? {
            Outcome::Lost(reason) => Err(reason.into()),
            _ => Ok(()),
        }
    }

    async fn lost(guard: &Guard) {
        guard.lost().await;
    }
}

fn unless_busy(result: Result<Guard, Error>) -> Result<Option<Guard>, Failure> {
    match result {
        Err(error) if error.kind() == ErrorKind::Busy => Ok(None),
        result => Ok(Some(result?)),
    }
}

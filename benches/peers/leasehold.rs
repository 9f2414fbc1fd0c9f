//! leasehold with its defaults except for the lease. Its driver is part of this program, which saves a second build.

use std::time::Duration;

use leasehold::{ErrorKind, Guard, Lock};

use super::protocol::{self, Failure, Peer};

pub(crate) async fn serve(name: &str, url: &str) -> Result<(), Failure> {
    protocol::serve::<Client>(name, leasehold_version(), url).await
}

/// Returns the version of the workspace, which the published crates share.
fn leasehold_version() -> &'static str {
    let version = include_str!("../../Cargo.toml").lines().find_map(|line| line.strip_prefix("version = "));
    version.unwrap_or_default().trim_matches('"')
}

struct Client(leasehold::Client);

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

    async fn acquire_limited(lock: &Lock, limit: Duration) -> Result<Option<Guard>, Failure> {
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

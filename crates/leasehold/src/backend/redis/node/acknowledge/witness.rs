//! What a node asks its router about the servers that could replace the primary.

use std::time::Duration;

use async_trait::async_trait;

use crate::backend::api::Result;

/// How long the other servers get to reply, apart from the round trips.
pub(crate) const TIME_LIMIT: Duration = Duration::from_millis(700);

/// The Sentinels, or the other primaries of a cluster.
#[async_trait]
pub(crate) trait Witness: Send + Sync {
    /// Returns how many replicas they list for the primary. That can include dead ones.
    async fn listed_replicas(&self) -> Result<u32>;

    /// Asks them whether the server is still the primary, and is not being replaced. The error says why not.
    async fn confirm(&self, round_trip: Duration) -> Result<(), String>;
}

/// The witness of a node that no router has opened.
pub(crate) struct NoWitness;

#[async_trait]
impl Witness for NoWitness {
    async fn listed_replicas(&self) -> Result<u32> {
        Ok(0)
    }

    async fn confirm(&self, _: Duration) -> Result<(), String> {
        Ok(())
    }
}

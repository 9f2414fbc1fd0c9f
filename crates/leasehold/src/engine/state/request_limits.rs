//! Bounds the requests that the client sends of its own accord, such as one for each hold, watch or schedule.
//!
//! If thousands were sent at once, their replies would be overdue, and the retries would add to the load. Each kind of
//! request has its own limit on each server, so that neither another kind nor a dead shard can delay a renewal. Rechecks
//! and releases have the limits of their tasks instead.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::unconstrained;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RequestKind {
    Renewal,
    Claim,
    ShareCheck,
    WatchRead,
    Untrack,
    LeaderValue,
    #[cfg(feature = "schedule")]
    Schedule,
}

impl RequestKind {
    /// Returns the most requests in flight on one server. A batch counts as one request.
    fn limit(self) -> usize {
        match self {
            // Holds depend on these. The limit allows 5,000 requests a second on a server that is 200 ms away, and at
            // least half as many if they wait for replicas.
            Self::Renewal | Self::Claim => 1_024,
            _ => 256,
        }
    }
}

/// Counts a request as in flight until it is dropped.
pub(crate) struct InFlight {
    _permit: Option<OwnedSemaphorePermit>,
}

/// The limits that are in use, by kind of request and address of the server.
#[derive(Default)]
pub(crate) struct RequestLimits(Mutex<BTreeMap<(RequestKind, String), Arc<Semaphore>>>);

impl RequestLimits {
    /// Waits until another request of this kind may be sent to `server`. Requests go in their order of arrival.
    pub(crate) async fn enter(&self, kind: RequestKind, server: String) -> InFlight {
        let semaphore = self.semaphore(kind, server);
        // One task may have 100,000 of these futures. With tokio's budget, it would poll all of them again after every
        // 128 that make progress. The result is never an error, because the semaphore is never closed.
        InFlight { _permit: unconstrained(semaphore.acquire_owned()).await.ok() }
    }

    fn semaphore(&self, kind: RequestKind, server: String) -> Arc<Semaphore> {
        let key = (kind, server);
        let mut semaphores = self.0.lock();
        if let Some(semaphore) = semaphores.get(&key) {
            return semaphore.clone();
        }
        // Servers come and go, so the limits without requests are forgotten.
        semaphores.retain(|_, semaphore| Arc::strong_count(semaphore) > 1);
        semaphores.entry(key).or_insert_with(|| Arc::new(Semaphore::new(kind.limit()))).clone()
    }
}

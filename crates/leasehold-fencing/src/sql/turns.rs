//! Lets one claim per resource use a connection at a time.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::OwnedMutexGuard;

/// A first-in, first-out queue for each resource that is being claimed. Claims wait here without a connection, so a
/// blocked resource cannot fill the pool.
#[derive(Debug, Default)]
pub(super) struct ClaimQueues(Mutex<HashMap<Arc<str>, Queue>>);

#[derive(Debug, Default)]
struct Queue {
    lock: Arc<tokio::sync::Mutex<()>>,
    /// The number of claims that have or await the permit.
    members: usize,
}

/// Lets one claim use a connection, and admits the next when it is dropped.
pub(super) struct ClaimPermit {
    claim_queues: Arc<ClaimQueues>,
    resource: Arc<str>,
    /// `None` while the claim is still waiting.
    guard: Option<OwnedMutexGuard<()>>,
}

impl ClaimQueues {
    pub(super) async fn take(self: &Arc<Self>, resource: Arc<str>) -> ClaimPermit {
        let lock = self.join(&resource);
        // Created before the wait, so that a cancelled claim leaves the queue.
        let mut permit = ClaimPermit { claim_queues: Arc::clone(self), resource, guard: None };
        permit.guard = Some(lock.lock_owned().await);
        permit
    }

    fn join(&self, resource: &Arc<str>) -> Arc<tokio::sync::Mutex<()>> {
        let mut queues = self.queues();
        let queue = queues.entry(Arc::clone(resource)).or_default();
        queue.members += 1;
        Arc::clone(&queue.lock)
    }

    fn queues(&self) -> MutexGuard<'_, HashMap<Arc<str>, Queue>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for ClaimPermit {
    fn drop(&mut self) {
        let mut queues = self.claim_queues.queues();
        let Some(queue) = queues.get_mut(&self.resource) else { return };
        queue.members -= 1;
        if queue.members == 0 {
            queues.remove(&self.resource);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn keeps_a_queue_only_while_it_is_used() {
        let claim_queues = Arc::new(ClaimQueues::default());
        let try_take = |resource: &str| claim_queues.take(resource.into()).now_or_never();
        let first = try_take("a").unwrap();
        assert!(try_take("a").is_none());
        assert!(try_take("a").is_none(), "a cancelled claim does not remove the queue");
        assert!(try_take("b").is_some());
        drop(first);
        assert!(claim_queues.queues().is_empty());
    }
}

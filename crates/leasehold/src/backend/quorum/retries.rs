//! Limits on background releases that are being retried.
//!
//! Without them, an overloaded client would time out, add retries for every timeout, and never catch up.

use std::collections::HashSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Semaphore;

use crate::base::owner::OwnerId;

/// Retries in flight to one server.
const IN_FLIGHT: usize = 32;

pub(super) struct Retries {
    /// One semaphore per server, so that a server that is down does not delay the others.
    slots: Vec<Semaphore>,
    /// The server index and owner count of each registered retry.
    registered: Mutex<HashSet<(usize, u64)>>,
}

/// Unregisters a retry when dropped.
pub(super) struct Registration {
    retries: Arc<Retries>,
    key: (usize, u64),
}

impl Retries {
    pub(super) fn new(servers: usize) -> Self {
        Self {
            slots: (0..servers).map(|_| Semaphore::new(IN_FLIGHT)).collect(),
            registered: Mutex::default(),
        }
    }

    fn registered(&self) -> MutexGuard<'_, HashSet<(usize, u64)>> {
        self.registered.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns `None` if a release of `owner` is already being retried on this server.
    pub(super) fn register(self: &Arc<Self>, server: usize, owner: OwnerId) -> Option<Registration> {
        let key = (server, owner.count);
        self.registered().insert(key).then(|| Registration { retries: Arc::clone(self), key })
    }

    /// Runs `request` when fewer than [`IN_FLIGHT`] others are in flight to this server.
    pub(super) async fn throttle<F: Future>(&self, server: usize, request: F) -> F::Output {
        let _slot = self.slots[server].acquire().await;
        request.await
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.retries.registered().remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn a_server_that_does_not_reply_delays_only_its_own_retries() {
        let retries = Retries::new(2);
        let mut hung: Vec<_> = (0..IN_FLIGHT).map(|_| retries.throttle(0, pending::<()>()).boxed()).collect();
        for request in &mut hung {
            assert!(request.now_or_never().is_none());
        }
        assert!(retries.throttle(0, ready(())).now_or_never().is_none());
        assert!(retries.throttle(1, ready(())).now_or_never().is_some());
        hung.pop();
        assert!(retries.throttle(0, ready(())).now_or_never().is_some());
    }
}

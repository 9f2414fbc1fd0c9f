//! Notices two schedulers of one client that share a slot, so that only one of their jobs runs.

use std::sync::Arc;
use std::time::SystemTime;

use tracing::Level;

use crate::job_records::rfc3339::timestamp;
use crate::primitives::Lock;

/// The occurrence that a scheduler has last reached. A clone has reached none, because it is another scheduler.
#[derive(Debug, Default)]
pub(super) struct Claim {
    occurrence: Option<SystemTime>,
    /// Set if this scheduler was the client's first there, and so has the entry in `Context::reached_slots`.
    lock: Option<Lock>,
}

impl Claim {
    /// Moves on to `occurrence`, and logs an error if another scheduler of the client is there. Returns `false` if this
    /// scheduler had reached it before.
    pub(super) fn reach(&mut self, lock: &Lock, occurrence: SystemTime) -> bool {
        if self.occurrence == Some(occurrence) {
            return false;
        }
        let is_first = lock.driver.context.reached_slots.lock().insert(key(lock, occurrence));
        *self = Self { occurrence: Some(occurrence), lock: is_first.then(|| lock.clone()) };
        if !is_first {
            let message = format!(
                "two schedulers of this client share the slot {} of {}, so only one of them runs; give each job its \
                 own lock name",
                timestamp(occurrence),
                lock.name().escape_debug(),
            );
            lock.alert(Level::ERROR, &message);
        }
        true
    }
}

impl Clone for Claim {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        if let Some((lock, occurrence)) = self.lock.as_ref().zip(self.occurrence) {
            lock.driver.context.reached_slots.lock().remove(&key(lock, occurrence));
        }
    }
}

fn key(lock: &Lock, occurrence: SystemTime) -> (Arc<str>, SystemTime) {
    (lock.spec.keys.shared_name(), occurrence)
}

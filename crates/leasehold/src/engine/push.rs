//! What the server says by itself, taken in by the task that reads it.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use tracing::{debug, warn};

use super::context::{Context, survived};
use super::table::State;
use crate::backend::api::{Push, PushHandler};
use crate::base::key::Keys;
use crate::base::outcome::LostReason;

impl Context {
    /// Has pushes told here, for as long as somebody has the client: the server's tasks do not keep it.
    pub(crate) fn hear(self: &Arc<Self>, pushes: &PushHandler) {
        let context = Arc::downgrade(self);
        pushes.go_to(move |push| {
            if let Some(context) = context.upgrade() {
                // One bad push must not end those of all others.
                survived("pushes", catch_unwind(AssertUnwindSafe(|| context.pushed(push))));
            }
        });
    }

    fn pushed(&self, push: Push) {
        match push {
            Push::Grants(grants) => self.all_granted(&grants, None),
            Push::Evicted { lock, owner, token } => {
                let record = match self.table().get(owner.count) {
                    Some(State::Held(record)) if owner.client == self.client => Some(record.clone()),
                    _ => None,
                };
                if let Some(record) = record
                    && record.keys.name() == lock
                    // Above ours: it was raised, and the answer to that is still to come.
                    && record.sequence() <= token
                {
                    self.lose(&record, LostReason::Taken);
                }
            }
            Push::CounterBroken { lock, owner } => {
                warn!(lock, %owner, "the lock's fence counter cannot be used");
                self.check_now(|keys| keys.name() == lock);
            }
            Push::Resting { lock, remaining } => {
                if let Ok(keys) = Keys::new("", &lock) {
                    self.check_in_time(&keys, remaining);
                }
            }
            Push::Changed(locks) => self.changed(&locks),
            Push::Missed => {
                debug!("pushes may have been missed; all waited locks are checked");
                self.table().waited.forget_refills();
                self.check_now(|_| true);
                self.doubt_all(|keys| self.backend.status(keys).tracks_changes);
            }
        }
    }
}

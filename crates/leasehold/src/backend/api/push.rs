//! What comes from the server by itself.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use super::Grant;
use crate::base::owner::OwnerId;

/// What the server tells without being asked. A message can be lost. A grant is believed until it is
/// claimed, if it is certain when it was written; all else is a reason to ask.
#[derive(Debug, Clone)]
pub(crate) enum Push {
    /// One, or all that a script gave this client.
    Grants(Vec<Grant>),
    /// A hold of this client was ended by force.
    Evicted { lock: String, owner: OwnerId, token: u64 },
    /// The lock is free but its fence counter cannot be used: this waiter's `take` meets the error.
    CounterBroken { lock: String, owner: OwnerId },
    /// The lock was released and rests: its next waiter, of this client, can have it in so long.
    Resting { lock: String, remaining: Duration },
    /// Somebody else, or nobody, changed the records of these locks; of all, if it names none. Told once after a
    /// renewal, and only of locks: what stands beside others is written by them.
    Changed(Vec<String>),
    /// Messages may have been lost: the channel was opened again, or its buffer ran over, or the
    /// command connection is a new one.
    Missed,
}

/// Who is told of pushes. He is told in the task that reads them: a channel in between would be one more task to wake
/// for each hand-over.
#[derive(Clone, Default)]
pub(crate) struct PushHandler(Arc<OnceLock<Box<Hear>>>);

type Hear = dyn Fn(Push) + Send + Sync;

impl PushHandler {
    /// Names him, once. What came sooner concerned nobody: no lock was asked for.
    ///
    /// He neither blocks nor panics: other pushes wait behind this one.
    pub(crate) fn go_to(&self, hear: impl Fn(Push) + Send + Sync + 'static) {
        let _first = self.0.set(Box::new(hear));
    }

    pub(crate) fn tell(&self, push: Push) {
        if let Some(hear) = self.0.get() {
            hear(push);
        }
    }
}

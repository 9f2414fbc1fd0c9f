//! The requests and replies of watches and elections.

use super::error::BackendError;
use crate::base::{Keys, OwnerId};
use crate::types::Seen;

/// Reads exclusive locks. They must have one hashed part, unless the shard can mix hash tags.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Observe<'a> {
    pub(crate) locks: &'a [Keys],
    /// Asks for a push when one of the locks changes after this read.
    pub(crate) track: bool,
}

/// The state of one lock, read atomically.
#[derive(Debug, Clone)]
pub(crate) struct Observation {
    pub(crate) seen: Seen,
    /// The value that the current holder has proclaimed.
    pub(crate) value: Option<String>,
    /// The error that an acquisition would get, because another kind of primitive uses the name.
    pub(crate) wrong_kind: Option<BackendError>,
    /// A [`Push`](super::Push) will report the next change, except perhaps an expiry.
    pub(crate) tracked: bool,
}

impl Observation {
    /// Returns `true` if the two differ by more than the remaining lease and the length of the queue.
    pub(crate) fn differs_from(&self, other: &Self) -> bool {
        self.seen.differs_from(&other.seen)
            || self.value != other.value
            || self.wrong_kind.is_some() != other.wrong_kind.is_some()
    }
}

/// Attaches a leader's value to its hold.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Proclaim<'a> {
    pub(crate) keys: &'a Keys,
    pub(crate) owner: OwnerId,
    pub(crate) value: &'a str,
}

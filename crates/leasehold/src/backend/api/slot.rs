//! The requests and replies for slots.

use super::error::{BackendError, BackendErrorKind};
use super::reply::Found;
use crate::base::{Keys, OwnerId};
use crate::types::Success;
use crate::types::slot::{FixedSlot, SlotId};

/// Reads the record of a success.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CheckSlot<'a> {
    pub(crate) keys: &'a Keys,
    /// `None` reads the lock's last success.
    pub(crate) slot: Option<&'a SlotId>,
    /// If set, only a primary may reply, and it reports a slot as open only if this owner holds the lock.
    pub(crate) holder: Option<OwnerId>,
}

/// Closes a slot and replaces the last success, if the slot is open and `owner` holds the lock. A closed slot keeps its
/// record, regardless of the holder.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RecordSuccess<'a> {
    pub(crate) keys: &'a Keys,
    pub(crate) slot: &'a FixedSlot,
    pub(crate) owner: OwnerId,
    pub(crate) holder_info: &'a str,
}

#[derive(Debug, Clone)]
pub(crate) enum SlotReply {
    /// There is no record. Never the reply to [`RecordSuccess`].
    Open,
    Closed(Success),
    /// There is no record, and the owner does not hold the lock.
    NotHeld(Found),
}

impl BackendError {
    /// Creates the error for a key that should be absent or the record of a success.
    pub(crate) fn foreign_success(key: &str) -> Self {
        let message = format!(
            "the key {key:?} holds a value that is not the record of a success; delete it or use another name"
        );
        Self::not_applied(BackendErrorKind::Foreign, message)
    }
}

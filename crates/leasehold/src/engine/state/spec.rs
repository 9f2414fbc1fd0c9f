//! The options of an acquisition.

use std::time::Duration;

use crate::backend::api::{Claim, Share};
use crate::base::key::Keys;
use crate::base::metrics::Class;
use crate::base::owner::OwnerId;
use crate::lease::Kind;

/// Which lock to acquire, and on what terms.
#[derive(Debug, Clone)]
pub(crate) struct Spec {
    pub(crate) keys: Keys,
    pub(crate) share: Share,
    pub(crate) lease: Duration,
    // RENAME: lease_kind
    pub(crate) kind: Kind,
    pub(crate) max_hold: Option<Duration>,
    /// The lock stays unavailable for this long after it was acquired, even if it is released.
    pub(crate) min_hold: Duration,
    /// The caller does not join a queue of this length. Zero means no limit.
    pub(crate) max_waiters: u32,
    /// A grant is claimed before the caller gets its guard.
    pub(crate) confirm_first: bool,
    /// The label, host and process ID that other clients see.
    // RENAME: holder_info
    pub(crate) who: String,
    pub(crate) class: Class,
}

impl Spec {
    /// Returns the default options: an exclusive lock with a renewed lease.
    pub(crate) fn new(keys: Keys, lease: Duration, holder_info: String) -> Self {
        Self {
            keys,
            share: Share::LOCK,
            lease,
            kind: Kind::Renewed,
            max_hold: None,
            min_hold: Duration::ZERO,
            max_waiters: 0,
            confirm_first: false,
            who: holder_info,
            class: Class::default(),
        }
    }

    /// Builds the request that extends a grant to the full lease.
    pub(crate) fn claim(&self, owner: OwnerId) -> Claim<'_> {
        Claim { keys: &self.keys, owner, lease: self.lease, fixed: self.kind == Kind::Fixed, who: &self.who }
    }
}

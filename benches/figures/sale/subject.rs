//! The library and the primitive that a sale measures.

use std::time::Duration;

use clap::ValueEnum;

use crate::peers::{LEASEHOLD, Peer, peers};

/// What the calls ask for.
#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub(crate) enum Subject {
    /// An exclusive lock, with holds of 2 ms
    Lock,
    /// A semaphore of 10 permits, with holds of 20 ms
    Semaphore,
    /// A read-write lock with four writers for each reader, with holds of 2 ms
    RwLock,
    /// An exclusive lock of rslock, with holds of 2 ms
    Rslock,
    /// An exclusive lock for each call, with holds of 2 ms
    Orders,
    /// An exclusive lock of rslock for each call, with holds of 2 ms
    RslockOrders,
}

impl Subject {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Lock => "Lock",
            Self::Semaphore => "Semaphore",
            Self::RwLock => "Read-write lock",
            Self::Rslock | Self::RslockOrders => "rslock",
            Self::Orders => LEASEHOLD.name,
        }
    }

    pub(super) fn peer(self) -> Peer {
        peers().find(|peer| peer.name == self.name()).unwrap_or(LEASEHOLD)
    }

    pub(super) fn is_rslock(self) -> bool {
        matches!(self, Self::Rslock | Self::RslockOrders)
    }

    /// Returns whether each call has its own name.
    pub(super) fn has_own_names(self) -> bool {
        matches!(self, Self::Orders | Self::RslockOrders)
    }

    pub(super) fn default_hold(self) -> Duration {
        Duration::from_millis(if self == Self::Semaphore { 20 } else { 2 })
    }
}

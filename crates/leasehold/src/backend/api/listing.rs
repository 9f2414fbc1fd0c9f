//! The requests and replies for finding locks and jobs, and for reading a key of any kind.

use std::ops::RangeInclusive;

use super::error::BackendError;
use crate::base::Keys;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Describe<'a> {
    pub(crate) key: Key<'a>,
    /// The most waiters to list.
    pub(crate) max_waiters: usize,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Key<'a> {
    Lock(&'a Keys),
    /// A key that no lock of this library can have. Another library may use it.
    Raw(&'a [u8]),
}

/// What a scan looks for.
#[derive(Debug, Clone)]
pub(crate) enum Search {
    /// The keys that match `pattern` after the prefix or, without a pattern, those that look like locks.
    Locks { prefix: String, pattern: Option<String> },
    /// The full names of all jobs. The prefix has no fixed place in their keys.
    Jobs,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct ScanStep<'a> {
    /// One of the backend's [`servers`](super::Backend::servers).
    pub(crate) server: &'a str,
    pub(crate) search: &'a Search,
    pub(crate) position: &'a Position,
}

/// Where a scan of one server continues. The default is the start for a server outside a cluster.
#[derive(Debug, Clone, Default)]
pub(crate) struct Position {
    /// A search can need several passes over the keyspace.
    pub(crate) pass: usize,
    pub(crate) cursor: Option<String>,
    /// Set for a primary of a cluster.
    pub(crate) shard: Option<ShardScan>,
}

/// What the scan of a cluster's primary remembers, to find out at its end whether keys have migrated.
#[derive(Debug, Clone)]
pub(crate) struct ShardScan {
    /// The hash slots that the primary owned when the scan began.
    pub(crate) slots: Vec<RangeInclusive<usize>>,
    /// The primary's node ID, if the map had one.
    pub(crate) node_id: Option<String>,
    pub(crate) stage: ShardStage,
    /// How many migration commands the primary had run before the first step, if it reports that.
    pub(crate) migration_commands: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ShardStage {
    Starting,
    Scanning,
    /// All keys have been returned, and only the check for migrations remains.
    Verifying,
}

/// The result of one step of a scan.
#[derive(Debug)]
pub(crate) struct Page {
    /// A scan can return a key more than once.
    pub(crate) keys: Vec<Vec<u8>>,
    /// The error for a key that the user may not read, and that could therefore be a lock.
    pub(crate) denied: Option<BackendError>,
    /// `None` if the scan is complete.
    pub(crate) next: Option<Position>,
}

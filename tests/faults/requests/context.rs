//! The clients and the lock that a scenario uses.

use std::time::Duration;

use leasehold::{Client, Latch};
use leasehold_testkit::{Proxy, Recorder};
use leasehold_tests::inspector::Inspector;
use leasehold_tests::kinds::Kind;
use leasehold_tests::recording::RecordingLock;

pub(crate) const LEASE: Duration = Duration::from_secs(1);

/// One client, with the proxy that injects its faults.
pub(crate) struct Peer {
    pub(crate) proxy: Proxy,
    /// The client's handle to the exclusive lock.
    pub(crate) lock: RecordingLock,
    pub(crate) client: Client,
}

/// Two clients and the lock name that they share.
pub(crate) struct Context {
    pub(crate) peers: [Peer; 2],
    pub(crate) name: String,
    pub(crate) inspector: Inspector,
    pub(crate) recorder: Recorder,
}

impl Context {
    /// Returns a peer's handle of the given kind.
    pub(crate) fn lock(&self, peer: usize, kind: Kind) -> RecordingLock {
        let Peer { lock, client, .. } = &self.peers[peer];
        lock.sibling(client, &self.name, kind, LEASE)
    }

    /// Returns a peer's latch with the shared name.
    pub(crate) fn latch(&self, peer: usize) -> Latch {
        self.peers[peer].client.latch(&self.name).unwrap()
    }
}

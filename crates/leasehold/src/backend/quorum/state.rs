//! The state that a quorum shares with its tasks.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::member::Member;
use super::owners::Owners;
use super::votes::majority;
use crate::backend::api::{BackendError, Result, Vote};
use crate::backend::redis::Connector;
use crate::base::{Keys, OwnerId, Rng};

pub(super) struct QuorumState {
    /// Sorted by address, so that all clients choose the same leader. A server is identified by its index.
    pub(super) members: Vec<Member>,
    pub(super) majority: usize,
    /// A server can vote once its process has had its data for this long.
    pub(super) settle: Duration,
    pub(super) owners: Owners,
    pub(super) connector: Connector,
    pub(super) rng: Rng,
    /// Every cleanup in progress holds a receiver, so that `close` can wait for them.
    pub(super) cleanups: watch::Sender<()>,
    pub(super) closed: CancellationToken,
    start_key: Arc<str>,
    /// The minimum token of the last vote request.
    last_min_token: AtomicU64,
}

impl QuorumState {
    pub(super) fn new(members: Vec<Member>, connector: Connector, settle: Duration) -> Self {
        Self {
            majority: majority(members.len()),
            members,
            settle,
            owners: Owners::default(),
            rng: Rng::new(connector.client.as_u64_pair().1),
            cleanups: watch::Sender::new(()),
            closed: CancellationToken::new(),
            start_key: format!("{}leasehold:born", connector.prefix).into(),
            last_min_token: AtomicU64::new(0),
            connector,
        }
    }

    pub(super) fn all(&self) -> std::ops::Range<usize> {
        0..self.members.len()
    }

    /// Returns the servers that are not being skipped, or all servers if those are too few.
    pub(super) fn available(&self) -> Vec<usize> {
        let now = self.connector.now();
        let available: Vec<_> = self.all().filter(|server| !self.members[*server].is_skipped(now)).collect();
        if available.len() < self.majority { self.all().collect() } else { available }
    }

    /// Returns the available servers that can still vote for `owner`.
    pub(super) fn voters(&self, owner: OwnerId) -> Vec<usize> {
        let barred = self.owners.get(owner).barred;
        self.available().into_iter().filter(|server| !barred.contains(*server)).collect()
    }

    /// Returns `true` if the other servers cannot form a majority without `count` of them.
    pub(super) fn blocks_majority(&self, count: usize) -> bool {
        self.members.len() - count < self.majority
    }

    /// Returns `true` if `owner` is barred on too many servers to win, or its votes are not safe. Its waiter continues
    /// with a new owner and the same ticket.
    pub(super) fn cannot_win(&self, owner: OwnerId) -> bool {
        let state = self.owners.get(owner);
        state.is_withdrawing || self.blocks_majority(state.barred.len())
    }

    pub(super) fn vote_request(
        &self,
        keys: &Keys,
        owner: OwnerId,
        lease: Duration,
        holder_info: &str,
    ) -> Arc<Vote> {
        let keys = keys.clone();
        let start_key = self.start_key.clone();
        Arc::new(Vote {
            keys,
            start_key,
            owner,
            lease,
            holder_info: holder_info.into(),
            min_token: self.min_token(),
        })
    }

    /// Returns a token that no server's clock has reached, so that all servers issue the same one.
    fn min_token(&self) -> u64 {
        let now = self.connector.now();
        let bound = self.members.iter().map(|member| member.clock_bound(now)).max().unwrap_or(0);
        // A shorter round trip can lower the bound below the servers' counters, which would force the slow path. A
        // drop of more than a second means that the clocks were set back, and is followed.
        let last = self.last_min_token.load(Ordering::Relaxed);
        let token = if (bound..bound + 1_000_000).contains(&last) { last + 1 } else { bound };
        self.last_min_token.store(token, Ordering::Relaxed);
        token
    }

    /// Returns a key to inspect in order to check that a server replies.
    pub(super) fn probe_key(&self) -> Result<Keys> {
        Keys::new("", &self.start_key).map_err(|_| BackendError::unsupported())
    }
}

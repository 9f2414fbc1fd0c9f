//! Removes an owner from one server, retrying in the background if that server is unavailable.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tracing::debug;

use super::state::QuorumState;
use crate::backend::api::{
    BackendError, Push, Release, ReleaseReply, Reply, Result, ServerTime, TOMBSTONE_TTL, Target, Voter,
};
use crate::base::{Backoff, Keys, OwnerId};

/// How long a release is retried, unless the owner's lease is longer.
const GIVE_UP_AFTER: Duration = Duration::from_secs(60);

const RETRY_BACKOFF: Backoff =
    Backoff { first: Duration::from_millis(50), cap: Duration::from_secs(1), jitter: Duration::ZERO };
const RETRY_TIMEOUT: Duration = Duration::from_secs(1);

/// A release of one owner, to be run on one or more servers.
#[derive(Clone)]
pub(super) struct MemberCleanup {
    pub(super) quorum: Arc<QuorumState>,
    pub(super) keys: Keys,
    pub(super) owner: OwnerId,
    /// The server may have waiters to hand the lock over to.
    pub(super) has_queue: bool,
    pub(super) tombstone: Option<Duration>,
    pub(super) min_hold: Duration,
    /// The longest time for which the owner's record may last.
    pub(super) lease: Duration,
    /// Only this server's vote is withdrawn, and the owner continues on the others.
    pub(super) owner_continues: bool,
    pub(super) _in_progress: watch::Receiver<()>,
}

impl MemberCleanup {
    pub(super) fn new(quorum: &Arc<QuorumState>, keys: &Keys, owner: OwnerId) -> Self {
        Self {
            quorum: quorum.clone(),
            keys: keys.clone(),
            owner,
            has_queue: false,
            tombstone: None,
            min_hold: Duration::ZERO,
            lease: quorum.owners.get(owner).lease,
            owner_continues: false,
            _in_progress: quorum.cleanups.subscribe(),
        }
    }

    /// Sends the release once. After a temporary error, it is also retried in the background.
    pub(super) async fn run(
        self,
        server: usize,
        backend: Arc<dyn Voter>,
        limit: Duration,
    ) -> Result<Reply<ReleaseReply>> {
        let result = self.release(&*backend, limit).await;
        if result.as_ref().is_err_and(BackendError::may_recover) {
            self.run_in_background(server);
        }
        result
    }

    /// Sends the release until the server replies. It writes a tombstone, so the owner can never win there again.
    pub(super) fn run_in_background(mut self, server: usize) {
        let quorum = self.quorum.clone();
        let owner = self.owner;
        let Some(backend) = quorum.members[server].backend().cloned() else { return };
        let is_first = quorum.members[server].retrying.lock().insert(owner.count);
        if self.owner_continues {
            quorum.owners.update_live(owner, |state| state.releasing.insert(server));
        } else if !is_first {
            // The engine also retries a failed release, and one task per owner and server is enough.
            return;
        }
        self.tombstone = Some(TOMBSTONE_TTL);
        quorum.connector.background.spawn(async move {
            let retries = timeout(self.lease.max(GIVE_UP_AFTER), self.retry(server, &*backend));
            let Some(result) = self.quorum.closed.run_until_cancelled(retries).await else { return };
            if !matches!(result, Ok(Ok(()))) {
                let lock = self.keys.name();
                debug!(
                    lock,
                    server = backend.address(),
                    ?result,
                    "the release failed; the lease will end the hold"
                );
            }
            // The tombstone outlasts any request in flight. If it was not written, the next renewal detects a late
            // release.
            if self.owner_continues {
                self.quorum.owners.update_live(owner, |state| state.releasing.remove(server));
            }
            if is_first {
                self.quorum.members[server].retrying.lock().remove(&owner.count);
            }
        });
    }

    async fn retry(&self, server: usize, backend: &dyn Voter) -> Result<()> {
        let mut failures = 0;
        loop {
            match self.quorum.members[server].throttle(self.release(backend, RETRY_TIMEOUT)).await {
                Err(error) if error.may_recover() => {
                    sleep(RETRY_BACKOFF.delay(failures, &self.quorum.rng)).await;
                }
                result => return result.map(drop),
            }
            failures += 1;
        }
    }

    async fn release(&self, backend: &dyn Voter, limit: Duration) -> Result<Reply<ReleaseReply>> {
        let Self { ref keys, owner, tombstone, min_hold, .. } = *self;
        let request = Release { keys, target: Target::Own(owner), tombstone, min_hold };
        if request.is_plain() && !self.has_queue && backend.unvote(keys, owner, limit).await? {
            return Ok(Reply::new(ServerTime::default(), ReleaseReply::RELEASED));
        }
        let mut reply = backend.release(request, limit).await?;
        if !reply.grants.is_empty() {
            // The server pushes no grants to the releasing client, and the caller may not wait for this reply.
            self.quorum.connector.pushes.notify(Push::Grants(std::mem::take(&mut reply.grants)));
        }
        Ok(reply)
    }
}

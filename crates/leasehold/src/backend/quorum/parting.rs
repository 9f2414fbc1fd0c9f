//! The end of an owner at one server, which may not answer for a while.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tracing::debug;

use super::retries::Retries;
use super::{Ballot, Ballots, reply};
use crate::backend::api::{BackendError, Push, PushHandler, Release, ReleaseReply, Reply, Target, Voter};
use crate::base::background::Background;
use crate::base::key::Keys;
use crate::base::owner::OwnerId;

/// How long a server refuses a late request of an owner that may have been asked for there.
const TOMBSTONE: Duration = Duration::from_secs(60);

/// How long a pass that was not answered is tried again, if no lease is longer.
const GIVE_UP: Duration = Duration::from_secs(60);

#[derive(Clone)]
pub(super) struct Parting {
    pub(super) keys: Keys,
    pub(super) owner: OwnerId,
    /// Others may wait there.
    pub(super) queued: bool,
    /// A request of it may be on its way still.
    pub(super) unsure: bool,
    pub(super) tombstone: Option<Duration>,
    pub(super) min_hold: Duration,
    pub(super) ballots: Ballots,
    pub(super) pushes: PushHandler,
    pub(super) _under_way: watch::Receiver<()>,
    /// Of this server, if the owner lives on at others; else zero.
    pub(super) bit: u64,
    /// What it ends may stand for so long.
    pub(super) lease: Duration,
    pub(super) closed: CancellationToken,
    pub(super) background: Background,
    pub(super) retries: Arc<Retries>,
}

impl Parting {
    /// Ends the owner there. If the server does not answer `within` that time, its answer is the error, and it is
    /// asked again in the background until it does.
    pub(super) async fn at(
        self,
        index: usize,
        server: Arc<dyn Voter>,
        within: Duration,
    ) -> Result<Reply<ReleaseReply>, BackendError> {
        let answer = self.pass(&*server, within).await;
        if answer.as_ref().is_err_and(BackendError::is_temporary) {
            self.later(index, server);
        }
        answer
    }

    async fn pass(&self, server: &dyn Voter, within: Duration) -> Result<Reply<ReleaseReply>, BackendError> {
        let tombstone = if self.unsure { Some(TOMBSTONE) } else { self.tombstone };
        let plain = tombstone.is_none() && self.min_hold.is_zero() && !self.queued;
        if plain && server.unvote(&self.keys, self.owner, within).await? {
            return Ok(reply(ReleaseReply::Released { broken: None, rest: Duration::ZERO }));
        }
        let pass =
            Release { keys: &self.keys, target: Target::Own(self.owner), tombstone, min_hold: self.min_hold };
        let mut reply = server.release(pass, within).await?;
        if !reply.grants.is_empty() {
            // Waiters of this client, which nothing else tells; and there may be nobody who waits for this reply.
            self.pushes.tell(Push::Grants(std::mem::take(&mut reply.grants)));
        }
        Ok(reply)
    }

    /// The owner can never win there from then on.
    pub(super) fn later(mut self, index: usize, server: Arc<dyn Voter>) {
        let registration = self.retries.register(index, self.owner);
        // The caller retries a failed release too. An owner that lives on needs its own task, to clear its bit.
        if registration.is_none() && self.bit == 0 {
            return;
        }
        self.unsure = true;
        self.note(|ballot| ballot.parting |= self.bit);
        let (closed, background) = (self.closed.clone(), self.background.clone());
        let again = async move {
            let _registration = registration;
            let released = timeout(self.lease.max(GIVE_UP), self.retry(index, &*server)).await;
            if !matches!(released, Ok(Ok(()))) {
                debug!(lock = self.keys.name(), server = server.address(), ?released, "left to its lease");
            }
            // The tombstone outlives whatever else is on its way. Without one, a late pass shows at the next renewal.
            self.note(|ballot| ballot.parting &= !self.bit);
        };
        background.spawn(async move {
            closed.run_until_cancelled(again).await;
        });
    }

    /// Sends the release until the server replies, or fails permanently.
    async fn retry(&self, index: usize, server: &dyn Voter) -> Result<(), BackendError> {
        let mut delay = Duration::from_millis(50);
        loop {
            match self.retries.throttle(index, self.pass(server, Duration::from_secs(1))).await {
                Err(fault) if fault.is_temporary() => sleep(delay).await,
                outcome => return outcome.map(drop),
            }
            delay = (delay * 2).min(Duration::from_secs(1));
        }
    }

    /// False if the owner has ended.
    pub(super) fn note(&self, change: impl FnOnce(&mut Ballot)) -> bool {
        let mut ballots = self.ballots.lock().unwrap_or_else(PoisonError::into_inner);
        ballots.get_mut(&self.owner.count).map(change).is_some()
    }
}

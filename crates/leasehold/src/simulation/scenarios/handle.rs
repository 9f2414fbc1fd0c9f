//! Acquires any kind of hold, and records it in the history.

use std::time::Duration;

use super::scene::{Peer, transient};
use crate::simulation::history::{Operation, Share};
use crate::{Error, Guard};

/// The size of every semaphore.
const PERMITS: u32 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Lock,
    Reader,
    Writer,
    OnePermit,
    AllPermits,
}

#[derive(Clone)]
pub(super) struct Handle {
    pub(super) peer: Peer,
    pub(super) name: String,
    pub(super) kind: Kind,
    pub(super) lease: Duration,
}

/// The operation is dropped first, so the history ends the hold before its release is sent.
pub(super) struct Hold {
    pub(super) operation: Operation,
    pub(super) guard: Guard,
}

impl Peer {
    pub(super) fn handle(&self, name: &str, kind: Kind, lease: Duration) -> Handle {
        Handle { peer: self.clone(), name: name.to_owned(), kind, lease }
    }
}

impl Handle {
    /// Returns `None` if the primitive is still busy after `limit`.
    pub(super) async fn acquire_within(&self, limit: Duration) -> Result<Option<Hold>, Error> {
        let Self { peer, name, kind, lease } = self;
        let share = match kind {
            Kind::Lock => Share::LOCK,
            Kind::Reader => Share::READER,
            Kind::Writer => Share::WRITER,
            Kind::OnePermit => Share(1, PERMITS.into()),
            Kind::AllPermits => Share(PERMITS.into(), PERMITS.into()),
        };
        let mut operation = peer.history.begin(&peer.process, name, share);
        let rw_lock = || peer.client().rw_lock(name)?.renewed(*lease);
        let semaphore = || peer.client().semaphore(name, PERMITS)?.renewed(*lease);
        let attempt = match kind {
            Kind::Lock => peer.any.lock(name)?.renewed(*lease)?.max_wait(limit).acquire().await,
            Kind::Reader => rw_lock()?.max_wait(limit).read().await,
            Kind::Writer => rw_lock()?.max_wait(limit).write().await,
            Kind::OnePermit => semaphore()?.max_wait(limit).acquire_many(1).await,
            Kind::AllPermits => semaphore()?.max_wait(limit).acquire_many(PERMITS).await,
        };
        let guard = attempt.map(Some).or_else(|error| error.busy().map(|_| None).ok_or(error))?;
        Ok(guard.map(|guard| {
            operation.acquired(&guard);
            Hold { operation, guard }
        }))
    }

    pub(super) async fn acquire(&self) -> Result<Hold, Error> {
        Ok(Box::pin(self.acquire_within(Duration::MAX)).await?.expect("an unlimited wait returned busy"))
    }

    /// Waits for the hold, works for `duration` and releases it. Tolerates transient errors.
    pub(super) async fn hold_for(&self, duration: Duration) {
        if let Some(hold) = transient(self.acquire().await) {
            hold.operation.work_for(duration).await;
            transient(hold.release().await);
        }
    }
}

impl Hold {
    pub(super) async fn release(self) -> Result<(), Error> {
        drop(self.operation);
        self.guard.release().await.map(drop)
    }
}

//! Carries out the steps in which a loop waits for its lock.

use std::time::Duration;

use tokio::time::sleep;

use super::plan::Step;
use super::run_limit::{Place, RunLimit};
use crate::base::Kind;
use crate::engine::{Patience, ensure_runtime};
use crate::guard::Guard;
use crate::primitives::{Lock, RwLock};
use crate::types::{Busy, Error};

/// The shortest wait. A plan's limit can be nearly zero, and the loop would then ask again and again without waiting.
const MIN_WAIT: Duration = Duration::from_millis(50);

/// How often a loop plans while the lock's queue has no room for it to watch.
const FULL_QUEUE_POLL_INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct Standby<'a> {
    pub(super) lock: &'a Lock,
    pub(super) limit: &'a RunLimit,
}

/// The result of a step.
pub(super) enum Waited {
    /// The loop must plan again.
    WithoutLock,
    Acquired(Guard, Place),
    /// The loop was granted the lock, but has released it because its `RunLimit` has no place.
    WithoutPlace,
}

impl Standby<'_> {
    pub(super) async fn take(&self, step: Step) -> Result<Waited, Error> {
        let granted = match step {
            Step::Read(_) | Step::Sleep(Duration::ZERO) => None,
            Step::Sleep(duration) => {
                ensure_runtime()?;
                sleep(duration).await;
                None
            }
            // The loop is in a scope of its lock, and re-enters that hold.
            Step::Start => return self.acquire_in_place(Patience::Unlimited).await,
            Step::Try(limit) => match self.acquire_in_place(Patience::NoWait).await? {
                Waited::WithoutLock => self.watch(limit).await?,
                acquired => return Ok(acquired),
            },
            Step::Watch(limit) => self.watch(limit).await?,
            Step::Queue(limit) => self.acquire(limited(limit)).await?,
        };
        let Some(guard) = granted else { return Ok(Waited::WithoutLock) };
        // A wait for the place would block other instances, and use up `max_hold`.
        let Some(place) = self.limit.try_enter() else {
            guard.release_or_warn().await;
            return Ok(Waited::WithoutPlace);
        };
        Ok(Waited::Acquired(guard, place))
    }

    /// Waits for a place, and keeps it if the loop then gets the lock.
    async fn acquire_in_place(&self, patience: Patience) -> Result<Waited, Error> {
        let place = self.limit.enter().await;
        Ok(self.acquire(patience).await?.map_or(Waited::WithoutLock, |guard| Waited::Acquired(guard, place)))
    }

    /// Waits until the lock is free. A read-write lock has no such wait, so the loop then queues, and may get a guard.
    async fn watch(&self, limit: Duration) -> Result<Option<Guard>, Error> {
        let result = match self.with(limited(limit)).wait_until_free().await {
            Err(error) if is_used_by_readers(&error) => self.write(limited(limit)).await.map(Some),
            result => result.map(|()| None),
        };
        match result {
            // The queue is probably full of instances that can take the run, so this is no error.
            Err(error) if error.busy().is_some_and(Busy::is_queue_full) => {
                sleep(limit.clamp(MIN_WAIT, FULL_QUEUE_POLL_INTERVAL)).await;
                Ok(None)
            }
            Err(error) if error.busy().is_some() => Ok(None),
            result => result,
        }
    }

    /// Returns `None` if the lock stays busy.
    async fn acquire(&self, patience: Patience) -> Result<Option<Guard>, Error> {
        let result = match self.with(patience).acquire().await {
            // Overlapping readers would never leave the name free for an exclusive lock.
            Err(error) if is_used_by_readers(&error) => self.write(patience).await,
            result => result,
        };
        match result {
            // A full queue is reported at once, and stays an error so that the loop backs off.
            Err(error) if error.busy().is_some_and(|busy| !busy.is_queue_full()) => Ok(None),
            result => result.map(Some),
        }
    }

    /// Acquires the write side of the read-write lock with the same name and options.
    async fn write(&self, patience: Patience) -> Result<Guard, Error> {
        let keys = self.lock.spec.keys.clone().of_kind(Kind::RwLock);
        RwLock::new(&self.with(patience).with(|spec| spec.keys = keys)).write().await
    }

    fn with(&self, patience: Patience) -> Lock {
        // `max_wait` would also shorten the delay of the release after dropped work.
        Lock { patience, ..self.lock.clone() }
    }
}

fn limited(limit: Duration) -> Patience {
    Patience::Limited(limit.max(MIN_WAIT))
}

fn is_used_by_readers(error: &Error) -> bool {
    error.other_kind() == Some(Kind::RwLock)
}

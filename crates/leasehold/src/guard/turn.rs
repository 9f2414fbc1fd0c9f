//! Makes concurrent calls in the scope of one hold exclude each other.
//!
//! A call that has re-entered a hold takes a *turn* before it runs its work. A turn is a part of the hold, which a
//! semaphore in this process counts. Each turn has a semaphore of its own, from which the calls nested in its work take
//! their turns. A nested call therefore never waits for the call that encloses it.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tracing::warn;

use crate::base::Kind;
use crate::engine::{Record, ensure_runtime};
use crate::types::Error;

/// The size of a read-write lock's semaphores, and the largest turn. tokio allows this size on 32-bit targets too.
const MAX_PERMITS: u32 = 1 << 28;

/// The wait for a turn after which the client warns of a deadlock.
const WARN_AFTER: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct Turn {
    /// The number of permits that the call has asked for.
    size: u32,
    /// The permits for the calls that are nested in this one.
    nested: Arc<Semaphore>,
    /// Spawned work can outlive the call that encloses it, and must keep that call's turn until it ends.
    enclosing: Option<Arc<Turn>>,
    _permits: Vec<OwnedSemaphorePermit>,
}

/// Why a call did not get its turn.
pub(super) enum NoTurn {
    /// Other calls kept their turns until the time limit.
    Busy,
    /// The call needs more than its enclosing call has, and other calls use the rest.
    WouldDeadlock,
    /// The call would have to wait, and has no runtime for its timers.
    NoRuntime(Error),
}

impl Turn {
    /// Waits until `share` of the hold is free within the `enclosing` turn.
    pub(super) async fn take(
        record: &Record,
        enclosing: Option<Arc<Self>>,
        share: u64,
        max_wait: Option<Duration>,
    ) -> Result<Self, NoTurn> {
        let size = permits_for(share);
        let (semaphore, capacity) = semaphore_within(record, enclosing.as_deref());
        let mut permits = vec![acquire(record, semaphore, size.min(capacity), max_wait).await?];

        // A call that needs more than its enclosing call has takes the rest from further out. It does not wait for
        // that, because two such calls would wait for each other.
        let mut next = enclosing.as_deref();
        // What one turn has taken from further out is not taken again.
        let mut covered = 0;
        while let Some(smaller) = next.filter(|turn| turn.size < size) {
            next = smaller.enclosing.as_deref();
            let (semaphore, capacity) = semaphore_within(record, next);
            covered = smaller.size.max(covered);
            let missing = size.min(capacity).saturating_sub(covered);
            permits.push(semaphore.try_acquire_many_owned(missing).map_err(|_| NoTurn::WouldDeadlock)?);
        }

        let nested = Arc::new(Semaphore::new(capacity_of(record, size) as usize));
        Ok(Self { size, nested, enclosing, _permits: permits })
    }
}

/// Returns the semaphore for the calls within `turn`, or for the outermost calls, and its capacity.
fn semaphore_within(record: &Record, turn: Option<&Turn>) -> (Arc<Semaphore>, u32) {
    if let Some(turn) = turn {
        return (turn.nested.clone(), capacity_of(record, turn.size));
    }
    let capacity = capacity_of(record, permits_for(record.share()));
    let create = || Arc::new(Semaphore::new(capacity as usize));
    let semaphore = record.usage().turns.get_or_insert_with(create).clone();
    (semaphore, capacity)
}

/// Returns how many permits the calls within a hold or turn of `size` can divide among themselves.
fn capacity_of(record: &Record, size: u32) -> u32 {
    // One reader's share admits any number of readers.
    if record.keys.kind() == Kind::RwLock { MAX_PERMITS } else { size }
}

fn permits_for(share: u64) -> u32 {
    u32::try_from(share).unwrap_or(u32::MAX).min(MAX_PERMITS)
}

async fn acquire(
    record: &Record,
    semaphore: Arc<Semaphore>,
    count: u32,
    max_wait: Option<Duration>,
) -> Result<OwnedSemaphorePermit, NoTurn> {
    // The async method can yield although permits are free, which a limit of zero would report as busy.
    if let Ok(permit) = semaphore.clone().try_acquire_many_owned(count) {
        return Ok(permit);
    }
    if max_wait == Some(Duration::ZERO) {
        return Err(NoTurn::Busy);
    }
    ensure_runtime().map_err(NoTurn::NoRuntime)?;
    let wait = async {
        let mut permit = pin!(semaphore.acquire_many_owned(count));
        if let Ok(permit) = tokio::time::timeout(WARN_AFTER, &mut permit).await {
            return permit;
        }
        warn!(
            lock = record.keys.full_name(),
            "a call has waited {WARN_AFTER:?} for its turn behind a concurrent call in the same scope. If that call \
             is no longer polled, as in a buffered stream, this is a deadlock"
        );
        permit.await
    };
    let permit = match max_wait {
        None => wait.await.ok(),
        Some(limit) => tokio::time::timeout(limit, wait).await.ok().and_then(Result::ok),
    };
    permit.ok_or(NoTurn::Busy)
}

//! One interface to all lock primitives, for tests that run against each of them.

use std::time::Duration;

use leasehold::{
    AllGuard, AllLocks, Client, Done, Error, Evicted, Guard, Held, HoldState, Lock, LostReason,
    NumberedPermits, Outcome, Permit, RwLock, Seen, SeenHold, Semaphore, StopOutcome,
};

/// A primitive and the mode in which it is acquired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// An exclusive lock.
    Lock,
    /// The read side of a read-write lock.
    Reader,
    /// The write side of a read-write lock.
    Writer,
    /// One permit of a semaphore with three.
    Permit,
    /// All three permits of a semaphore.
    Permits,
    /// The only one of a set of numbered permits.
    Numbered,
    /// A multi-lock of the given name and a second name derived from it.
    All,
}

/// Every kind.
pub const KINDS: [Kind; 7] =
    [Kind::Lock, Kind::Reader, Kind::Writer, Kind::Permit, Kind::Permits, Kind::Numbered, Kind::All];

/// The size of the semaphore.
pub const PERMITS: u32 = 3;

fn second_name(name: &str) -> String {
    format!("{name}-2")
}

impl Kind {
    /// Creates a handle of this kind for `name`.
    ///
    /// # Panics
    ///
    /// If the name is invalid.
    #[must_use]
    pub fn handle(self, client: &Client, name: &str) -> Handle {
        let semaphore = || client.semaphore(name, PERMITS).expect("invalid name");
        match self {
            Self::Lock => Handle::Lock(client.lock(name).expect("invalid name")),
            Self::Reader => Handle::Reader(client.rw_lock(name).expect("invalid name")),
            Self::Writer => Handle::Writer(client.rw_lock(name).expect("invalid name")),
            Self::Permit => Handle::Permits(semaphore(), 1),
            Self::Permits => Handle::Permits(semaphore(), PERMITS),
            Self::Numbered => Handle::Numbered(client.numbered_permits(name, 1).expect("invalid name")),
            Self::All => Handle::All(client.all([name, &second_name(name)]).expect("invalid names")),
        }
    }

    /// Creates a handle that conflicts with this kind. For a multi-lock, it conflicts with the second lock.
    #[must_use]
    pub fn rival(self, client: &Client, name: &str) -> Handle {
        match self {
            Self::Lock | Self::Numbered => self.handle(client, name),
            Self::Reader => Self::Writer.handle(client, name),
            Self::Writer => Self::Reader.handle(client, name),
            Self::Permit => Self::Permits.handle(client, name),
            Self::Permits => Self::Permit.handle(client, name),
            Self::All => Self::Lock.handle(client, &second_name(name)),
        }
    }

    /// Returns the name of the lock on which this kind queues while its [`rival`](Self::rival) is held.
    #[must_use]
    pub fn queue_name(self, name: &str) -> String {
        if self == Self::All { second_name(name) } else { name.to_owned() }
    }

    /// Returns the mode of the same primitive that excludes all other holders.
    #[must_use]
    pub fn exclusive(self) -> Self {
        match self {
            Self::Lock | Self::Numbered | Self::All => self,
            Self::Reader | Self::Writer => Self::Writer,
            Self::Permit | Self::Permits => Self::Permits,
        }
    }

    /// Returns the share that this kind acquires, and the primitive's capacity.
    #[must_use]
    pub fn share(self) -> (u64, u64) {
        match self {
            Self::Lock | Self::Numbered | Self::All => (1, 1),
            Self::Reader => (1, 1 << 32),
            Self::Writer => (1 << 32, 1 << 32),
            Self::Permit => (1, PERMITS.into()),
            Self::Permits => (PERMITS.into(), PERMITS.into()),
        }
    }
}

/// A handle of any kind.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "the variants mirror `Kind`; `Permits` has the permit count")]
pub enum Handle {
    Lock(Lock),
    Reader(RwLock),
    Writer(RwLock),
    Permits(Semaphore, u32),
    Numbered(NumberedPermits),
    All(AllLocks),
}

macro_rules! map_handle {
    ($handle:expr, $inner:ident => $change:expr) => {
        match $handle {
            Handle::Lock($inner) => Handle::Lock($change),
            Handle::Reader($inner) => Handle::Reader($change),
            Handle::Writer($inner) => Handle::Writer($change),
            Handle::Permits($inner, count) => Handle::Permits($change, count),
            Handle::Numbered($inner) => Handle::Numbered($change),
            Handle::All($inner) => Handle::All($change),
        }
    };
}

#[allow(clippy::missing_panics_doc, reason = "the methods panic on invalid options and unexpected results")]
#[allow(clippy::missing_errors_doc, reason = "the errors are those of the wrapped method")]
impl Handle {
    /// Returns the key, including its prefix. For a multi-lock, returns the first key.
    #[must_use]
    pub fn name(&self) -> &str {
        match self {
            Self::Lock(lock) => lock.name(),
            Self::Reader(lock) | Self::Writer(lock) => lock.name(),
            Self::Permits(semaphore, _) => semaphore.name(),
            Self::Numbered(permits) => permits.name(),
            Self::All(all) => all.names().next().expect("the multi-lock is empty"),
        }
    }

    /// Sets a lease that is renewed automatically.
    #[must_use]
    pub fn renewed(self, lease: Duration) -> Self {
        map_handle!(self, inner => inner.renewed(lease).expect("invalid lease"))
    }

    /// Sets a lease that is not renewed.
    #[must_use]
    pub fn fixed(self, lease: Duration) -> Self {
        map_handle!(self, inner => inner.fixed(lease).expect("invalid lease"))
    }

    /// Sets the maximum hold time.
    #[must_use]
    pub fn max_hold(self, limit: Duration) -> Self {
        map_handle!(self, inner => inner.max_hold(limit).expect("invalid limit"))
    }

    /// Ends a hold that reports no progress.
    #[must_use]
    pub fn stall_after(self, limit: Duration) -> Self {
        map_handle!(self, inner => inner.stall_after(limit).expect("invalid limit"))
    }

    /// Sets the maximum number of waiters.
    #[must_use]
    pub fn max_waiters(self, limit: u32) -> Self {
        map_handle!(self, inner => inner.max_waiters(limit).expect("invalid limit"))
    }

    /// Sets the holder's label.
    #[must_use]
    pub fn label(self, label: &str) -> Self {
        map_handle!(self, inner => inner.label(label).expect("invalid label"))
    }

    /// Sets the `class` label of the metrics.
    #[must_use]
    pub fn metrics_class(self, class: &str) -> Self {
        map_handle!(self, inner => inner.metrics_class(class))
    }

    /// Limits the wait.
    #[must_use]
    pub fn max_wait(&self, limit: Duration) -> Self {
        map_handle!(self.clone(), inner => inner.max_wait(limit))
    }

    /// Does not wait.
    #[must_use]
    pub fn no_wait(&self) -> Self {
        map_handle!(self.clone(), inner => inner.no_wait())
    }

    /// Acquires the primitive.
    pub async fn acquire(&self) -> Result<Hold, Error> {
        let guard = match self {
            Self::Lock(lock) => lock.acquire().await,
            Self::Reader(lock) => lock.read().await,
            Self::Writer(lock) => lock.write().await,
            Self::Permits(semaphore, count) => semaphore.acquire_many(*count).await,
            Self::Numbered(permits) => return permits.acquire().await.map(Hold::from),
            Self::All(all) => return all.acquire().await.map(Hold::All),
        };
        guard.map(Hold::One)
    }

    /// Acquires a primitive that is expected to be free.
    pub async fn acquire_free(&self) -> Hold {
        self.no_wait().acquire().await.unwrap_or_else(|error| panic!("{error}"))
    }

    /// Runs `work` while holding the primitive.
    pub async fn run<W: Future>(&self, work: W) -> Result<Done<W::Output>, Error> {
        match self {
            Self::Lock(lock) => lock.run(|_| work).await,
            Self::Reader(lock) => lock.run_reading(|_| work).await,
            Self::Writer(lock) => lock.run_writing(|_| work).await,
            Self::Permits(semaphore, count) => semaphore.run_many(*count, |_| work).await,
            Self::Numbered(permits) => permits.run(|_, _| work).await,
            Self::All(all) => all.run(|_| work).await,
        }
    }

    /// Returns the current holds on the server.
    pub async fn inspect_holds(&self) -> Vec<SeenHold> {
        let shares = match self {
            Self::Lock(lock) => return inspect_lock(lock).await,
            Self::Reader(lock) | Self::Writer(lock) => lock.inspect().await,
            Self::Permits(semaphore, _) => semaphore.inspect().await,
            Self::Numbered(permits) => permits.inspect().await,
            Self::All(all) => {
                let mut holds = Vec::new();
                for lock in all.locks() {
                    holds.extend(inspect_lock(lock).await);
                }
                return holds;
            }
        };
        shares.expect("inspect failed").holds().to_vec()
    }

    /// Asks an inspected holder to stop. For a multi-lock, `seen` is the hold of its first lock.
    pub async fn request_stop(&self, seen: &SeenHold, reason: &str) -> Result<StopOutcome, Error> {
        match self {
            Self::Lock(lock) => lock.request_stop(&Seen::Held(seen.clone()), reason).await,
            Self::Reader(lock) | Self::Writer(lock) => lock.request_stop(seen, reason).await,
            Self::Permits(semaphore, _) => semaphore.request_stop(seen, reason).await,
            Self::Numbered(permits) => permits.request_stop(seen, reason).await,
            Self::All(all) => {
                all.locks()
                    .next()
                    .expect("the multi-lock is empty")
                    .request_stop(&Seen::Held(seen.clone()), reason)
                    .await
            }
        }
    }

    /// Releases an inspected hold by force.
    pub async fn force_release(&self, seen: &SeenHold) -> Result<Evicted, Error> {
        match self {
            Self::Lock(lock) => lock.force_release(&Seen::Held(seen.clone())).await,
            Self::Reader(lock) | Self::Writer(lock) => lock.force_release(seen).await,
            Self::Permits(semaphore, _) => semaphore.force_release(seen).await,
            Self::Numbered(permits) => permits.force_release(seen).await,
            Self::All(all) => {
                let mut evicted = Evicted::Changed;
                for lock in all.locks() {
                    if lock.force_release(&Seen::Held(seen.clone())).await? == Evicted::Freed {
                        evicted = Evicted::Freed;
                    }
                }
                Ok(evicted)
            }
        }
    }
}

async fn inspect_lock(lock: &Lock) -> Vec<SeenHold> {
    lock.inspect().await.expect("inspect failed").held().cloned().into_iter().collect()
}

/// A guard of any kind.
#[derive(Debug)]
#[allow(missing_docs, reason = "the variants wrap the guard of one lock or of a multi-lock")]
pub enum Hold {
    One(Guard),
    All(AllGuard),
}

impl From<Permit> for Hold {
    fn from(permit: Permit) -> Self {
        Self::One(permit.into_guard())
    }
}

#[allow(clippy::missing_errors_doc, reason = "the errors are those of the wrapped method")]
impl Hold {
    /// Waits for a request to stop, and returns its reason.
    pub async fn stop_requested(&self) -> String {
        match self {
            Self::One(guard) => guard.stop_requested().await,
            Self::All(all) => all.stop_requested().await,
        }
    }

    /// Returns the hold of each lock.
    #[must_use]
    pub fn holds(&self) -> Vec<Held> {
        match self {
            Self::One(guard) => vec![guard.held()],
            Self::All(all) => all.holds().cloned().collect(),
        }
    }

    /// Returns whether the hold is known to be valid.
    #[must_use]
    pub fn is_held(&self) -> bool {
        match self {
            Self::One(guard) => guard.is_held(),
            Self::All(all) => all.is_held(),
        }
    }

    /// Returns the state of the hold.
    #[must_use]
    pub fn state(&self) -> HoldState {
        match self {
            Self::One(guard) => guard.state(),
            Self::All(all) => all.state(),
        }
    }

    /// Waits until the hold is lost.
    pub async fn lost(&self) -> LostReason {
        match self {
            Self::One(guard) => guard.lost().await,
            Self::All(all) => all.lost().await,
        }
    }

    /// Returns another guard for the same hold.
    #[must_use]
    pub fn reenter(&self) -> Self {
        match self {
            Self::One(guard) => Self::One(guard.reenter()),
            Self::All(all) => Self::All(all.reenter()),
        }
    }

    /// Runs `work` in the guard's re-entry scope.
    pub async fn scope<W: Future>(&self, work: W) -> W::Output {
        match self {
            Self::One(guard) => guard.scope(work).await,
            Self::All(all) => all.scope(work).await,
        }
    }

    /// Extends the lease to `duration` from now.
    pub async fn extend_to(&self, duration: Duration) -> Result<Duration, Error> {
        match self {
            Self::One(guard) => guard.extend_to(duration).await,
            Self::All(all) => all.extend_to(duration).await,
        }
    }

    /// Confirms the hold with the server.
    pub async fn confirm(&self) -> Result<Duration, Error> {
        match self {
            Self::One(guard) => guard.confirm().await,
            Self::All(all) => all.confirm().await,
        }
    }

    /// Releases the guard.
    pub async fn release(self) -> Result<Outcome, Error> {
        match self {
            Self::One(guard) => guard.release().await,
            Self::All(all) => all.release().await,
        }
    }
}

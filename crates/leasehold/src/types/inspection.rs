//! A snapshot of a name of any kind.

use std::fmt;
use std::time::Duration;

use super::busy::Remaining;
use super::limits::RW_CAPACITY;
use super::snapshot::{Seen, SeenForeign, SeenHold, SeenShares};
use crate::base::{Kind, holder_info};

/// A snapshot of a name of any kind, from [`Client::inspect`](crate::Client::inspect) or
/// [`Client::list`](crate::Client::list).
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let _reader = client.rw_lock("schema")?.read().await?;
/// let schema = client.inspect("schema").await?;
/// for hold in schema.holds() {
///     println!("held by {}", hold.holder());
/// }
/// for waiter in schema.waiters() {
///     println!("{waiter} has waited for {:?}", waiter.waited());
/// }
/// # Ok(()) }
/// ```
#[derive(Debug, Clone)]
pub struct Inspection {
    pub(crate) name: String,
    pub(crate) key: String,
    pub(crate) contents: Contents,
    pub(crate) remaining: Remaining,
    pub(crate) queue_len: u64,
    pub(crate) waiters: Vec<SeenWaiter>,
    pub(crate) redisson_waiters: u64,
    pub(crate) leader_value: Option<String>,
}

impl Inspection {
    /// Returns the snapshot of an absent key without a name.
    pub(crate) fn free() -> Self {
        Self {
            name: String::new(),
            key: String::new(),
            contents: Contents::Lock(Seen::Free { waiters: 0 }),
            remaining: Remaining::Undecided,
            queue_len: 0,
            waiters: Vec::new(),
            redisson_waiters: 0,
            leader_value: None,
        }
    }

    /// Returns the name without the client's prefix. A byte that is not UTF-8 is written as `\xNN`.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the Redis key, which starts with the prefix and the name.
    #[must_use]
    pub fn key(&self) -> &str {
        &self.key
    }

    /// Returns what the key contains.
    #[must_use]
    pub fn contents(&self) -> &Contents {
        &self.contents
    }

    /// Returns `true` if the name has no holder and no value. It can still have waiters, as a barrier does.
    #[must_use]
    pub fn is_free(&self) -> bool {
        matches!(self.contents, Contents::Lock(Seen::Free { .. }))
    }

    /// Returns the primitive of this library that holds or awaits the name, if there is one.
    #[must_use]
    pub fn kind(&self) -> Option<Kind> {
        match self.contents {
            Contents::Lock(Seen::Free { .. }) => self.waiters.first().map(SeenWaiter::kind),
            Contents::Lock(Seen::Held(_) | Seen::Resting(_)) => Some(Kind::Lock),
            Contents::RwLock(_) => Some(Kind::RwLock),
            Contents::Semaphore(_) => Some(Kind::Semaphore),
            Contents::NumberedPermits(_) => Some(Kind::NumberedPermits),
            Contents::Latch { .. } => Some(Kind::Latch),
            Contents::Lock(Seen::Foreign(_)) | Contents::Redisson(_) => None,
        }
    }

    /// Returns the holds of this library's clients. See [`SeenShares::holds`].
    #[must_use]
    pub fn holds(&self) -> &[SeenHold] {
        match &self.contents {
            Contents::Lock(Seen::Held(hold)) => std::slice::from_ref(hold),
            Contents::RwLock(shares) | Contents::Semaphore(shares) | Contents::NumberedPermits(shares) => {
                shares.holds()
            }
            Contents::Lock(_) | Contents::Latch { .. } | Contents::Redisson(_) => &[],
        }
    }

    /// Returns the view of [`Lock::inspect`](crate::Lock::inspect), for
    /// [`Lock::force_release`](crate::Lock::force_release) and [`Lock::request_stop`](crate::Lock::request_stop). It is
    /// `None` if another primitive uses the name.
    #[must_use]
    pub fn as_lock(&self) -> Option<Seen> {
        match &self.contents {
            Contents::Lock(seen) => Some(seen.clone()),
            Contents::Redisson(lock) => Some(Seen::Foreign(lock.value.clone())),
            _ => None,
        }
    }

    /// Returns the time until the last hold or the value expires, which is [`Remaining::Undecided`] if the name is free.
    #[must_use]
    pub fn remaining(&self) -> Remaining {
        self.remaining
    }

    /// Returns the length of this library's queue.
    #[must_use]
    pub fn queue_len(&self) -> u64 {
        self.queue_len
    }

    /// Returns the first 1,000 waiters, in queue order. A waiter that has crashed is listed for up to two minutes.
    ///
    /// A listing reads only the [length](Self::queue_len) of each queue, so this is then empty.
    #[must_use]
    pub fn waiters(&self) -> &[SeenWaiter] {
        &self.waiters
    }

    /// Returns the number of Redisson clients that wait for the name, or of threads for a fair lock. It is zero if the
    /// ACL hides them.
    #[must_use]
    pub fn redisson_waiters(&self) -> u64 {
        self.redisson_waiters
    }

    /// Returns the value that the holder publishes, if it leads an [`Election`](crate::Election).
    #[must_use]
    pub fn leader_value(&self) -> Option<&str> {
        self.leader_value.as_deref()
    }
}

/// What a key contains. See [`Inspection`] for an example.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Contents {
    /// An exclusive lock or an election, nothing at all, or a value that neither this library nor Redisson wrote.
    Lock(Seen),
    /// A read-write lock with at least one holder.
    RwLock(SeenShares),
    /// A semaphore with at least one holder.
    Semaphore(SeenShares),
    /// A set of numbered permits with at least one holder.
    NumberedPermits(SeenShares),
    /// A closed latch.
    Latch {
        /// The remaining count.
        count: u64,
    },
    /// A lock or read-write lock of Redisson.
    Redisson(SeenRedisson),
}

impl Contents {
    /// Describes a shared record, which counts as absent if all of its holds have expired.
    pub(crate) fn of_shares(kind: Kind, shares: SeenShares) -> Self {
        match kind {
            _ if shares.is_free() => Self::Lock(Seen::Free { waiters: shares.waiters }),
            Kind::RwLock => Self::RwLock(shares),
            Kind::NumberedPermits => Self::NumberedPermits(shares),
            Kind::Latch => Self::Latch { count: shares.used },
            _ => Self::Semaphore(shares),
        }
    }
}

/// A snapshot of a lock that Redisson holds. See [`Inspection`] for an example.
#[derive(Debug, Clone)]
pub struct SeenRedisson {
    pub(crate) value: SeenForeign,
    pub(crate) owners: Vec<String>,
    pub(crate) is_written: Option<bool>,
}

impl SeenRedisson {
    /// Returns the holders, each as `<client UUID>:<thread>`.
    #[must_use]
    pub fn owners(&self) -> &[String] {
        &self.owners
    }

    /// Returns whether a writer holds a read-write lock, or `None` for any other lock.
    #[must_use]
    pub fn is_written(&self) -> Option<bool> {
        self.is_written
    }
}

/// A snapshot of one waiter, which displays as its label, process and host. See [`Inspection`] for an example.
///
/// Those are missing for an [anonymous](crate::Lock::anonymous) waiter.
#[derive(Debug, Clone)]
pub struct SeenWaiter {
    pub(crate) owner: String,
    pub(crate) kind: Kind,
    pub(crate) share: u64,
    pub(crate) waited: Duration,
    pub(crate) holder_info: String,
}

impl SeenWaiter {
    /// Returns the owner ID, which its hold will also have.
    #[must_use]
    pub fn owner(&self) -> &str {
        &self.owner
    }

    /// Returns the primitive for which it waits.
    #[must_use]
    pub fn kind(&self) -> Kind {
        self.kind
    }

    /// Returns the number of semaphore permits that it requests. It is 0 at a latch or barrier, and otherwise 1.
    #[must_use]
    pub fn permits(&self) -> u64 {
        if self.is_writer() { 1 } else { self.share }
    }

    /// Returns `true` if it waits for the write side of a read-write lock.
    #[must_use]
    pub fn is_writer(&self) -> bool {
        self.share >= RW_CAPACITY
    }

    /// Returns how long it has waited, by the server's clock.
    #[must_use]
    pub fn waited(&self) -> Duration {
        self.waited
    }

    /// Returns the label of the waiter's client or handle.
    #[must_use]
    pub fn label(&self) -> Option<&str> {
        holder_info::parse(&self.holder_info).2
    }

    /// Returns the waiter's host name, which may be truncated.
    #[must_use]
    pub fn host(&self) -> Option<&str> {
        holder_info::parse(&self.holder_info).1
    }

    /// Returns the waiter's process ID.
    #[must_use]
    pub fn process(&self) -> Option<u32> {
        holder_info::parse(&self.holder_info).0
    }
}

impl fmt::Display for SeenWaiter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&holder_info::describe(&self.holder_info, &self.owner))
    }
}

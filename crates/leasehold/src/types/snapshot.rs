//! The results of inspecting a lock, of asking its holder to stop, and of releasing it by force.

use std::time::Duration;

use super::busy::{ClientHolder, Remaining};
use super::limits::RW_CAPACITY;

/// A snapshot of an exclusive lock, from [`Lock::inspect`](crate::Lock::inspect).
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let lock = client.lock("report")?;
/// # let _holder = lock.acquire().await?;
/// use leasehold::Seen;
///
/// match lock.inspect().await? {
///     Seen::Held(hold) => println!("held by {}, {} waiting", hold.holder(), hold.waiters()),
///     Seen::Foreign(value) => println!("the key is another library's {}", value.kind()),
///     _ => println!("not held"),
/// }
/// # Ok(()) }
/// ```
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Seen {
    /// The lock has no holder. Its queue can still contain waiters that are unreachable.
    Free {
        /// The length of the queue.
        waiters: u64,
    },
    /// A client of this library holds the lock.
    Held(SeenHold),
    /// The lock was released, and stays reserved until its [`min_hold`](crate::Lock::min_hold) has passed. The
    /// details are those of the last holder.
    Resting(SeenHold),
    /// The key holds another library's lock, or a value that is not a lock.
    Foreign(SeenForeign),
}

impl Seen {
    /// Returns `true` if the lock is free.
    #[must_use]
    pub fn is_free(&self) -> bool {
        matches!(self, Self::Free { .. })
    }

    /// Returns `true` if the two differ by more than the remaining lease and the length of the queue.
    pub(crate) fn differs_from(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Free { .. }, Self::Free { .. }) => false,
            (Self::Held(a), Self::Held(b)) | (Self::Resting(a), Self::Resting(b)) => {
                let a = &a.holder;
                let b = &b.holder;
                (&a.owner, a.token, &a.holder_info) != (&b.owner, b.token, &b.holder_info)
            }
            (Self::Foreign(a), Self::Foreign(b)) => (&a.kind, &a.fingerprint) != (&b.kind, &b.fingerprint),
            _ => true,
        }
    }

    /// Returns the hold, if a client of this library holds the lock.
    #[must_use]
    pub fn held(&self) -> Option<&SeenHold> {
        match self {
            Self::Held(hold) => Some(hold),
            _ => None,
        }
    }
}

/// A snapshot of one hold. See [`Seen`] for an example.
#[derive(Debug, Clone)]
pub struct SeenHold {
    pub(crate) holder: ClientHolder,
    pub(crate) remaining: Remaining,
    pub(crate) waiters: u64,
    pub(crate) share: u64,
    pub(crate) number: Option<u16>,
    pub(crate) stop_reason: Option<String>,
}

impl SeenHold {
    /// Returns the number of a [numbered permit](crate::NumberedPermits).
    #[must_use]
    pub fn number(&self) -> Option<u32> {
        self.number.map(u32::from)
    }

    /// Returns the reason, which can be empty, if the holder was [asked to stop](crate::Lock::request_stop).
    #[must_use]
    pub fn stop_reason(&self) -> Option<&str> {
        self.stop_reason.as_deref()
    }

    /// Returns the number of semaphore permits, which is 1 for an exclusive lock and for a reader.
    #[must_use]
    pub fn permits(&self) -> u64 {
        self.share
    }

    /// Returns `true` if this is the writer of a read-write lock.
    #[must_use]
    pub fn is_writer(&self) -> bool {
        self.share >= RW_CAPACITY
    }

    /// Returns the holder's details.
    #[must_use]
    pub fn holder(&self) -> &ClientHolder {
        &self.holder
    }

    /// Returns what is left of the current lease.
    #[must_use]
    pub fn remaining(&self) -> Remaining {
        self.remaining
    }

    /// Estimates the time since the last renewal or the acquisition from the remaining lease. The estimate is off
    /// for a hold that was extended, and is at most the hold's age.
    #[must_use]
    pub fn renewed_ago(&self) -> Option<Duration> {
        let Remaining::For(remaining) = self.remaining else { return None };
        let estimate = self.holder.lease()?.saturating_sub(remaining);
        // An unclaimed grant has never had its full lease.
        Some(self.holder.held_for().map_or(estimate, |age| estimate.min(age)))
    }

    /// Returns the length of the queue.
    #[must_use]
    pub fn waiters(&self) -> u64 {
        self.waiters
    }
}

/// A snapshot of a value that this library did not write. See [`Seen`] for an example.
///
/// [`Lock::force_release`](crate::Lock::force_release) removes it only if it is unchanged, as far as a check
/// of bounded cost can tell:
///
/// | Value | Compared |
/// |---|---|
/// | A string of up to 32 KiB, or a hash of up to 256 fields and 32 KiB | Every byte |
/// | A longer string | Its length and its first and last 4 KiB |
/// | A larger hash | The number of its fields |
/// | Any other type | Its type |
#[derive(Debug, Clone)]
pub struct SeenForeign {
    pub(crate) kind: String,
    pub(crate) preview: String,
    pub(crate) fingerprint: String,
    pub(crate) remaining: Remaining,
    pub(crate) waiters: u64,
}

impl SeenForeign {
    /// Returns the Redis type of the key, such as `hash` for a Redisson lock.
    #[must_use]
    pub fn kind(&self) -> &str {
        &self.kind
    }

    /// Returns the beginning of the value, for display.
    ///
    /// It is empty for a hash of more than 16 fields or 32 KiB, and for types other than string and hash.
    #[must_use]
    pub fn value(&self) -> &str {
        &self.preview
    }

    /// Returns the key's time to live.
    #[must_use]
    pub fn remaining(&self) -> Remaining {
        self.remaining
    }

    /// Returns the length of this library's queue for the key.
    #[must_use]
    pub fn waiters(&self) -> u64 {
        self.waiters
    }
}

/// The result of [`Lock::force_release`](crate::Lock::force_release), which has an example.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use = "`Changed` means that nothing was released"]
#[non_exhaustive]
pub enum Evicted {
    /// The inspected hold or value was still there, and has been removed.
    Freed,
    /// Nothing was removed, because the lock has changed since it was inspected or was not held then.
    Changed,
}

/// The result of [`Lock::request_stop`](crate::Lock::request_stop), which has an example.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use = "the holder may not have been asked"]
#[non_exhaustive]
pub enum StopOutcome {
    /// The request is stored with the hold. The holder decides when to finish.
    Requested,
    /// The inspected hold has ended or was handed off, or the lock was not held when it was inspected.
    Changed,
    /// The holder cannot be asked, because it is another library.
    Unsupported,
}

/// A snapshot of a read-write lock, a semaphore or a set of numbered permits.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let semaphore = client.semaphore("scrapers", 10)?;
/// # let _permit = semaphore.acquire().await?;
/// for hold in semaphore.inspect().await?.holds() {
///     println!("{} has {} permits", hold.holder(), hold.permits());
/// }
/// # Ok(()) }
/// ```
#[derive(Debug, Clone)]
pub struct SeenShares {
    pub(crate) used: u64,
    pub(crate) size: Option<u64>,
    pub(crate) requested_size: Option<u64>,
    pub(crate) waiters: u64,
    pub(crate) holds: Vec<SeenHold>,
}

impl SeenShares {
    /// Returns `true` if there are no holders.
    #[must_use]
    pub fn is_free(&self) -> bool {
        self.used == 0
    }

    /// Returns `true` if a writer holds the lock.
    #[must_use]
    pub fn is_written(&self) -> bool {
        self.used >= RW_CAPACITY
    }

    /// Returns the number of readers, or of permits in use.
    #[must_use]
    pub fn used(&self) -> u64 {
        self.used
    }

    /// Returns the size that was set with [`Semaphore::resize`](crate::Semaphore::resize).
    #[must_use]
    pub fn size(&self) -> Option<u64> {
        self.size
    }

    /// Returns the size that the latest holder of a semaphore passed to
    /// [`Client::semaphore`](crate::Client::semaphore), or likewise the size of a set of numbered permits. It has no
    /// effect if a [`size`](Self::size) is set.
    #[must_use]
    pub fn requested_size(&self) -> Option<u64> {
        self.requested_size
    }

    /// Returns the length of the queue.
    #[must_use]
    pub fn waiters(&self) -> u64 {
        self.waiters
    }

    /// Returns all holds, oldest first.
    ///
    /// More than about 250 holds, or 125 numbered permits, are read in pages. A hold that starts or ends meanwhile may
    /// or may not be listed. If the ACL denies `HSCAN`, one `HGETALL` reads them, which blocks the server for longer.
    #[must_use]
    pub fn holds(&self) -> &[SeenHold] {
        &self.holds
    }
}

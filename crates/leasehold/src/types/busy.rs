//! Describes the current holder of a lock that could not be acquired.

use std::fmt;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::base::{OwnerId, ServerTime, holder_info};

/// Describes why a lock was not acquired: its holder, the remaining lease, and the position in the queue.
///
/// It comes from [`Error::busy`](crate::Error::busy), and is intended for logs and messages. It describes the moment at
/// which the call gave up.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let lock = client.lock("report")?;
/// # let _holder = lock.acquire().await?;
/// let result = lock.no_wait().acquire().await;
/// if let Some(busy) = result.as_ref().err().and_then(leasehold::Error::busy) {
///     println!("skipped: {busy}");
///     if let Some(holder) = busy.holder().and_then(leasehold::Holder::client) {
///         println!("host {:?}, {}", holder.host(), busy.remaining());
///     }
/// }
/// # Ok(()) }
/// ```
#[derive(Debug, Clone)]
pub struct Busy {
    pub(crate) lock: Box<str>,
    pub(crate) holder: Option<Holder>,
    pub(crate) remaining: Remaining,
    pub(crate) place: Option<u64>,
    pub(crate) queue_full: bool,
    /// A withdrawal has found that the holds are, on average, smaller than the request.
    pub(crate) has_smaller_holders: bool,
    /// The caller's own scope has the lock, and a concurrent call in that scope uses it.
    pub(crate) is_in_scope: bool,
}

impl Busy {
    /// Returns whether the key holds a value that another library or program wrote.
    pub(crate) fn is_foreign(&self) -> bool {
        matches!(self.holder, Some(Holder::Foreign { .. }))
    }

    pub(crate) fn new(remaining: Remaining, holder: Option<Holder>) -> Self {
        Self {
            lock: Box::default(),
            holder,
            remaining,
            place: None,
            queue_full: false,
            has_smaller_holders: false,
            is_in_scope: false,
        }
    }

    pub(crate) fn with_lock(self, lock: &str) -> Self {
        Self { lock: lock.into(), ..self }
    }

    /// Returns the owner that holds the lock, if that is a leasehold client.
    pub(crate) fn holder_id(&self) -> Option<OwnerId> {
        self.holder()?.client()?.owner().parse().ok()
    }

    /// Returns the name of the lock that was busy, including the prefix. For a multi-lock, it is one of its locks.
    #[must_use]
    pub fn lock(&self) -> &str {
        &self.lock
    }

    /// Returns the holder, or `None` if the lock is about to be handed over to another waiter. It is also `None` if
    /// a concurrent call in the caller's own [scope](crate::Held::scope) uses the lock, and can be for a lock that is
    /// [hot](crate::Lock::max_wait).
    #[must_use]
    pub fn holder(&self) -> Option<&Holder> {
        self.holder.as_ref()
    }

    /// Returns what is left of the current lease. A renewed hold can last much longer.
    #[must_use]
    pub fn remaining(&self) -> Remaining {
        self.remaining
    }

    /// Returns the last known position in the queue, where 1 is next, or `None` if the call did not wait.
    #[must_use]
    pub fn place(&self) -> Option<u64> {
        self.place
    }

    /// Returns `true` if the call did not wait because the queue had reached
    /// [`max_waiters`](crate::Lock::max_waiters).
    #[must_use]
    pub fn is_queue_full(&self) -> bool {
        self.queue_full
    }
}

impl fmt::Display for Busy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.holder, self.remaining) {
            _ if self.is_in_scope => f.write_str("in use by a concurrent call in the same scope")?,
            (Some(Holder::Resting(last)), Remaining::For(duration)) => {
                write!(
                    f,
                    "reserved for another {:.1} s by its minimum hold time, last held by {last}",
                    duration.as_secs_f64()
                )?;
            }
            (Some(holder), remaining) => write!(f, "held by {holder}, {remaining}")?,
            (None, remaining) => write!(f, "in use or being handed over to a waiter, {remaining}")?,
        }
        if let Some(place) = self.place {
            write!(f, "; position {place} in the queue")?;
        }
        if self.queue_full {
            f.write_str("; the queue is full")?;
        }
        Ok(())
    }
}

impl std::error::Error for Busy {}

/// The remaining lease of another client's hold. See [`Busy`] for an example.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Remaining {
    /// The hold expires after this time unless it is renewed.
    For(Duration),
    /// The key has no expiry.
    NoExpiry,
    /// The lock is free, and the next holder has not been chosen yet.
    Undecided,
}

impl fmt::Display for Remaining {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::For(duration) => write!(f, "expires in {:.1} s unless renewed", duration.as_secs_f64()),
            Self::NoExpiry => f.write_str("never expires"),
            Self::Undecided => f.write_str("next holder not chosen yet"),
        }
    }
}

/// The holder of a lock, as other clients see it. See [`Busy`] for an example.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Holder {
    /// A client of any version of this library.
    Client(ClientHolder),
    /// This client has released the lock, which stays reserved until its [`min_hold`](crate::Lock::min_hold) has
    /// passed.
    Resting(ClientHolder),
    /// Another library, such as Redisson.
    Foreign {
        /// The Redis type of the key, such as `hash` or `string`.
        kind: String,
    },
    /// Several clients share the read-write lock, the semaphore or the numbered permits.
    Several,
}

impl Holder {
    /// Returns the holder's details, if it is a client of this library.
    #[must_use]
    pub fn client(&self) -> Option<&ClientHolder> {
        match self {
            Self::Client(client) => Some(client),
            Self::Resting(_) | Self::Foreign { .. } | Self::Several => None,
        }
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Client(client) => write!(f, "{client}"),
            Self::Resting(client) => write!(f, "no client (last held by {client})"),
            Self::Foreign { kind } => write!(f, "another library (the key is a {kind})"),
            Self::Several => f.write_str("several clients"),
        }
    }
}

/// The details that a client of this library stores with its hold. See [`Busy`] for an example.
///
/// The label, host and process are missing until a grant is claimed, and for [anonymous](crate::Lock::anonymous)
/// holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientHolder {
    pub(crate) owner: String,
    pub(crate) token: u64,
    pub(crate) since: Option<ServerTime>,
    pub(crate) lease: Option<Duration>,
    pub(crate) observed_at: ServerTime,
    pub(crate) holder_info: String,
}

impl ClientHolder {
    /// Returns the owner ID, which consists of the client's UUID and a number that is new for each acquisition.
    #[must_use]
    pub fn owner(&self) -> &str {
        &self.owner
    }

    /// Returns the sequence number of the fencing token.
    #[must_use]
    pub fn token(&self) -> u64 {
        self.token
    }

    /// Returns how long the lock has been held, by the server's clock. It can be `None`, for example if a concurrent
    /// [try](crate::Lock::no_wait) of the same client has just acquired the lock.
    #[must_use]
    pub fn held_for(&self) -> Option<Duration> {
        self.since.map(|since| Duration::from_micros(self.observed_at.0.saturating_sub(since.0)))
    }

    /// Returns when the lock was acquired, by the server's wall clock. Use it for display only. It is `None` whenever
    /// [`held_for`](Self::held_for) is.
    #[must_use]
    pub fn since(&self) -> Option<SystemTime> {
        self.since.and_then(|since| UNIX_EPOCH.checked_add(Duration::from_micros(since.0)))
    }

    /// Returns the lease that the holder requested. The [default lease](crate::ClientBuilder::lease) can grow during a hold.
    #[must_use]
    pub fn lease(&self) -> Option<Duration> {
        self.lease
    }

    /// Returns the label of the holder's client or lock handle.
    #[must_use]
    pub fn label(&self) -> Option<&str> {
        holder_info::parse(&self.holder_info).2
    }

    /// Returns the holder's host name. In a long name, `..` replaces the middle.
    #[must_use]
    pub fn host(&self) -> Option<&str> {
        holder_info::parse(&self.holder_info).1
    }

    /// Returns the holder's process ID.
    #[must_use]
    pub fn process(&self) -> Option<u32> {
        holder_info::parse(&self.holder_info).0
    }

    /// Returns the label, process and host for a message.
    pub(crate) fn name(&self) -> String {
        holder_info::describe(&self.holder_info, &self.owner)
    }
}

impl fmt::Display for ClientHolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name())?;
        if let Some(duration) = self.held_for() {
            write!(f, " for {:.1} s", duration.as_secs_f64())?;
        }
        Ok(())
    }
}

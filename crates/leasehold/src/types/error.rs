//! The public error type.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use super::busy::Busy;
use crate::base::{Kind, LostReason};

/// The category of an [`Error`], which determines how to handle it. See [`Error`] for an example.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ErrorKind {
    /// An argument, option or URL is invalid, the server is of an unsupported type, or a store's fencing mark is
    /// impossibly high. Retrying does not help.
    Invalid,
    /// The server cannot be reached or is temporarily refusing commands. Retry later. From
    /// [`into_result`](crate::Done::into_result), this is the work's own error, so the work is probably unfinished.
    Unavailable,
    /// The server did not reply in time. Retry as for [`Unavailable`](Self::Unavailable).
    TimedOut,
    /// The credentials are wrong, or the user lacks the permission that the message names.
    Denied,
    /// The name is in use by another primitive, or one of the lock's keys has the wrong type. Nothing was written.
    /// Use another name. [`Error::other_kind`] tells which primitive.
    WrongKind,
    /// The key holds a value that is not a lock, or a lock that never expires. Waiting does not help: use another
    /// name or a [prefix](crate::ClientBuilder::prefix). The value may be an application's data.
    Foreign,
    /// The server is out of memory. Nothing was written.
    ///
    /// A client also refuses acquisitions with this error for 30 s if a `volatile-*` policy has little else to evict than
    /// locks. It concludes that from `INFO`, which it reads every 4 s, if the server evicts keys in one of these cases:
    ///
    /// - Fewer than 50 keys have an expiry, and at least as many have none. The refusal then continues for as long as that
    ///   is so, and over 95% of `maxmemory` is used.
    /// - Fewer than 1,000 keys have an expiry, and one of the client's holds has vanished before its deadline.
    ServerFull,
    /// The queue has reached [`max_waiters`](crate::Lock::max_waiters). Nothing was written. A wait with a time limit
    /// reports this as [`Busy`](Self::Busy).
    QueueFull,
    /// The client was closed, or this process is a forked child of the one that created it. Create a new client.
    ///
    /// As the result of work, it means that the work returned after a closing client had
    /// [asked it to stop](crate::Held::stop_requested), so it may be incomplete.
    Closed,
    /// The hold is lost. Stop the protected work. At a [barrier](crate::Barrier::wait), the party's place is lost.
    /// At a [latch](crate::Latch::wait), the latch has vanished without opening.
    Lost,
    /// The server sent a reply that this version does not understand. If an acquisition, a renewal or a release cannot
    /// decode its reply, the client also replaces the connection.
    Protocol,
    /// All [attempts](crate::Slot::attempts) of the slot have failed, or one was
    /// [asked to stop](crate::Lock::request_stop), so the work did not run. The message describes the last failure.
    /// [`Lock::retry_job`](crate::Lock::retry_job) allows another attempt, and so does a higher limit unless the run
    /// was stopped.
    Exhausted,
    /// An attempt has failed and the slot's [delay](crate::Slot::retry_after) has not passed, so the work did not run.
    TooSoon,
    /// The work returned after another client had [asked it to stop](crate::Held::stop_requested), so it may be incomplete.
    /// In a slot, its attempt has failed.
    Stopped,
    /// The lock was not acquired within [`max_wait`](crate::Lock::max_wait), because others hold it or wait for it.
    /// [`Error::busy`] has the details.
    Busy,
    /// The job is [paused](crate::Lock::pause_job), or was at the time of this occurrence, so the work did not run.
    Paused,
}

/// The operation that failed, from [`Error::phase`]. See [`Error`] for an example.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Phase {
    /// Connecting to the server.
    Connect,
    /// Subscribing to push messages before the first wait.
    Subscribe,
    /// Acquiring the lock or joining its queue.
    Acquire,
    /// Waiting in the queue.
    Wait,
    /// Claiming a grant, or adopting a hand-off.
    Claim,
    /// Confirming or extending a hold.
    Renew,
    /// Upgrading, downgrading, resizing a semaphore or changing a latch.
    Change,
    /// Releasing a hold.
    Release,
    /// Inspecting or listing locks, asking a holder to stop, releasing a lock by force, or checking a slot or a job.
    Inspect,
    /// Recording the result of a slot, or changing the record of a job.
    Record,
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

/// An error from this library.
///
/// The message names the lock and the cause, and never contains a password. Its wording can change between
/// versions, so match on [`kind`](Self::kind) instead.
///
/// The [`source`](std::error::Error::source) of a failed connection is an [`io::Error`]. For a TLS failure, it has the
/// kind [`InvalidData`](io::ErrorKind::InvalidData) and names the error of rustls, such as
/// `InvalidCertificate(UnknownIssuer)`. A loss has no source. Its reason is in the message, and in
/// [`lost_reason`](Self::lost_reason).
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let lock = client.lock("report")?;
/// match lock.no_wait().acquire().await {
///     Ok(guard) => println!("running with token {}", guard.token()),
///     Err(error) if error.kind() == leasehold::ErrorKind::Busy => println!("skipped: {error}"),
///     Err(error) if error.is_temporary() => eprintln!("will retry: {error}"),
///     Err(error) => eprintln!("giving up after {:?} in phase {:?}: {error}", error.kind(), error.phase()),
/// }
/// # Ok(()) }
/// ```
#[derive(Clone)]
pub struct Error(Box<Inner>);

#[derive(Clone)]
struct Inner {
    kind: ErrorKind,
    message: String,
    lock: Option<String>,
    context: Option<Context>,
    detail: Option<Detail>,
    may_have_run: bool,
    work: Work,
}

/// How far the work under the lock has got.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Work {
    Unknown,
    NotStarted,
    Finished,
}

/// The cause of an error, in a form that a program can inspect.
#[derive(Debug, Clone)]
pub(crate) enum Detail {
    Lost(LostReason),
    OtherKind(Kind),
    Busy(Box<Busy>),
    /// The wrapper keeps [`Error`] unwind safe, which holds because the cause is never changed.
    Io(Arc<AssertUnwindSafe<io::Error>>),
}

impl From<io::Error> for Detail {
    fn from(cause: io::Error) -> Self {
        Self::Io(Arc::new(AssertUnwindSafe(cause)))
    }
}

#[derive(Clone)]
struct Context {
    phase: Phase,
    address: String,
    elapsed: Duration,
}

impl Error {
    /// Returns the category of the error.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        self.0.kind
    }

    /// Returns `true` if the server was [unavailable](ErrorKind::Unavailable) or [too slow](ErrorKind::TimedOut), so
    /// that the same call may succeed later without intervention.
    ///
    /// It is `false` for a [busy](ErrorKind::Busy) lock, which is no fault of the server. A retry would defeat the limit.
    #[doc(alias("is_retryable", "is_transient"))]
    #[must_use]
    pub fn is_temporary(&self) -> bool {
        matches!(self.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut)
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Invalid, message)
    }

    pub(crate) fn from_busy(busy: Busy) -> Self {
        Self::new(ErrorKind::Busy, busy.to_string())
            .with_lock(busy.lock())
            .with_detail(Some(Detail::Busy(Box::new(busy))))
    }

    pub(crate) fn lost(reason: LostReason) -> Self {
        Self::lost_with(reason, format!("the lock was lost: {reason}"))
    }

    pub(crate) fn lost_with(reason: LostReason, message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Lost, message).with_detail(Some(Detail::Lost(reason)))
    }

    pub(crate) fn with_detail(mut self, detail: Option<Detail>) -> Self {
        self.0.detail = detail;
        self
    }

    pub(crate) fn with_may_have_run(mut self, may_have_run: bool) -> Self {
        self.0.may_have_run = may_have_run;
        self
    }

    pub(crate) fn before_work(mut self) -> Self {
        self.0.work = Work::NotStarted;
        self
    }

    pub(crate) fn after_finished_work(mut self) -> Self {
        self.0.work = Work::Finished;
        self
    }

    pub(crate) fn with_lock(mut self, lock: &str) -> Self {
        self.0.lock = Some(lock.to_owned());
        self
    }

    pub(crate) fn at(mut self, phase: Phase, address: &str, elapsed: Duration) -> Self {
        self.0.context = Some(Context { phase, address: address.to_owned(), elapsed });
        self
    }

    /// Returns the holder and the position in the queue, if the kind is [`ErrorKind::Busy`]. See [`Busy`] for an example.
    #[must_use]
    pub fn busy(&self) -> Option<&Busy> {
        match &self.0.detail {
            Some(Detail::Busy(busy)) => Some(busy),
            _ => None,
        }
    }

    /// Returns `true` if the work under [this lock](Self::lock) has returned its output, and only a later step has failed,
    /// such as the release. With [`ErrorKind::Lost`], the work may have overlapped with another holder's.
    ///
    /// The work's effects have happened, so do not report it as failed or run it again. If it is `false`, the work may have
    /// been dropped at any await, or have returned early at a [request to stop](crate::Held::stop_requested).
    ///
    /// An error that enclosing work passes on from a nested call still describes the nested work. If you nest locks, also
    /// compare the [name](Self::lock).
    #[must_use]
    pub fn is_work_finished(&self) -> bool {
        self.0.work == Work::Finished
    }

    /// Returns why the hold was lost, if the kind is [`ErrorKind::Lost`].
    #[must_use]
    pub fn lost_reason(&self) -> Option<LostReason> {
        match self.0.detail {
            Some(Detail::Lost(reason)) => Some(reason),
            _ => None,
        }
    }

    /// Creates an error, for example to test how your code handles one. [`LostReason`] also converts into an error.
    ///
    /// ```
    /// use leasehold::{Error, ErrorKind};
    ///
    /// let error = Error::new(ErrorKind::Unavailable, "the server is restarting");
    /// assert!(error.is_temporary());
    /// ```
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        let message = message.into();
        Self(Box::new(Inner {
            kind,
            message,
            lock: None,
            context: None,
            detail: None,
            may_have_run: false,
            work: Work::Unknown,
        }))
    }

    /// Returns the lock's name, including the prefix, if the error concerns a lock.
    #[must_use]
    pub fn lock(&self) -> Option<&str> {
        self.0.lock.as_deref()
    }

    /// Returns the operation that failed, or `None` if the error occurred before anything was sent.
    #[must_use]
    pub fn phase(&self) -> Option<Phase> {
        self.0.context.as_ref().map(|context| context.phase)
    }

    /// Returns the server's host and port, or its socket's path. With Sentinel or Cluster these are the seeds, and only
    /// the message names the server that failed.
    #[must_use]
    pub fn address(&self) -> Option<&str> {
        self.0.context.as_ref().map(|context| &*context.address)
    }

    /// Returns how long the call had been running.
    #[must_use]
    pub fn elapsed(&self) -> Option<Duration> {
        self.0.context.as_ref().map(|context| context.elapsed)
    }

    /// Returns the primitive that uses the name, if that caused an error of the kind [`ErrorKind::WrongKind`].
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let client = leasehold::memory::Store::new().client();
    /// let _reader = client.rw_lock("schema")?.read().await?;
    /// let error = client.lock("schema")?.no_wait().acquire().await.unwrap_err();
    /// assert_eq!(error.other_kind(), Some(leasehold::Kind::RwLock));
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn other_kind(&self) -> Option<Kind> {
        match self.0.detail {
            Some(Detail::OtherKind(kind)) => Some(kind),
            _ => None,
        }
    }

    /// Returns `false` only if the request certainly had no effect on the server.
    ///
    /// Whatever a failed acquisition may have written is removed in the background, or expires within one lease.
    #[must_use]
    pub fn may_have_changed_server(&self) -> bool {
        self.0.may_have_run
    }
}

impl From<LostReason> for Error {
    fn from(reason: LostReason) -> Self {
        Self::lost(reason)
    }
}

/// Lets work that returns an [`io::Result`] use [`Done::into_result`](crate::Done::into_result).
/// `io::Error::downcast` returns the original.
impl From<Error> for io::Error {
    fn from(error: Error) -> Self {
        let kind = match error.kind() {
            ErrorKind::Invalid => io::ErrorKind::InvalidInput,
            ErrorKind::TimedOut => io::ErrorKind::TimedOut,
            ErrorKind::Denied => io::ErrorKind::PermissionDenied,
            ErrorKind::Busy => io::ErrorKind::ResourceBusy,
            _ => io::ErrorKind::Other,
        };
        Self::new(kind, error)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let inner = &*self.0;
        if let Some(lock) = &inner.lock {
            write!(f, "lock {lock:?}: ")?;
        }
        if self.is_work_finished() {
            f.write_str("the work finished, but ")?;
        }
        f.write_str(&inner.message)?;
        match inner.work {
            _ if !self.may_have_changed_server() => Ok(()),
            // The client undoes the request, so the reader needs to know only what has become of the work.
            Work::NotStarted => f.write_str("; no work has started under this lock"),
            Work::Unknown | Work::Finished => f.write_str("; the request may have been applied"),
        }
    }
}

impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Error({:?}: {self})", self.kind())
    }
}

impl std::error::Error for Error {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self.0.detail.as_ref()? {
            Detail::Io(cause) => Some(&cause.0),
            Detail::Lost(_) | Detail::OtherKind(_) | Detail::Busy(_) => None,
        }
    }
}

#[cfg(test)]
mod tests;

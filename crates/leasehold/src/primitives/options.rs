//! The options of a [`Lock`].

use std::sync::Arc;
use std::time::Duration;

use super::lock::Lock;
use crate::base::holder_info;
use crate::engine::Patience;
use crate::lease::LeaseKind;
use crate::types::{Busy, Error, limits};

/// # Options
///
/// Each method returns a handle with the option set, and sends nothing.
impl Lock {
    /// Returns a handle whose calls wait for the lock for at most `limit` each, and then fail with
    /// [`ErrorKind::Busy`](crate::ErrorKind::Busy). By default there is no limit. With a limit of zero, a call only
    /// tries the lock.
    ///
    /// It borrows this handle, so it suits a single call as well as a handle that is stored. A future borrows its
    /// handle, so bind the handle to a variable before `select!` or `join!`. To limit the work instead of the wait, use
    /// [`max_hold`](Self::max_hold).
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let lock = &client.lock("lock:product:7")?;
    /// for order in 1..=3 {
    ///     let guard = lock.max_wait(std::time::Duration::from_secs(1)).acquire().await?;
    ///     println!("order {order} has token {}", guard.token());
    ///     guard.release().await?.into_result()?;
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # At the limit
    ///
    /// The waiter asks the server to remove it unless it has been granted the lock, and accepts a grant that came first.
    /// Overload therefore costs waiting time and not throughput, but a call can end after its limit:
    ///
    /// - A connected client returns at most four round trips later, or five on a quorum. A multi-lock needs one more for
    ///   each remaining lock, and [concurrent calls](Self::no_wait) with a limit of zero can need one more too.
    /// - A server that does not reply extends the call by at most 0.5 s and five round trips, plus the
    ///   [acknowledgement's timeout](crate::Ack::timeout) if the count of replicas is fixed. The 0.5 s do not include time in
    ///   which the caller's runtime is blocked or short of CPU time.
    /// - A server that is late with this call's reply, but answers other requests, gets up to one
    ///   [command timeout](crate::ClientBuilder::command_timeout) more.
    ///
    /// These bounds hold for every limit, including zero, so the limit can be whatever is left of a deadline. If the client
    /// [waits for replicas](crate::Ack), a round trip includes the wait for the slowest one. A replica that is 0.8 s behind can
    /// therefore add 4 s.
    ///
    /// The limit does not cover the release after the work, which takes about 3 s if the server does not reply.
    ///
    /// `Busy` means that a reply from about the time of the limit showed another holder. Without such a reply, the call
    /// fails with the outage, such as [`TimedOut`](crate::ErrorKind::TimedOut). Against a healthy server the result is
    /// the hold or `Busy`, however short the limit.
    ///
    /// The limit also shortens the delay of the release after a [cancelled `run`](Self::run).
    ///
    /// # Overload
    ///
    /// If the server cannot keep up with this client's requests, a call waits in the client, within the bounds above. If
    /// its request is never sent, it fails with [`TimedOut`](crate::ErrorKind::TimedOut).
    ///
    /// While more calls arrive than a lock can serve, its queue grows until the waiters reach their limits. Callers
    /// with a shorter limit than the others then always give up before their turn, so give all callers the same limit.
    ///
    /// If most calls give up under a heavy load, the lock is *hot*. Its calls then wait in the client, clients take turns,
    /// and [`Busy`] may name no holder. See "Hot locks" in the manual's guarantees.
    ///
    /// A writer, or a request for several permits, has to wait at the head of the queue until enough smaller holds have
    /// ended. If it reaches its limit there, the client remembers its place for a minute. The client's next call that
    /// has a limit and asks for the same share of that primitive starts from that place. The place is not passed on if
    /// you drop the future instead of using this option, or if you set [`max_waiters`](Self::max_waiters). Large
    /// requests can then starve.
    ///
    /// A new client first waits up to 3 s for a server that has only just started. That time does not count towards the limit.
    #[doc(alias("try_lock_for", "lock_timeout", "timeout", "waitTime"))]
    #[must_use = "this returns a new handle and leaves the original unchanged"]
    pub fn max_wait(&self, limit: Duration) -> Self {
        Self { patience: Patience::Limited(limit), ..self.clone() }.with(|spec| spec.max_wait = Some(limit))
    }

    /// Returns a handle whose calls fail with [`ErrorKind::Busy`](crate::ErrorKind::Busy) unless the lock is free and has
    /// no waiters. See [`Error`] for an example.
    ///
    /// An acquisition then sends one command, and fails if the server cannot be reached in three attempts. A missing
    /// reply is never reported as busy, and anything that the request may have written is removed in the background.
    ///
    /// Each attempt gets the whole [command timeout](crate::ClientBuilder::command_timeout), so the call outlasts a short
    /// stall of the server. It waits as long for an overloaded server. After a timeout on the same name, it first waits
    /// up to one more command timeout for the cleanup of that call. A caller with a deadline should use
    /// [`max_wait`](Self::max_wait) instead, also with zero. Both wait for a server that has only just started.
    ///
    /// A client's concurrent calls for one exclusive lock share their requests, also with a `max_wait` of zero. A call that begins
    /// during a request waits for the next one, so a hold that had already ended cannot refuse it. That wait normally takes a round
    /// trip, or two if the next request acquires the lock. A call that is not polled delays the others by 100 ms, and each further one
    /// in a row by twice as much. The wait counts towards the time of the three attempts.
    #[doc(alias("try_lock", "tryLock"))]
    #[must_use = "this returns a new handle and leaves the original unchanged"]
    pub fn no_wait(&self) -> Self {
        Self { patience: Patience::NoWait, ..self.clone() }.with(|spec| spec.max_wait = None)
    }

    /// Renews each hold every third of `lease` while its guard lives. Holds are also renewed by default, with the client's
    /// [`lease`](crate::ClientBuilder::lease). Unlike the default lease, `lease` never grows.
    ///
    /// The lease is how long the lock stays taken after its holder crashes. A hold survives a round-trip time of up to a
    /// quarter of the lease, and normally an outage shorter than half of it. See "Outages" in the manual's guarantees.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if `lease` is below 200 ms or above 24 h.
    #[doc(alias("watchdog"))]
    pub fn renewed(self, lease: Duration) -> Result<Self, Error> {
        self.with_lease(lease, LeaseKind::Renewed)
    }

    /// Limits how long a hold may last, which bounds the effect of a job that hangs. By default there is no limit.
    ///
    /// At the limit the hold is lost with [`LostReason::MaxHold`](crate::LostReason::MaxHold), and released.
    ///
    /// It also caps a renewed lease at `limit` plus 6 s, so the lock is free at most that long after its holder crashes.
    /// The cap is never below [`min_hold`](Self::min_hold), and does not limit [`extend_to`](crate::Guard::extend_to).
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if `limit` is below 200 ms.
    #[doc(alias("lockAtMostFor"))]
    pub fn max_hold(self, limit: Duration) -> Result<Self, Error> {
        limits::check("max_hold", limit, limits::MAX_HOLDS).map_err(|message| self.invalid(message))?;
        Ok(self.with(|spec| spec.max_hold = Some(limit)))
    }

    /// Ends a hold that goes for `limit` without a call to [`progress`](crate::Held::progress), counted from its
    /// acquisition or the last call. By default a hold needs no progress.
    ///
    /// Renewal then stops, and the hold is lost with [`LostReason::Stalled`](crate::LostReason::Stalled) and released.
    /// Unlike [`max_hold`](Self::max_hold), this does not limit a job that is slow but still working.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if `limit` is below 200 ms.
    #[doc(alias("heartbeat"))]
    pub fn stall_after(self, limit: Duration) -> Result<Self, Error> {
        limits::check("stall_after", limit, limits::MAX_HOLDS).map_err(|message| self.invalid(message))?;
        Ok(self.with(|spec| spec.stall_after = Some(limit)))
    }

    /// Sets the label that other clients see while a hold lasts. The default is the client's
    /// [`label`](crate::ClientBuilder::label).
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if it is longer than 32 bytes or has a control character.
    pub fn label(self, label: &str) -> Result<Self, Error> {
        limits::check_label(label).map_err(|message| self.invalid(message))?;
        Ok(self.with(|spec| spec.holder_info = holder_info::encode(label)))
    }

    /// Ends each hold after `lease`, unless it is released earlier or [extended](crate::Guard::extend_to).
    ///
    /// To keep the lock taken after a release, use [`min_hold`](Self::min_hold).
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if `lease` is below 200 ms or above 24 h.
    #[doc(alias("leaseTime", "ttl"))]
    pub fn fixed(self, lease: Duration) -> Result<Self, Error> {
        self.with_lease(lease, LeaseKind::Fixed)
    }

    fn with_lease(self, lease: Duration, kind: LeaseKind) -> Result<Self, Error> {
        limits::check("the lease", lease, limits::LEASES).map_err(|message| self.invalid(message))?;
        Ok(self.with(|spec| {
            spec.uncapped_lease = lease;
            spec.lease_kind = kind;
            spec.lease_may_grow = false;
            spec.has_default_election_lease = false;
        }))
    }

    /// Keeps the lock reserved until `minimum` after its acquisition, even if it is released earlier.
    ///
    /// Use this for a job that each machine starts by its own clock, so that a late machine does not run it again.
    /// The reservation cannot be released by force. A holder that crashes leaves no reservation, so choose a lease
    /// that is at least as long.
    /// It also blocks the retry of a failed run, so prefer [`once`](Self::once), which records the result.
    ///
    /// If the client [waits for replicas](crate::Ack), the release waits until they have the
    /// reservation. If they do not, its outcome is [`Unknown`](crate::Outcome::Unknown), and the client keeps trying.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if `minimum` is above 24 h.
    #[doc(alias("lockAtLeastFor"))]
    pub fn min_hold(self, minimum: Duration) -> Result<Self, Error> {
        limits::check("min_hold", minimum, limits::MIN_HOLDS).map_err(|message| self.invalid(message))?;
        Ok(self.with(|spec| spec.min_hold = minimum))
    }

    /// Makes this handle fail instead of joining a queue that already has `limit` waiters. By default there is no limit.
    ///
    /// [`acquire`](Self::acquire) then returns [`ErrorKind::QueueFull`](crate::ErrorKind::QueueFull), or with
    /// [`max_wait`](Self::max_wait) a busy error that has [`is_queue_full`](Busy::is_queue_full) set.
    /// Queued waiters keep their positions. Waiters of disconnected clients do not count, but in a queue of more than 32
    /// the server finds them by sampling, and can miss a few. Calls that wait in the client for a
    /// [hot](Self::max_wait) lock count too, by an estimate. Even then, a refusal means that another call was still waiting
    /// after this one began. When the lock stops being hot, those calls join the queue, which can exceed `limit` until
    /// they are served.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if `limit` is zero.
    pub fn max_waiters(self, limit: u32) -> Result<Self, Error> {
        if limit == 0 {
            return Err(
                self.invalid("max_waiters must be at least 1; use `no_wait` to never wait".to_owned())
            );
        }
        Ok(self.with(|spec| spec.max_waiters = limit))
    }

    /// Sets the `class` label of this handle's metrics, such as `orders` for all locks on orders.
    ///
    /// Use only a few distinct values, because a recorder keeps each of them.
    #[cfg(feature = "metrics")]
    #[cfg_attr(docsrs, doc(cfg(feature = "metrics")))]
    #[must_use]
    pub fn metrics_class(self, class: &str) -> Self {
        self.with(|spec| spec.class.name = Some(class.into()))
    }

    /// Calls `callback` in the waiting task when an acquisition has to wait, and when the holder or the position in the
    /// queue changes.
    ///
    /// It is meant for progress messages and causes no extra commands. An update can therefore be 30 s late, and is
    /// only reported for the first of a client's waiters.
    #[must_use]
    pub fn on_wait(self, callback: impl Fn(&Busy) + Send + Sync + 'static) -> Self {
        Self { on_wait: Some(Arc::new(callback)), ..self }
    }

    /// Adds `first` before the user's [`on_wait`](Self::on_wait) callback.
    pub(super) fn also_on_wait(mut self, first: impl Fn(&Busy) + Send + Sync + 'static) -> Self {
        let second = self.on_wait.take();
        self.on_wait(move |busy| {
            first(busy);
            if let Some(second) = &second {
                second(busy);
            }
        })
    }

    /// Makes a waiter confirm its full lease with the server before it gets the guard, which adds a round trip.
    ///
    /// By default a waiter starts at once with a short first lease (a sixth of the lease, between 1 s and 5 s), and
    /// gets the full lease about 80 ms later. Use this option if the work needs its
    /// [`remaining`](crate::Held::remaining) time from the start, or will [hand off](crate::Guard::hand_off) the hold.
    /// Fixed leases are always confirmed first, and so is every hold of a client that [waits for replicas](crate::Ack).
    #[must_use]
    pub fn confirm_first(self) -> Self {
        self.with(|spec| spec.confirm_first = true)
    }

    /// Hides the holder's process, host and label from other clients. A later [`label`](Self::label) undoes this.
    #[must_use]
    pub fn anonymous(self) -> Self {
        self.with(|spec| spec.holder_info.clear())
    }
}

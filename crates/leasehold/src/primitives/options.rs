//! The options of a lock's handle: on which terms it is asked for and held.

use std::sync::Arc;
use std::time::Duration;

use super::lock::Lock;
use crate::base::holder_info;
use crate::lease::Kind;
use crate::types::busy::Busy;
use crate::types::error::Error;
use crate::types::limits;

impl Lock {
    /// A hold that is renewed while its guard lives, every third of `lease`.
    ///
    /// The lease is how long the lock stays taken after its holder died. A hold survives a server outage that is
    /// shorter than half of the lease, and a slow link whose round trip is at most a quarter of it. Default: 30 s, or
    /// the client's [`lease`](crate::ClientBuilder::lease).
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) below 200 ms or above 24 h.
    pub fn renewed(self, lease: Duration) -> Result<Self, Error> {
        self.with_lease(lease, Kind::Renewed)
    }

    /// A hold that is never renewed: it ends `lease` after it began, unless [`extend_to`](crate::Guard::extend_to) moves its
    /// end, and at once when its guard is dropped or released. For a lock that is to stay taken:
    /// [`min_hold`](Self::min_hold).
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) below 200 ms or above 24 h.
    pub fn fixed(self, lease: Duration) -> Result<Self, Error> {
        self.with_lease(lease, Kind::Fixed)
    }

    fn with_lease(self, lease: Duration, kind: Kind) -> Result<Self, Error> {
        limits::check_lease(lease).map_err(|text| self.invalid(text))?;
        Ok(self.with(|spec| (spec.lease, spec.kind) = (lease, kind)))
    }

    /// The longest time that a hold may last, renewed or not: then it is lost, with
    /// [`LostReason::MaxHold`](crate::LostReason::MaxHold), and released. It bounds what work that
    /// hangs can do to everyone else. Default: none.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) below 200 ms.
    pub fn max_hold(self, limit: Duration) -> Result<Self, Error> {
        limits::check_max_hold(limit).map_err(|text| self.invalid(text))?;
        Ok(self.with(|spec| spec.max_hold = Some(limit)))
    }

    /// The shortest time that the lock stays taken: released earlier, it rests, and nobody gets it before.
    ///
    /// For jobs that each machine starts by its own clock: the one whose clock is late must find the lock
    /// taken although the work is done. A hold that is not released, because its process died or its lease
    /// ended, does not rest: take a lease as long. A rest cannot be ended by force. Default: none.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) above 24 h.
    pub fn min_hold(self, shortest: Duration) -> Result<Self, Error> {
        limits::check_min_hold(shortest).map_err(|text| self.invalid(text))?;
        Ok(self.with(|spec| spec.min_hold = shortest))
    }

    /// How many may wait for the lock. Whoever would be one more is told at once that the queue is full,
    /// and nothing is written: [`acquire`](Self::acquire) fails with
    /// [`ErrorKind::QueueFull`](crate::ErrorKind::QueueFull), [`acquire_within`](Self::acquire_within)
    /// answers [`Busy`](crate::Busy), which [says so](crate::Busy::is_queue_full). Who is in the queue
    /// keeps its place, and whose client is gone does not count. The limit is this handle's own: others may wait
    /// by another one. Default: none.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) for zero: [`try_acquire`](Self::try_acquire) never
    /// waits.
    pub fn max_waiters(self, limit: u32) -> Result<Self, Error> {
        limits::check_max_waiters(limit).map_err(|text| self.invalid(text))?;
        Ok(self.with(|spec| spec.max_waiters = limit))
    }

    /// Whoever waited begins with the whole lease, confirmed by the server: one round trip later.
    ///
    /// By default a renewed hold that was waited for begins at once, with a shorter first lease: a sixth of
    /// the lease, at least 1 s and at most 5 s. It gets the full lease about 100 ms later. This is for work
    /// that needs [`remaining`](crate::Held::remaining) time from the start, or is to
    /// [hand the hold off](crate::Guard::hand_off). Fixed holds always begin so.
    #[must_use]
    pub fn confirm_first(self) -> Self {
        self.with(|spec| spec.confirm_first = true)
    }

    /// A few words for others to see while this handle's holds last: what the lock is held for.
    /// Default: the client's [`label`](crate::ClientBuilder::label).
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) above 32 bytes or with control characters.
    pub fn label(self, label: &str) -> Result<Self, Error> {
        holder_info::check_label(label).map_err(|text| self.invalid(text))?;
        Ok(self.with(|spec| spec.who = holder_info::text(label)))
    }

    /// Its holds do not tell their process, host and label. Owner, token, age and lease
    /// are still to be seen. A later [`label`](Self::label) undoes it.
    #[must_use]
    pub fn anonymous(self) -> Self {
        self.with(|spec| spec.who.clear())
    }

    /// Calls `tell` when an acquisition of this handle has to wait, and again when the lock has another
    /// holder or the waiter another place: for a line on a screen. The server is asked no more often for
    /// it, so that it can be 30 s late, and behind other waiters of this client until it is the first of them. Default:
    /// nobody is told.
    ///
    /// It is called within the waiting task, which goes on when it returns.
    #[must_use]
    pub fn on_wait(self, tell: impl Fn(&Busy) + Send + Sync + 'static) -> Self {
        Self { on_wait: Some(Arc::new(tell)), ..self }
    }

    /// What this handle's acquisitions and holds are told apart by in the metrics: their label `class`.
    /// One of a few words, `orders` for all locks on orders; a recorder keeps every value that it was ever
    /// told. Default: no label.
    #[cfg(feature = "metrics")]
    #[cfg_attr(docsrs, doc(cfg(feature = "metrics")))]
    #[must_use]
    pub fn metrics_class(self, class: &str) -> Self {
        self.with(|spec| spec.class = crate::base::metrics::Class::new(class))
    }
}

//! The exclusive lock: a name plus options.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use tracing::Instrument as _;

use crate::attempt::Attempt;
use crate::busy::Busy;
use crate::error::{Error, ErrorKind};
use crate::guard::{Guard, Owner};
use crate::hand_off::HandOff;
use crate::hold::{self, Core, Spec, Tell, Tried, Waited};
use crate::inspect::{Evicted, Seen};
use crate::key::Keys;
use crate::lease::Kind;
use crate::metrics::Acquisition;
use crate::server::Share;
use crate::{options, scope, who};

/// A lock: a name plus options. Cheap to clone; no command is sent when it is made.
///
/// From [`Client::lock`](crate::Client::lock). Options return a changed handle, so that a client can
/// share one and vary it.
#[derive(Clone)]
pub struct Lock {
    pub(crate) core: Arc<Core>,
    pub(crate) spec: Arc<Spec>,
    on_wait: Option<Arc<Tell>>,
}

impl Lock {
    pub(crate) fn new(core: Arc<Core>, keys: Keys, lease: Duration, label: &str) -> Self {
        Self { core, spec: Arc::new(Spec::new(keys, lease, who::text(label))), on_wait: None }
    }

    /// The same handle, for another share of the name: what every other kind is made of.
    pub(crate) fn for_share(&self, share: Share) -> Self {
        self.clone().with(|spec| spec.share = share)
    }

    /// The lock's key, prefix included.
    #[must_use]
    pub fn name(&self) -> &str {
        self.spec.keys.name()
    }

    // Options.

    /// A hold that is renewed while its guard lives, every third of `lease`.
    ///
    /// The lease is how long the lock stays taken after its holder died. A hold survives an outage of the server that
    /// is shorter than half of it; just after a hand-over, than half of the claim time
    /// ([`confirm_first`](Self::confirm_first)). A renewal waits for a tenth of the lease: so that has to be longer than
    /// the way to the server and back. Default: 30 s, or the client's [`lease`](crate::ClientBuilder::lease).
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) below 200 ms or above 24 h.
    pub fn renewed(self, lease: Duration) -> Result<Self, Error> {
        self.with_lease(lease, Kind::Renewed)
    }

    /// A hold that is never renewed: it ends `lease` after it began, unless [`extend_to`](Guard::extend_to) moves its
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
        options::check_lease(lease).map_err(|text| self.invalid(text))?;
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
        options::check_max_hold(limit).map_err(|text| self.invalid(text))?;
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
        options::check_min_hold(shortest).map_err(|text| self.invalid(text))?;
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
        options::check_max_waiters(limit).map_err(|text| self.invalid(text))?;
        Ok(self.with(|spec| spec.max_waiters = limit))
    }

    /// Whoever waited begins with the whole lease, confirmed by the server: one round trip later.
    ///
    /// By default a renewed hold that was waited for begins at once, with a shorter first lease: a sixth of
    /// the lease, at least 1 s and at most 5 s. The watchdog lengthens it before that is over. This is for work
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
        who::check_label(label).map_err(|text| self.invalid(text))?;
        Ok(self.with(|spec| spec.who = who::text(label)))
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
        self.with(|spec| spec.class = crate::metrics::Class::new(class))
    }

    fn with(self, change: impl FnOnce(&mut Spec)) -> Self {
        let mut spec = Spec::clone(&self.spec);
        change(&mut spec);
        Self { core: self.core, spec: Arc::new(spec), on_wait: self.on_wait }
    }

    pub(crate) fn invalid(&self, text: String) -> Error {
        Error::invalid(text).with_lock(self.name())
    }

    // Acquiring.

    /// Takes the lock if it is free and nobody's turn, and says who has it otherwise. One command.
    ///
    /// # Errors
    ///
    /// When the server cannot be asked after three tries, or refuses. A server that does not answer
    /// is an error, never an answer: what it may have done is undone in the background.
    ///
    /// # Cancel safety
    ///
    /// A dropped future leaves neither lock nor queue entry once the server has answered; what a
    /// request still on the wire can do is bounded by one lease and never renewed.
    pub async fn try_acquire(&self) -> Result<Attempt, Error> {
        // By hand: the attribute copies the whole future, also where nobody listens.
        let span = tracing::debug_span!("try_acquire", lock = self.name());
        if span.is_disabled() {
            self.enter_or_try().await
        } else {
            Box::pin(self.enter_or_try()).instrument(span).await
        }
    }

    async fn enter_or_try(&self) -> Result<Attempt, Error> {
        if let Some(entered) = scope::enter(&self.core, &self.spec) {
            return entered.map(Attempt::Acquired);
        }
        let counted = Acquisition::begin(&self.spec.class);
        let ended = hold::attempt(&self.core.shared, &self.spec).await.map(|tried| match tried {
            Tried::Held(record) => Attempt::Acquired(Guard::new(self.core.clone(), record)),
            Tried::Busy(busy) => Attempt::Busy(busy),
        });
        counted.end(outcome(&ended));
        ended
    }

    /// Waits for the lock: first come, first served, without polling.
    ///
    /// While the server cannot be reached it goes on trying, with growing delays.
    ///
    /// # Errors
    ///
    /// When the server refuses for good, the name holds something that is no lock, the queue is as long as
    /// [`max_waiters`](Self::max_waiters) allows, or the client is closed.
    ///
    /// # Cancel safety
    ///
    /// As [`try_acquire`](Self::try_acquire). The place in the queue is given up.
    pub async fn acquire(&self) -> Result<Guard, Error> {
        // By hand: the attribute keeps room for a second span, and there may be 100,000 who wait.
        let span = tracing::debug_span!("acquire", lock = self.name());
        self.enter_or_wait().instrument(span).await
    }

    async fn enter_or_wait(&self) -> Result<Guard, Error> {
        if let Some(entered) = scope::enter(&self.core, &self.spec) {
            return entered;
        }
        match self.wait(None).await? {
            Attempt::Acquired(guard) => Ok(guard),
            Attempt::Busy(busy) => Err(Error::timed_out(busy.to_string()).with_lock(self.name())),
        }
    }

    /// Waits for the lock as [`acquire`](Self::acquire) does, but `within` this time at the most.
    /// [`Busy`](crate::Busy) says who had it, and which place in the queue had been reached, when the server was last
    /// asked for this waiter: where others of this client stand before it, that may be when it came.
    ///
    /// # Errors
    ///
    /// As [`acquire`](Self::acquire); and when the server could not be asked when the time was over,
    /// with the phase that the time-out struck in. [`ErrorKind::Invalid`](crate::ErrorKind::Invalid)
    /// for a time of zero.
    ///
    /// # Cancel safety
    ///
    /// As [`acquire`](Self::acquire).
    #[tracing::instrument(level = "debug", skip_all, fields(lock = self.name(), ?within))]
    pub async fn acquire_within(&self, within: Duration) -> Result<Attempt, Error> {
        options::check_wait(within).map_err(|text| self.invalid(text))?;
        if let Some(entered) = scope::enter(&self.core, &self.spec) {
            return entered.map(Attempt::Acquired);
        }
        self.wait(Some(within)).await
    }

    async fn wait(&self, within: Option<Duration>) -> Result<Attempt, Error> {
        let counted = Acquisition::begin(&self.spec.class);
        let waited = hold::wait(&self.core.shared, &self.spec, within, self.on_wait.as_deref()).await;
        let ended = waited.map(|waited| match waited {
            Waited::Held(record) => Attempt::Acquired(Guard::new(self.core.clone(), record)),
            Waited::Busy(busy) => Attempt::Busy(busy),
        });
        counted.end(outcome(&ended));
        ended
    }

    /// Enters a hold again: one more guard, the same token, no command. The owner handle comes from
    /// [`Guard::owner`].
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Lost`](crate::ErrorKind::Lost) when the owner's hold is lost, and
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) when it was released, or is of another lock:
    /// an owner is good for one hold.
    pub fn acquire_as(&self, owner: &Owner) -> Result<Guard, Error> {
        if owner.is_of(&self.spec.keys) {
            owner.enter()
        } else {
            Err(self.invalid(format!("this owner holds {:?}", owner.lock())))
        }
    }

    /// Takes over a hold that another process [handed off](Guard::hand_off), by one command. It was
    /// never free in between, and from now on it is this handle's: with its lease from now on (or the
    /// old end, if that is later), with its kind, its label, and a larger fencing token. The giver's late
    /// writes are refused wherever the new token was seen.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Lost`](crate::ErrorKind::Lost) when the hold is over, or somebody else has adopted it;
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) when it is of another lock. Otherwise the server
    /// could not be asked after three tries, or refuses. If it cannot have changed, the hold can still be
    /// adopted; if it may have, the lock is released in the background.
    ///
    /// # Cancel safety
    ///
    /// As [`try_acquire`](Self::try_acquire): if the future is dropped when the server had done it, the lock
    /// is released.
    #[tracing::instrument(level = "debug", skip_all, fields(lock = self.name()))]
    pub async fn adopt(&self, given: &HandOff) -> Result<Guard, Error> {
        if given.lock() != self.name() {
            return Err(self.invalid(format!("this hand-off is of {:?}", given.lock())));
        }
        let counted = Acquisition::begin(&self.spec.class);
        let adopted = hold::adopt(&self.core.shared, &self.spec, given).await;
        counted.end(if adopted.is_ok() { "acquired" } else { "failed" });
        Ok(Guard::new(self.core.clone(), adopted?))
    }

    /// Waits until this waiter's turn comes, and passes it on at once.
    ///
    /// It says that everyone who held or waited before has had the lock; not that nobody holds it
    /// now.
    ///
    /// # Errors
    ///
    /// As [`acquire`](Self::acquire); and [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) within a
    /// [scope](crate::Held::scope) of the lock.
    ///
    /// # Cancel safety
    ///
    /// As [`acquire`](Self::acquire).
    #[tracing::instrument(level = "debug", skip_all, fields(lock = self.name()))]
    pub async fn wait_until_free(&self) -> Result<(), Error> {
        if scope::enter(&self.core, &self.spec).is_some() {
            return Err(self.invalid("it is held by the scope that would wait for it".to_owned()));
        }
        hold::until_free(&self.core.shared, &self.spec, None).await.map(drop)
    }

    // Looking in from outside.

    /// Who holds the lock, since when, until when, and how many wait. One command; changes nothing.
    ///
    /// # Errors
    ///
    /// When the server cannot be asked after three tries, or refuses: never mistaken for a free lock.
    ///
    /// # Cancel safety
    ///
    /// Safe: it changes nothing.
    pub async fn inspect(&self) -> Result<Seen, Error> {
        crate::inspect::look(&self.core.shared, &self.spec.keys).await
    }

    /// Ends exactly the hold, or removes exactly the foreign record, that was seen; if it is another
    /// by now, nothing changes. The next waiter is served. The holder that is evicted is told at once if its hold is
    /// older than a second, or its client has waited in the last minute; else, and where the server cannot tell, at its
    /// next renewal. A foreign value is deleted, whatever it is.
    ///
    /// The evicted holder's work may still be running: only a fencing token stops its writes.
    ///
    /// # Errors
    ///
    /// When the server cannot be asked after three tries, or refuses. When an answer was lost and the hold is over by
    /// now, which this may have done or not. With many servers, when no majority of them says that it is over: the
    /// holder may have it still. [`ErrorKind::WrongKind`](crate::ErrorKind::WrongKind) when the name is a semaphore's or
    /// another kind's, whose holds are left alone.
    ///
    /// # Cancel safety
    ///
    /// The hold that was seen may or may not be over; no other is touched.
    pub async fn force_release(&self, seen: &Seen) -> Result<Evicted, Error> {
        crate::inspect::evict(&self.core.shared, &self.spec.keys, seen).await
    }
}

/// What an acquisition counts as.
fn outcome(ended: &Result<Attempt, Error>) -> &'static str {
    match ended {
        Ok(Attempt::Acquired(_)) => "acquired",
        Ok(Attempt::Busy(busy)) if busy.is_queue_full() => "queue_full",
        Ok(Attempt::Busy(_)) => "busy",
        Err(error) if error.kind() == ErrorKind::QueueFull => "queue_full",
        Err(_) => "failed",
    }
}

impl fmt::Debug for Lock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lock")
            .field("name", &self.name())
            .field("kind", &self.spec.kind)
            .field("lease", &self.spec.lease)
            .field("max_hold", &self.spec.max_hold)
            .finish_non_exhaustive()
    }
}

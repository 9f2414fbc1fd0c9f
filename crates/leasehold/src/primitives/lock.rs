//! The exclusive lock: a name plus options.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use tracing::level_filters::LevelFilter;
use tracing::{Instrument as _, Level, Span};

use crate::backend::api::Share;
use crate::base::holder_info;
use crate::base::key::Keys;
use crate::base::metrics::AcquireTimer;
use crate::engine::{self, Driver, OnWait, Spec, TryOutcome, WaitOutcome};
use crate::guard::attempt::Attempt;
use crate::guard::scope;
use crate::guard::single::{Guard, Owner};
use crate::primitives::inspect::{Evicted, Seen};
use crate::types::error::{Error, ErrorKind};
use crate::types::hand_off::HandOff;

/// A lock: a name plus options. Cheap to clone; no command is sent when it is made.
///
/// From [`Client::lock`](crate::Client::lock). Options return a changed handle, so that a client can
/// share one and vary it.
#[derive(Clone)]
pub struct Lock {
    pub(crate) driver: Arc<Driver>,
    pub(crate) spec: Arc<Spec>,
    pub(crate) on_wait: Option<Arc<OnWait>>,
}

impl Lock {
    pub(crate) fn new(driver: Arc<Driver>, keys: Keys, lease: Duration, label: &str) -> Self {
        Self { driver, spec: Arc::new(Spec::new(keys, lease, holder_info::text(label))), on_wait: None }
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

    pub(crate) fn with(self, change: impl FnOnce(&mut Spec)) -> Self {
        let mut spec = Spec::clone(&self.spec);
        change(&mut spec);
        Self { driver: self.driver, spec: Arc::new(spec), on_wait: self.on_wait }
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
        if is_traced() {
            let span = tracing::debug_span!("try_acquire", lock = self.name());
            Box::pin(self.enter_or_try().instrument(span)).await
        } else {
            self.enter_or_try().await
        }
    }

    async fn enter_or_try(&self) -> Result<Attempt, Error> {
        if let Some(entered) = scope::enter(&self.driver, &self.spec) {
            return entered.map(Attempt::Acquired);
        }
        let counted = AcquireTimer::begin(&self.spec.class);
        let ended = engine::attempt(&self.driver.context, &self.spec).await.map(|tried| match tried {
            TryOutcome::Held(record) => Attempt::Acquired(Guard::new(self.driver.clone(), record)),
            TryOutcome::Busy(busy) => Attempt::Busy(busy),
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
        // Not boxed where it is traced, unlike a try: there may be 100,000 who wait, and each would keep room for both.
        let span =
            if is_traced() { tracing::debug_span!("acquire", lock = self.name()) } else { Span::none() };
        self.enter_or_wait().instrument(span).await
    }

    async fn enter_or_wait(&self) -> Result<Guard, Error> {
        if let Some(entered) = scope::enter(&self.driver, &self.spec) {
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
    /// With [`Duration::ZERO`] it makes one try, like [`try_acquire`](Self::try_acquire).
    ///
    /// # Errors
    ///
    /// As [`acquire`](Self::acquire); and when the server could not be asked when the time was over,
    /// with the phase that the time-out struck in.
    ///
    /// # Cancel safety
    ///
    /// As [`acquire`](Self::acquire).
    #[tracing::instrument(level = "debug", skip_all, fields(lock = self.name(), ?within))]
    pub async fn acquire_within(&self, within: Duration) -> Result<Attempt, Error> {
        if within.is_zero() {
            return self.enter_or_try().await;
        }
        if let Some(entered) = scope::enter(&self.driver, &self.spec) {
            return entered.map(Attempt::Acquired);
        }
        self.wait(Some(within)).await
    }

    async fn wait(&self, within: Option<Duration>) -> Result<Attempt, Error> {
        let counted = AcquireTimer::begin(&self.spec.class);
        let waited = engine::wait(&self.driver.context, &self.spec, within, self.on_wait.as_deref()).await;
        let ended = waited.map(|waited| match waited {
            WaitOutcome::Held(record) => Attempt::Acquired(Guard::new(self.driver.clone(), record)),
            WaitOutcome::Busy(busy) => Attempt::Busy(busy),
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
        let counted = AcquireTimer::begin(&self.spec.class);
        let adopted = engine::adopt(&self.driver.context, &self.spec, given).await;
        counted.end(if adopted.is_ok() { "acquired" } else { "failed" });
        Ok(Guard::new(self.driver.clone(), adopted?))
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
        if scope::enter(&self.driver, &self.spec).is_some() {
            return Err(self.invalid("it is held by the scope that would wait for it".to_owned()));
        }
        engine::until_free(&self.driver.context, &self.spec, None).await.map(drop)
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
        crate::primitives::inspect::look(&self.driver.context, &self.spec.keys).await
    }

    /// Ends exactly the hold, or removes exactly the foreign record, that was seen; if it is another
    /// by now, nothing changes. The next waiter is served. The holder that is evicted is told at once if its hold is
    /// older than a second, or its client has waited in the last minute; else, and where the server cannot tell, at its
    /// next renewal. A foreign value is deleted, whatever it is; [`SeenForeign`](crate::SeenForeign) says how a
    /// large one is compared.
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
        crate::primitives::inspect::evict(&self.driver.context, &self.spec.keys, seen).await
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

/// Whether anybody may want the span of an acquisition. Not `#[instrument]`: it copies the whole future and keeps room for two
/// spans, also where nobody listens. And a span that is disabled still looks for a logger at every poll.
#[inline]
fn is_traced() -> bool {
    Level::DEBUG <= LevelFilter::current()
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

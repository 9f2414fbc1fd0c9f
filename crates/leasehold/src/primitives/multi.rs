//! Several locks as one.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use crate::base::clock::{self, Moment};
use crate::base::metrics::AcquireTimer;
use crate::base::outcome::{HoldState, LostReason};
use crate::engine::{self, TryAllOutcome, TryOutcome};
use crate::guard::attempt::Attempt;
use crate::guard::multi::{AllGuard, AllHeld};
use crate::guard::scope;
use crate::guard::single::Guard;
use crate::primitives::lock::Lock;
use crate::primitives::run::{Done, while_held};
use crate::types::busy::Busy;
use crate::types::error::Error;

/// So many locks at a time: they are taken by one script.
const MOST: usize = 64;

/// Several locks that are held together or not at all. Cheap to clone; no command is sent when it is made. From
/// [`Client::all`](crate::Client::all).
///
/// Where all of them are free they are taken by one command. Otherwise it waits for one after the other, always in
/// the order of their names: two that want some of the same never wait for each other. What it has by then it keeps
/// meanwhile. For work that can do with one lock, one is better.
///
/// ```no_run
/// # async fn doc(client: leasehold::Client) -> Result<(), leasehold::Error> {
/// let both = client.all(["account:1", "account:2"])?.acquire().await?;
/// // Each has a token of its own, for the store that checks it.
/// let _ = both.token("account:1");
/// both.release().await?;
/// # Ok(()) }
/// ```
#[derive(Clone)]
pub struct AllLocks {
    /// By name, each once.
    locks: Vec<Lock>,
}

/// The answer to a try of several locks.
#[derive(Debug)]
#[must_use = "a guard that is dropped releases the locks at once"]
pub enum AllAttempt {
    /// All are held.
    Acquired(AllGuard),
    /// None is: somebody has one of them.
    Busy(Busy),
}

impl AllAttempt {
    /// The guard, if there is one.
    #[must_use]
    pub fn acquired(self) -> Option<AllGuard> {
        match self {
            Self::Acquired(guard) => Some(guard),
            Self::Busy(_) => None,
        }
    }

    /// Whether somebody has one of them.
    #[must_use]
    pub fn is_busy(&self) -> bool {
        matches!(self, Self::Busy(_))
    }
}

impl AllLocks {
    pub(crate) fn new(mut locks: Vec<Lock>) -> Result<Self, Error> {
        locks.sort_by(|a, b| a.name().cmp(b.name()));
        if let Some(pair) = locks.windows(2).find(|pair| pair[0].name() == pair[1].name()) {
            return Err(pair[0].invalid("the name comes twice: it would wait for itself".to_owned()));
        } else if locks.is_empty() || locks.len() > MOST {
            return Err(Error::invalid(format!(
                "{} locks cannot be taken as one; 1 to {MOST} can",
                locks.len()
            )));
        }
        Ok(Self { locks })
    }

    /// The keys, prefix included, in the order in which they are waited for.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.locks.iter().map(Lock::name)
    }

    /// Each of them by itself, in the same order: to look at it, or to end a hold of it by force.
    pub fn locks(&self) -> impl Iterator<Item = &Lock> {
        self.locks.iter()
    }

    // Options.

    /// Holds that are renewed while their guard lives. As [`Lock::renewed`].
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) below 200 ms or above 24 h.
    pub fn renewed(self, lease: Duration) -> Result<Self, Error> {
        self.each(|lock| lock.renewed(lease))
    }

    /// Holds that end at their time. As [`Lock::fixed`]. The first one ends them all.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) below 200 ms or above 24 h.
    pub fn fixed(self, lease: Duration) -> Result<Self, Error> {
        self.each(|lock| lock.fixed(lease))
    }

    /// The longest time that the holds may last. As [`Lock::max_hold`].
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) below 200 ms.
    pub fn max_hold(self, limit: Duration) -> Result<Self, Error> {
        self.each(|lock| lock.max_hold(limit))
    }

    /// What they are held for, for others to see. As [`Lock::label`].
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) above 32 bytes or with control characters.
    pub fn label(self, label: &str) -> Result<Self, Error> {
        self.each(|lock| lock.label(label))
    }

    /// How many may wait for each. As [`Lock::max_waiters`].
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) for zero.
    pub fn max_waiters(self, limit: u32) -> Result<Self, Error> {
        self.each(|lock| lock.max_waiters(limit))
    }

    /// Tells who is in the way, when an acquisition has to wait for one of them. As [`Lock::on_wait`].
    #[must_use]
    pub fn on_wait(self, tell: impl Fn(&Busy) + Send + Sync + 'static) -> Self {
        let tell = Arc::new(tell);
        let told = |lock: Lock| {
            let tell = tell.clone();
            lock.on_wait(move |busy| tell(busy))
        };
        Self { locks: self.locks.into_iter().map(told).collect() }
    }

    /// The label `class` of their metrics, in which each of them counts. As [`Lock::metrics_class`].
    #[cfg(feature = "metrics")]
    #[cfg_attr(docsrs, doc(cfg(feature = "metrics")))]
    #[must_use]
    pub fn metrics_class(self, class: &str) -> Self {
        Self { locks: self.locks.into_iter().map(|lock| lock.metrics_class(class)).collect() }
    }

    fn each(self, change: impl Fn(Lock) -> Result<Lock, Error>) -> Result<Self, Error> {
        Ok(Self { locks: self.locks.into_iter().map(change).collect::<Result<_, _>>()? })
    }

    // Acquiring.

    /// Takes all of them if all are free, and says who has one otherwise.
    ///
    /// This is one command, except behind a proxy when the names have different hash tags. The locks are then tried
    /// in order, and released again at the first one that is busy.
    ///
    /// # Errors
    ///
    /// As [`Lock::try_acquire`]. None is held then.
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::try_acquire`].
    #[tracing::instrument(level = "debug", skip_all, fields(locks = ?self))]
    pub async fn try_acquire(&self) -> Result<AllAttempt, Error> {
        let counted = self.count();
        let ended = self.attempt().await;
        let outcome = match &ended {
            Ok(AllAttempt::Acquired(_)) => "acquired",
            Ok(AllAttempt::Busy(_)) => "busy",
            Err(_) => "failed",
        };
        for one in counted {
            one.end(outcome);
        }
        ended
    }

    /// One acquisition for each lock, as the metrics have it.
    fn count(&self) -> Vec<AcquireTimer<'_>> {
        self.locks.iter().map(|lock| AcquireTimer::begin(&lock.spec.class)).collect()
    }

    async fn attempt(&self) -> Result<AllAttempt, Error> {
        let driver = &self.locks[0].driver;
        let (mut guards, mut specs) = (Vec::with_capacity(self.locks.len()), Vec::new());
        for lock in &self.locks {
            match scope::enter(driver, &lock.spec) {
                Some(entered) => guards.push(entered?),
                None => specs.push(lock.spec.clone()),
            }
        }
        let hold = |record| Guard::new(driver.clone(), record);
        let one_script = specs.iter().all(|spec| driver.context.backend.status(&spec.keys).can_mix_hash_tags)
            || specs.windows(2).all(|pair| pair[0].keys.hash_tag() == pair[1].keys.hash_tag());
        if one_script {
            match engine::attempt_all(&driver.context, &specs).await? {
                TryAllOutcome::Held(records) => {
                    guards.extend(records.into_iter().map(hold));
                    return Ok(AllAttempt::Acquired(AllGuard::new(guards)));
                }
                TryAllOutcome::Busy(busy) if busy.holder().is_some() => return Ok(AllAttempt::Busy(*busy)),
                // It has no holder but has waiters. They may be dead, and a try of that one lock skips those.
                TryAllOutcome::Busy(_) => {}
            }
        }
        for spec in &specs {
            match engine::attempt(&driver.context, spec).await? {
                TryOutcome::Held(record) => guards.push(hold(record)),
                TryOutcome::Busy(busy) => return Ok(AllAttempt::Busy(busy)),
            }
        }
        Ok(AllAttempt::Acquired(AllGuard::new(guards)))
    }

    /// Waits until it has all of them.
    ///
    /// # Errors
    ///
    /// As [`Lock::acquire`]; and [`ErrorKind::Lost`](crate::ErrorKind::Lost) when one was lost while it waited for
    /// another. None is held then.
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::acquire`], for each.
    #[tracing::instrument(level = "debug", skip_all, fields(locks = ?self))]
    pub async fn acquire(&self) -> Result<AllGuard, Error> {
        match self.wait(None).await? {
            AllAttempt::Acquired(all) => Ok(all),
            AllAttempt::Busy(busy) => Err(Error::timed_out(busy.to_string())),
        }
    }

    /// As [`acquire`](Self::acquire), but `within` this time at the most, for all together. With
    /// [`Duration::ZERO`] it makes one try.
    ///
    /// # Errors
    ///
    /// As [`Lock::acquire_within`] and [`acquire`](Self::acquire).
    ///
    /// # Cancel safety
    ///
    /// As [`acquire`](Self::acquire).
    #[tracing::instrument(level = "debug", skip_all, fields(locks = ?self, ?within))]
    pub async fn acquire_within(&self, within: Duration) -> Result<AllAttempt, Error> {
        if within.is_zero() {
            return self.try_acquire().await;
        }
        self.wait(Some(clock::now() + within)).await
    }

    /// Runs `work` with all of them, and releases them. As [`Lock::run`]: the work is dropped when the first of
    /// them is lost.
    ///
    /// # Errors
    ///
    /// As [`acquire`](Self::acquire) and [`Lock::run`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::run`].
    pub async fn run<F, W>(&self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(AllHeld) -> W,
        W: Future,
    {
        let guard = self.acquire().await?;
        match while_held(work(guard.held()), || guard.state(), guard.lost()).await {
            Ok(output) => Ok(Done { output, release: guard.release().await }),
            Err(reason) => Err(lost(&guard, reason)),
        }
    }

    async fn wait(&self, end: Option<Moment>) -> Result<AllAttempt, Error> {
        let counted = self.count();
        match until(end, self.attempt()).await {
            // From here on each lock's wait counts itself, and goes on trying where the server cannot be asked.
            None | Some(Ok(AllAttempt::Busy(_))) => counted.into_iter().for_each(AcquireTimer::forget),
            Some(Err(error)) if error.is_temporary() => counted.into_iter().for_each(AcquireTimer::forget),
            Some(ended) => {
                let outcome = if ended.is_ok() { "acquired" } else { "failed" };
                for one in counted {
                    one.end(outcome);
                }
                return ended;
            }
        }
        // Those that are left when this returns early are released by their drop, all in parallel.
        let mut guards = Vec::with_capacity(self.locks.len());
        for lock in &self.locks {
            let next = match end {
                None => lock.acquire().await?,
                Some(end) => {
                    // Not zero: that would be a try, which a silent server can stretch to three timeouts.
                    let left = end.since(clock::now()).max(Duration::from_millis(1));
                    match lock.acquire_within(left).await? {
                        Attempt::Acquired(guard) => guard,
                        Attempt::Busy(busy) => return Ok(AllAttempt::Busy(busy)),
                    }
                }
            };
            guards.push(next);
        }
        let all = AllGuard::new(guards);
        // One may have been lost while it waited for another. No answer is no loss: they are renewed like any other.
        match until(end, all.confirm()).await {
            Some(Err(error)) if !error.is_temporary() => Err(error),
            _ => match all.state() {
                HoldState::Lost(reason) => Err(lost(&all, reason)),
                _ => Ok(AllAttempt::Acquired(all)),
            },
        }
    }
}

/// `None`: it did not end before `end`.
async fn until<F: Future>(end: Option<Moment>, work: F) -> Option<F::Output> {
    match end {
        None => Some(work.await),
        Some(end) => tokio::time::timeout(end.since(clock::now()), work).await.ok(),
    }
}

fn lost(all: &AllHeld, reason: LostReason) -> Error {
    let lost = all.holds().find(|hold| hold.state().is_lost());
    Error::lost(reason).with_lock(lost.map_or("", |hold| hold.lock()))
}

impl fmt::Debug for AllLocks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.names()).finish()
    }
}

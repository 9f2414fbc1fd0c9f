//! Locks whose every use is taken down in a history, for the checkers of `leasehold_testkit::checkers`.

use std::time::Duration;

use leasehold::{Client, Error, Guard, HoldState, Outcome};
use leasehold_testkit::{Event, Recorder};

use crate::kinds::{Handle, Hold, Kind};
use crate::store::Store;

/// A lock of any kind but several as one, which tells what happens to it.
#[derive(Clone)]
pub struct Told {
    /// The lock itself.
    pub lock: Handle,
    /// What of it is wanted.
    pub kind: Kind,
    /// Where it is taken down.
    pub recorder: Recorder,
    /// Where its holders write.
    pub store: Store,
}

/// How a lock is asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum How {
    /// Now or not at all.
    Try,
    /// For so long.
    Within(Duration),
    /// For as long as it takes.
    Wait,
}

impl Told {
    /// The same book and store, for another name or kind.
    #[must_use]
    pub fn of(&self, client: &Client, name: &str, kind: Kind, lease: Duration) -> Self {
        Self { lock: kind.of(client, name).renewed(lease), kind, ..self.clone() }
    }

    /// A new one.
    #[must_use]
    pub fn new(lock: Handle, kind: Kind, recorder: &Recorder, store: &Store) -> Self {
        Self { lock, kind, recorder: recorder.clone(), store: store.clone() }
    }

    fn begins(&self, op: &str) {
        let (share, of) = self.kind.share();
        self.recorder.note(op, Event::Acquire { lock: self.lock.name().to_owned(), share, of });
    }

    /// Asks for the lock. `None`: it was busy. A future that is dropped says that it gave up.
    ///
    /// # Errors
    ///
    /// The lock's own.
    ///
    /// # Panics
    ///
    /// For several locks as one.
    pub async fn acquire(&self, how: How) -> Result<Option<Turn>, Error> {
        let op = self.recorder.op();
        self.begins(&op);
        let mut asking = Asking { recorder: &self.recorder, op: &op, why: Some("cancelled".to_owned()) };
        let attempt = match how {
            How::Try => self.lock.try_acquire().await,
            How::Within(limit) => self.lock.acquire_within(limit).await,
            How::Wait => self.lock.acquire().await.map(Some),
        };
        match attempt {
            Ok(Some(hold)) => {
                asking.why = None;
                drop(asking);
                let Hold::One(guard) = hold else { panic!("several locks are not told") };
                self.holds(&op, &guard);
                Ok(Some(Turn { guard: Some(guard), op, told: self.clone(), writes: 0 }))
            }
            Ok(None) => {
                asking.why = Some("busy".to_owned());
                Ok(None)
            }
            Err(error) => {
                asking.why = Some(error.to_string());
                Err(error)
            }
        }
    }

    fn holds(&self, op: &str, guard: &Guard) {
        let at = Recorder::now();
        let until = at + micros(guard.remaining());
        let (holder, token) = (guard.owner_id(), guard.token().sequence());
        self.recorder.note_at(at, op, Event::Acquired { holder, token, until });
    }
}

/// Says how an acquisition without a hold ended, also when its future is dropped.
struct Asking<'a> {
    recorder: &'a Recorder,
    op: &'a str,
    why: Option<String>,
}

impl Drop for Asking<'_> {
    fn drop(&mut self) {
        if let Some(why) = self.why.take() {
            self.recorder.note(self.op, Event::GaveUp { why });
        }
    }
}

/// A hold that tells what happens to it. Dropping it drops its guard.
pub struct Turn {
    /// There until the release.
    guard: Option<Guard>,
    op: String,
    told: Told,
    writes: usize,
}

impl Turn {
    /// The guard.
    ///
    /// # Panics
    ///
    /// Never: only the release takes it.
    pub fn guard(&self) -> &Guard {
        self.guard.as_ref().expect("it is not released")
    }

    /// Whether it is held now.
    #[expect(clippy::must_use_candidate, reason = "often it is only to be taken down")]
    pub fn look(&self) -> bool {
        let at = Recorder::now();
        let remaining = self.guard().remaining();
        if let HoldState::Lost(reason) = self.guard().state() {
            self.told.recorder.note(&self.op, Event::Lost { reason: format!("{reason:?}") });
            return false;
        }
        self.told.recorder.note_at(at, &self.op, Event::Held { until: at + micros(remaining) });
        true
    }

    /// Returns when it is lost.
    pub async fn lost(&self) {
        let reason = self.guard().lost().await;
        self.told.recorder.note(&self.op, Event::Lost { reason: format!("{reason:?}") });
    }

    /// Reads from now on, and writes no more: another acquisition, as far as the history goes.
    ///
    /// # Errors
    ///
    /// The guard's own. It counts as a reader then, too.
    pub async fn downgrade(&mut self) -> Result<(), Error> {
        self.told.recorder.note(&self.op, Event::Release);
        self.told.kind = Kind::Reader;
        self.op = self.told.recorder.op();
        self.told.begins(&self.op);
        let changed = self.guard().downgrade().await;
        self.told.holds(&self.op, self.guard());
        changed
    }

    /// Writes to the store under its token, held or not: the store decides.
    pub async fn write(&mut self) {
        self.writes += 1;
        let id = format!("{}#{}", self.op, self.writes);
        self.told.store.append(&self.guard().token(), &id, &self.told.recorder, &self.op).await;
    }

    /// Releases it.
    ///
    /// # Errors
    ///
    /// The release's own.
    ///
    /// # Panics
    ///
    /// Never: only this takes the guard.
    pub async fn release(mut self) -> Result<Outcome, Error> {
        let guard = self.guard.take().expect("it is released once");
        self.told.recorder.note(&self.op, Event::Release);
        let outcome = guard.release().await;
        let said = outcome.as_ref().map_or_else(ToString::to_string, |outcome| format!("{outcome:?}"));
        self.told.recorder.note(&self.op, Event::Released { outcome: said });
        outcome
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        if self.guard.is_some() {
            self.told.recorder.note(&self.op, Event::Release);
        }
    }
}

fn micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap_or(u64::MAX)
}

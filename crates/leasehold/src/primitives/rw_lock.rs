//! The read-write lock: many readers, or one writer.

use std::fmt;
use std::time::Duration;

use crate::backend::api::Share;
use crate::engine;
use crate::guard::attempt::Attempt;
use crate::guard::single::{Guard, Held};
use crate::primitives::inspect::{Evicted, SeenHold};
use crate::primitives::lock::Lock;
use crate::primitives::run::Done;
use crate::primitives::shares::{self, SeenShares};
use crate::types::error::Error;
use crate::types::limits::as_lock;

/// A read-write lock: many may read at a time, or one may write. Cheap to clone; no command is sent when it is
/// made. From [`Client::rw_lock`](crate::Client::rw_lock).
///
/// First come, first served: readers that came together enter together, a reader behind a waiting writer waits
/// too, and so neither side starves. Each hold has its own lease and renewal: a dead reader keeps a writer out for
/// its lease at the most, however many live ones there are.
///
/// The guards are those of [`Lock`], with the same states, losses and renewals. Fencing is for writers: a
/// reader has a token too, in the order in which all of them entered, but a store that compares it would refuse
/// the readers beside it.
///
/// ```no_run
/// # async fn doc(client: leasehold::Client) -> Result<(), leasehold::Error> {
/// let schema = client.rw_lock("schema")?;
/// let reading = schema.read().await?; // with others
/// drop(reading);
/// let writing = schema.write().await?; // alone
/// writing.downgrade().await?; // from here on with other readers, and never let go in between
/// # Ok(()) }
/// ```
#[derive(Clone)]
pub struct RwLock {
    /// For readers.
    lock: Lock,
}

impl RwLock {
    pub(crate) fn new(lock: &Lock) -> Self {
        Self { lock: lock.for_share(Share::READER) }
    }

    fn writer(&self) -> Lock {
        self.lock.for_share(Share::WRITER)
    }

    // Options.

    as_lock!();

    // Acquiring.

    /// Waits until it can read: until no writer holds it, and none came before.
    ///
    /// # Errors
    ///
    /// As [`Lock::acquire`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::acquire`].
    pub async fn read(&self) -> Result<Guard, Error> {
        self.lock.acquire().await
    }

    /// Reads if it can at once, and says who is in the way otherwise. A writer that waits is.
    ///
    /// # Errors
    ///
    /// As [`Lock::try_acquire`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::try_acquire`].
    pub async fn try_read(&self) -> Result<Attempt, Error> {
        self.lock.try_acquire().await
    }

    /// As [`read`](Self::read), but `within` this time at the most.
    ///
    /// # Errors
    ///
    /// As [`Lock::acquire_within`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::acquire`].
    pub async fn read_within(&self, within: Duration) -> Result<Attempt, Error> {
        self.lock.acquire_within(within).await
    }

    /// Waits until it can write: until nobody else holds it in any way.
    ///
    /// # Errors
    ///
    /// As [`Lock::acquire`]; within the [scope](Held::scope) of a reading hold [`ErrorKind::Invalid`], at once:
    /// it would wait for itself.
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::acquire`].
    ///
    /// [`ErrorKind::Invalid`]: crate::ErrorKind::Invalid
    pub async fn write(&self) -> Result<Guard, Error> {
        self.writer().acquire().await
    }

    /// Writes if it can at once, and says who is in the way otherwise.
    ///
    /// # Errors
    ///
    /// As [`Lock::try_acquire`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::try_acquire`].
    pub async fn try_write(&self) -> Result<Attempt, Error> {
        self.writer().try_acquire().await
    }

    /// As [`write`](Self::write), but `within` this time at the most.
    ///
    /// # Errors
    ///
    /// As [`Lock::acquire_within`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::acquire`].
    pub async fn write_within(&self, within: Duration) -> Result<Attempt, Error> {
        self.writer().acquire_within(within).await
    }

    /// Runs `work` as a reader. As [`Lock::run`].
    ///
    /// # Errors
    ///
    /// As [`Lock::run`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::run`].
    pub async fn run_reading<F, W>(&self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(Held) -> W,
        W: Future,
    {
        self.lock.run(work).await
    }

    /// Runs `work` as the writer. As [`Lock::run`].
    ///
    /// # Errors
    ///
    /// As [`Lock::run`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::run`].
    pub async fn run_writing<F, W>(&self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(Held) -> W,
        W: Future,
    {
        self.writer().run(work).await
    }

    // Looking in from outside.

    /// Who reads or writes, and how many wait. One command; changes nothing.
    ///
    /// # Errors
    ///
    /// As [`Lock::inspect`]; and [`ErrorKind::WrongKind`](crate::ErrorKind::WrongKind) when the name is in use by
    /// another kind.
    ///
    /// # Cancel safety
    ///
    /// Safe: it changes nothing.
    pub async fn inspect(&self) -> Result<SeenShares, Error> {
        shares::look(&self.lock).await
    }

    /// Ends exactly the hold that was seen; others stay. As [`Lock::force_release`].
    ///
    /// # Errors
    ///
    /// As [`Lock::force_release`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::force_release`].
    pub async fn force_release(&self, seen: &SeenHold) -> Result<Evicted, Error> {
        shares::evict(&self.lock, seen).await
    }
}

impl fmt::Debug for RwLock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("RwLock").field(&self.lock).finish()
    }
}

impl Guard {
    /// Turns a writer into a reader, without letting go in between: readers that wait in front enter at once.
    /// A reader stays one.
    ///
    /// Every guard of the hold (re-entry) reads from now on; also after an error that [may have changed the
    /// server](Error::may_have_changed_server).
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) for a hold of another kind,
    /// [`ErrorKind::Lost`](crate::ErrorKind::Lost) when it is over; otherwise the server could not be asked.
    ///
    /// # Cancel safety
    ///
    /// A dropped future leaves a reader or a writer: take it for a reader, or call it again.
    pub async fn downgrade(&self) -> Result<(), Error> {
        self.must_be_of_rw_lock()?;
        engine::reshare(&self.driver.context, &self.record, Share::READER).await.map(drop)
    }

    /// Turns a reader into the writer if it is the only reader, at once and without letting go. `false` if there
    /// are others: it still reads then, and two that waited for each other would wait for ever. Release, and
    /// [`write`](RwLock::write); what was read before may have changed by then.
    ///
    /// A writer that waits in the queue is overtaken: it could not enter before this reader leaves anyway.
    ///
    /// # Errors
    ///
    /// As [`downgrade`](Self::downgrade).
    ///
    /// # Cancel safety
    ///
    /// A dropped future leaves a reader or a writer: take it for a reader, and release it or call it again.
    pub async fn upgrade(&self) -> Result<bool, Error> {
        self.must_be_of_rw_lock()?;
        engine::reshare(&self.driver.context, &self.record, Share::WRITER).await
    }

    fn must_be_of_rw_lock(&self) -> Result<(), Error> {
        if self.record.keys.kind() == crate::base::key::Kind::RwLock {
            Ok(())
        } else {
            Err(Error::invalid("only the hold of a read-write lock reads or writes").with_lock(self.lock()))
        }
    }
}

//! Runs work once per slot.

use std::sync::Arc;

use super::lock::Lock;
use crate::base::ServerTime;
use crate::engine::{self, Record};
use crate::guard::{Attempt, Guard, Held};
use crate::types::slot::FixedSlot;
use crate::types::{Busy, Error, Once, Ran, Slot, Success};

impl Lock {
    /// Runs `work` under the lock, unless it has already succeeded in this slot on any machine.
    ///
    /// If the slot is closed, this returns at once. Otherwise it waits for the lock, checks the slot again, runs
    /// `work` as [`run`](Self::run) does, records a success, and releases the lock. If `work` returns an error or
    /// panics, the lock is lost or the process crashes, the slot stays open for the next caller.
    ///
    /// **The work can still succeed twice:** if the process crashes or loses the lock between the work and its record,
    /// or if a failover or eviction loses the record. [`acknowledge`](crate::ClientBuilder::acknowledge) also covers
    /// the record. Where a repetition would do harm, make the work idempotent.
    ///
    /// Do not combine this with [`min_hold`](Self::min_hold), which would delay waiters and the retry of a failure.
    ///
    /// ```
    /// # async fn write_report(_: leasehold::Token) -> std::io::Result<u32> { Ok(3) }
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let lock = client.lock("report")?;
    /// use leasehold::{Once, Slot};
    ///
    /// match lock.once(&Slot::named("2031-05-17")?, |held| write_report(held.token())).await? {
    ///     Once::Ran(ran) => {
    ///         println!("wrote {} pages", ran.output);
    ///         ran.record?; // if this fails, the report may be written again
    ///     }
    ///     Once::Failed(error) => return Err(error.into()),
    ///     Once::AlreadyDone(success) => println!("skipped: {success}"),
    ///     Once::Busy(_) => unreachable!("only `try_once` skips a busy lock"),
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// See [`run`](Self::run), [`check_slot`](Self::check_slot) and [`OpenSlot::recheck`]. Like
    /// [`acquire`](Self::acquire), it keeps retrying while the server is unreachable. Once `work` has completed, it does
    /// not fail: [`Ran::record`] reports a success that could not be recorded.
    ///
    /// # Cancel safety
    ///
    /// Cancelling drops `work` and releases the lock in the background. The slot stays open, unless `work` had succeeded
    /// and its record reaches the server first.
    #[doc(alias("SchedulerLock", "ShedLock", "cron"))]
    pub async fn once<T, E, F, W>(&self, slot: &Slot, work: F) -> Result<Once<T, E>, Error>
    where
        F: FnOnce(Held) -> W,
        W: Future<Output = Result<T, E>>,
    {
        self.run_once(slot, true, work).await
    }

    /// Like [`once`](Self::once), but returns [`Once::Busy`] instead of waiting for the lock.
    ///
    /// This suits a job that a scheduler starts on every machine. If the holder then fails, the skipped callers do not
    /// retry the slot.
    ///
    /// # Errors
    ///
    /// See [`once`](Self::once). It also fails if the server cannot be reached in three attempts.
    ///
    /// # Cancel safety
    ///
    /// See [`once`](Self::once).
    pub async fn try_once<T, E, F, W>(&self, slot: &Slot, work: F) -> Result<Once<T, E>, Error>
    where
        F: FnOnce(Held) -> W,
        W: Future<Output = Result<T, E>>,
    {
        self.run_once(slot, false, work).await
    }

    async fn run_once<T, E, F, W>(&self, slot: &Slot, waits: bool, work: F) -> Result<Once<T, E>, Error>
    where
        F: FnOnce(Held) -> W,
        W: Future<Output = Result<T, E>>,
    {
        let (open, guard) = match self.enter_slot(slot, waits).await? {
            Entry::Acquired(open, guard) => (open, guard),
            Entry::Closed(success) => return Ok(Once::AlreadyDone(success)),
            Entry::Busy(busy) => return Ok(Once::Busy(busy)),
        };
        match guard.timeout(work(guard.held())).await {
            Ok(Ok(output)) => {
                let record = open.record_success(&guard).await;
                Ok(Once::Ran(Ran { output, record, release: guard.release().await }))
            }
            Ok(Err(error)) => {
                // If the release fails, the lease ends the hold.
                let _ = guard.release().await;
                Ok(Once::Failed(error))
            }
            Err(reason) => Err(Error::lost(reason).with_lock(self.name())),
        }
    }

    /// Acquires the lock if the slot is open, and checks the slot again.
    pub(crate) async fn enter_slot(&self, slot: &Slot, waits: bool) -> Result<Entry, Error> {
        let (mut slot, mut retry) = (Unchecked::Slot(slot), 0_u32);
        let open = loop {
            match self.check(&mut slot).await {
                Ok(SlotState::Open(open)) => break open,
                Ok(SlotState::Closed(success)) => return Ok(Entry::Closed(success)),
                Err(error) if waits && error.is_temporary() => self.driver.context.back_off(retry).await,
                Err(error) => return Err(error),
            }
            retry = retry.saturating_add(1);
        };
        let attempt =
            if waits { Attempt::Acquired(self.acquire().await?) } else { self.try_acquire().await? };
        let guard = match attempt {
            Attempt::Acquired(guard) => guard,
            Attempt::Busy(busy) => return Ok(Entry::Busy(busy)),
        };
        let skipped = match open.recheck(&guard).await {
            Ok(None) => return Ok(Entry::Acquired(open, guard)),
            Ok(Some(success)) => Ok(Entry::Closed(success)),
            Err(error) => Err(error),
        };
        // If the release fails, the lease ends the hold.
        let _ = guard.release().await;
        skipped
    }

    /// Reads whether a slot is open. Sends one command, or two for a period.
    ///
    /// This is the first step of [`once`](Self::once), for callers that manage the guard themselves. See [`OpenSlot`].
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) for a lock of a [`QuorumClient`](crate::QuorumClient), and
    /// [`ErrorKind::Foreign`](crate::ErrorKind::Foreign) if another value is at the key of the slot or of the last
    /// success. It also fails if the server refuses, or cannot be reached in three attempts.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. It changes nothing.
    pub async fn check_slot(&self, slot: &Slot) -> Result<SlotState, Error> {
        self.check(&mut Unchecked::Slot(slot)).await
    }

    async fn check(&self, unchecked: &mut Unchecked<'_>) -> Result<SlotState, Error> {
        let (context, keys) = (&self.driver.context, &self.spec.keys);
        let slot = match unchecked {
            Unchecked::Fixed(slot) => slot.clone(),
            // A script must declare its keys, so the client has to know the server's time first.
            Unchecked::Slot(slot) if slot.is_periodic() => {
                slot.at(engine::read_success(context, keys, None).await?.0)
            }
            Unchecked::Slot(slot) => slot.at(ServerTime::default()),
        };
        *unchecked = Unchecked::Fixed(slot.clone());
        Ok(match engine::read_success(context, keys, Some(&slot.id)).await? {
            (_, Some(success)) => SlotState::Closed(success),
            (open_at, None) => SlotState::Open(OpenSlot { lock: self.clone(), slot, open_at }),
        })
    }

    /// Reads the most recently recorded success of any slot. Sends one command. See [`Success`] for an example.
    ///
    /// It is kept as long as the record of its slot, and for a period at least 30 days.
    #[doc = behaves_like!("Lock::check_slot")]
    pub async fn last_success(&self) -> Result<Option<Success>, Error> {
        Ok(engine::read_success(&self.driver.context, &self.spec.keys, None).await?.1)
    }
}

/// The result of the steps before the work.
pub(crate) enum Entry {
    Acquired(OpenSlot, Guard),
    Closed(Success),
    Busy(Busy),
}

/// A slot whose check has not been answered. Once its period is known, retries keep it.
enum Unchecked<'a> {
    Slot(&'a Slot),
    Fixed(FixedSlot),
}

/// The result of [`Lock::check_slot`]. See [`OpenSlot`] for an example.
#[derive(Debug, Clone)]
pub enum SlotState {
    /// No success is recorded.
    Open(OpenSlot),
    /// This success has closed the slot.
    Closed(Success),
}

/// A slot that was open when [`Lock::check_slot`] read it. If it is a period, it remains that period.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let lock = client.lock("report")?;
/// # let slot = leasehold::Slot::named("today")?;
/// let leasehold::SlotState::Open(open) = lock.check_slot(&slot).await? else { return Ok(()) };
/// let guard = lock.acquire().await?;
/// if open.recheck(&guard).await?.is_none() {
///     println!("working with token {}", guard.token());
///     open.record_success(&guard).await?;
/// }
/// let outcome = guard.release().await?;
/// # Ok(()) }
/// ```
#[derive(Debug, Clone)]
pub struct OpenSlot {
    lock: Lock,
    slot: FixedSlot,
    open_at: ServerTime,
}

impl OpenSlot {
    /// Checks the slot again under the lock, and returns the success that has closed it meanwhile, if any.
    ///
    /// Only a primary answers. Temporary failures are retried for as long as the hold lasts.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::TimedOut`](crate::ErrorKind::TimedOut) if the slot's [retention](Slot::retention) has passed, so
    /// that a record may have expired unseen. Otherwise see [`record_success`](Self::record_success).
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. It changes nothing.
    pub async fn recheck(&self, held: &Held) -> Result<Option<Success>, Error> {
        engine::recheck_slot(&self.lock.driver.context, self.hold(held)?, &self.slot, self.open_at).await
    }

    /// Closes the slot, and returns its record. If it is already closed, the earlier record stays and is returned.
    ///
    /// The record has the label of the handle that checked the slot. Temporary failures, including a missing
    /// acknowledgement of the replicas, are retried for as long as the hold lasts.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Lost`](crate::ErrorKind::Lost) if the hold is lost, and
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if it was released or belongs to another lock or client. It also
    /// fails if the server refuses permanently, or a key holds a foreign value. The slot may be closed if the error
    /// [may have changed the server](Error::may_have_changed_server).
    ///
    /// # Cancel safety
    ///
    /// After cancellation the slot may be open or closed. Calling this again is safe.
    pub async fn record_success(&self, held: &Held) -> Result<Success, Error> {
        let Lock { driver, spec, .. } = &self.lock;
        // The work has finished, so its last step must not shorten the time for retries.
        held.progress();
        engine::record_success(&driver.context, self.hold(held)?, &self.slot, &spec.holder_info).await
    }

    fn hold<'a>(&self, held: &'a Held) -> Result<&'a Record, Error> {
        if Arc::ptr_eq(&held.driver, &self.lock.driver) && held.record.keys == self.lock.spec.keys {
            Ok(&held.record)
        } else {
            Err(self.lock.invalid(format!("the hold of {:?} belongs to another lock or client", held.lock())))
        }
    }
}

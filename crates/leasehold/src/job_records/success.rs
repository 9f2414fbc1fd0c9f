//! The results of work that runs once per slot.

use std::fmt;
use std::ops::Range;
use std::time::{Duration, SystemTime};

use super::fixed_slot::SlotId;
use crate::base::{Outcome, ServerTime};
use crate::types::busy::ClientHolder;
use crate::types::done::check_release;
use crate::types::error::Error;
#[cfg(doc)]
use crate::types::error::ErrorKind;

/// The result of [`Lock::once`](crate::Lock::once), which has an example.
#[derive(Debug)]
#[must_use = "the work may have failed; call `into_result`"]
pub enum Once<T, E> {
    /// This call ran the work, and it succeeded.
    Ran(Ran<T>),
    /// This call ran the work, and it returned this error. The slot stays open while it has attempts left.
    Failed(E),
    /// The slot was already closed by this success, so the work did not run.
    AlreadyDone(Success),
}

impl<T, E: From<Error>> Once<T, E> {
    /// Returns the value of the work if this call ran it, or `None` if the slot was already closed.
    ///
    /// [`Done::into_result`](crate::Done::into_result) lists the error types that the work can have.
    ///
    /// # Errors
    ///
    /// The error of the work. If the work succeeded, it fails if the success could not be recorded, so that the work
    /// may run again, or else as [`Done::into_output`](crate::Done::into_output) does.
    pub fn into_result(self) -> Result<Option<T>, E> {
        match self {
            Self::Ran(Ran { output, record, release, lock }) => {
                record?;
                check_release(release, &lock)?;
                Ok(Some(output))
            }
            Self::Failed(error) => Err(error),
            Self::AlreadyDone(_) => Ok(None),
        }
    }
}

/// The output of work that succeeded, and whether its slot was closed. See [`Lock::once`](crate::Lock::once).
#[derive(Debug)]
#[must_use = "the success may not have been recorded"]
#[non_exhaustive]
pub struct Ran<T> {
    /// The value that the work returned.
    pub output: T,
    /// The record that closed the slot. After an error the slot may be open, so the work may run again. The error has
    /// the kind [`Stopped`](crate::ErrorKind::Stopped) if the work was asked to stop.
    pub record: Result<Success, Error>,
    /// The outcome of the release.
    pub release: Result<Outcome, Error>,
    /// The name for the error of a loss.
    pub(crate) lock: String,
}

/// The record of the run that closed a slot. All times are on the server's clock.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let lock = client.lock("report")?;
/// if let Some(success) = lock.last_success().await? {
///     println!("{:?} ago on {:?}", success.age(), success.holder().host());
/// }
/// # Ok(()) }
/// ```
#[derive(Debug, Clone)]
pub struct Success {
    pub(crate) slot: SlotId,
    pub(crate) attempt: u32,
    pub(crate) tag: Option<u64>,
    /// Its `observed_at` is when the success was recorded.
    pub(crate) holder: Box<ClientHolder>,
    pub(crate) read_at: ServerTime,
}

impl Success {
    /// Returns who ran the work. [`held_for`](ClientHolder::held_for) is the time from the acquisition to the record.
    #[must_use]
    pub fn holder(&self) -> &ClientHolder {
        &self.holder
    }

    /// Returns the sequence number of the run's fencing token.
    #[must_use]
    pub fn token(&self) -> u64 {
        self.holder.token
    }

    /// Returns when the success was recorded.
    #[must_use]
    pub fn finished_at(&self) -> SystemTime {
        self.holder.observed_at.into()
    }

    /// Returns how old the record was when it was read.
    #[must_use]
    pub fn age(&self) -> Duration {
        Duration::from_micros(self.read_at.0.saturating_sub(self.holder.observed_at.0))
    }

    /// Returns the number of the attempt that succeeded.
    #[must_use]
    pub fn attempt(&self) -> u32 {
        self.attempt
    }

    /// Returns the [tag](crate::Slot::tag) with which the work ran, if it had one.
    #[doc(hidden)]
    #[must_use]
    pub fn tag(&self) -> Option<u64> {
        self.tag
    }

    /// Returns the name of the slot, or `None` if it is a period. The name of an occurrence is its time in UTC.
    #[must_use]
    pub fn slot_name(&self) -> Option<String> {
        self.slot.name()
    }

    /// Returns the start and end of the period, or `None` if the slot is named.
    #[must_use]
    pub fn period(&self) -> Option<Range<SystemTime>> {
        self.slot.period()
    }
}

impl fmt::Display for Success {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "run by {}, finished {:.1} s ago", self.holder, self.age().as_secs_f64())
    }
}

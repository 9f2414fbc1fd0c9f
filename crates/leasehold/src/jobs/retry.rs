//! Grants another attempt to a slot that has failed.

use crate::backend::api::SlotOp;
use crate::job_records::{FailedAttempt, Slot};
use crate::primitives::Lock;
use crate::types::Error;

/// # Retrying a job
///
/// Allow another attempt after you have fixed the cause of a failure.
impl Lock {
    /// Gives a failed or stopped slot one more attempt, and returns its failure. With `None`, this is the slot of the
    /// job's [current failure](crate::JobStatus::is_failed). Sends up to three commands.
    ///
    /// This does not run the work. The next caller of [`once`](Self::once) in that slot does, whatever its limit and
    /// delay. So does a scheduler, if the slot is still the latest occurrence when it next reads the job's state. It
    /// does that once a minute, or every 12 hours on the in-memory store. A [pause](Self::pause_job) still applies.
    ///
    /// Returns `None` and changes nothing if the slot has no recorded failure, has succeeded, or is running.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let lock = leasehold::memory::Store::new().client().lock("report")?;
    /// let slot = leasehold::Slot::named("2031-05", std::time::Duration::from_secs(90 * 24 * 3600))?.attempts(1)?;
    /// let _ = lock.once(&slot, async |_| Err::<(), _>("the disk is full")).await?;
    ///
    /// assert!(lock.retry_job(None).await?.is_some());
    /// lock.once(&slot, async |_| Ok::<_, leasehold::Error>(())).await?.into_result()?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// See [`job_status`](Self::job_status).
    ///
    /// # Cancel safety
    ///
    /// After cancellation the attempt may or may not be granted. Until it starts, calling this again adds no other.
    pub async fn retry_job(&self, slot: Option<&Slot>) -> Result<Option<FailedAttempt>, Error> {
        let records = self.slot_request(SlotOp::Read(None)).await?;
        let attempts = match slot {
            Some(slot) => {
                let slot = slot.fix(records.read_at).map_err(|error| error.with_lock(self.name()))?;
                self.slot_request(SlotOp::Read(Some(&slot))).await?.attempts
            }
            None => super::job::status(*records).unwrap_or_default().attempts,
        };
        let Some(failed) = attempts.failed() else { return Ok(None) };
        if attempts.running.as_ref().is_some_and(|running| running.slot == failed.slot) {
            return Ok(None);
        }
        let records = self.slot_request(SlotOp::Retry(failed)).await?;
        Ok(records.attempts.failure.filter(|failure| failure.attempt.retry.is_granted()))
    }
}

//! How a holder learns that it has been asked to finish.

use std::sync::Arc;

use futures_util::future::select_all;

use super::held::Held;
use super::multi::AllHeld;
use crate::engine::{EnclosingWork, HoldView, Stop};

/// # Requests to stop
///
/// Learn that an operator, another program or a shutdown has asked this holder to finish.
impl Held {
    /// Waits for a request to stop, and returns its reason, which can be empty. Never completes if the hold ends first, so a
    /// task should also wait for [`ended`](Self::ended).
    ///
    /// A request comes from [another client](crate::Lock::request_stop), or from this one when it
    /// [closes](crate::Client::close_within). It does not end the hold: the client keeps renewing the lease, so the work can
    /// clean up.
    ///
    /// Work has *seen* a request once this method or one of the next two has reported it. The work then counts as stopped,
    /// even if it returns `Ok`: the [result of a run](crate::Done::into_result) is an error, an attempt of
    /// [`Lock::once`](crate::Lock::once) has failed, and [`Election::run`](crate::Election::run) ends the term. **So check
    /// before each step, and not after the last one.**
    ///
    /// # Nested calls
    ///
    /// A request also reaches the work of the calls that are nested in this hold's work or [scope](Self::scope). If one of them
    /// has seen it, so has the enclosing work. It does not reach these:
    ///
    /// - A call that starts after the enclosing work has itself seen the request, even if it re-enters this hold. Such a call
    ///   can save a checkpoint. A call starts when it is first polled, and not when it gets its lock.
    /// - A call of `run_spawned` outside a scope of this hold.
    /// - A call that re-enters another hold.
    /// - The work of an election or a scheduler.
    ///
    /// ```
    /// # async fn import_batch(_: u32) {}
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let guard = client.lock("import")?.acquire().await?;
    /// for batch in 0..3 {
    ///     guard.timeout(import_batch(batch)).await?;
    ///     // A request interrupts only the pause, so no write is in flight at the release.
    ///     tokio::select! {
    ///         () = tokio::time::sleep(std::time::Duration::from_secs(1)) => {}
    ///         reason = guard.stop_requested() => {
    ///             println!("stopping: {reason:?}");
    ///             break;
    ///         }
    ///     }
    /// }
    /// guard.release().await?.into_result()?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. The next call reports a request that a cancelled one missed.
    pub async fn stop_requested(&self) -> String {
        loop {
            if let Some(reason) = self.stop_reason() {
                return reason.to_owned();
            }
            self.stop().requested().await;
        }
    }

    /// Returns `true` if there is a [request to stop](Self::stop_requested). Sends nothing.
    #[must_use]
    pub fn is_stop_requested(&self) -> bool {
        self.stop_reason().is_some()
    }

    /// Returns the reason if there is a [request to stop](Self::stop_requested). It can be another client's
    /// text, so escape it before printing it.
    #[must_use]
    pub fn stop_reason(&self) -> Option<&str> {
        self.stop().check().inspect(|_| EnclosingWork::note_sighting(&self.record))
    }

    /// Returns the node through which this view receives requests to stop.
    pub(crate) fn stop(&self) -> &Arc<Stop> {
        self.reentry_stop.as_ref().unwrap_or_else(|| self.record.stop())
    }

    pub(super) fn view(&self) -> HoldView {
        (self.record.clone(), self.stop().clone())
    }
}

impl AllHeld {
    /// Waits until the holder of any of the locks is asked to stop, and returns the reason. See
    /// [`Held::stop_requested`].
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn stop_requested(&self) -> String {
        let (reason, ..) = select_all(self.holds().map(|held| Box::pin(held.stop_requested()))).await;
        self.check_all();
        reason
    }

    /// Returns `true` if the holder of any of the locks was asked to stop. Sends nothing.
    #[must_use]
    pub fn is_stop_requested(&self) -> bool {
        self.check_all()
    }

    /// Checks every hold, because a later checkpoint would inherit a request that the work has not seen.
    fn check_all(&self) -> bool {
        self.holds().filter(|held| held.is_stop_requested()).count() > 0
    }
}

//! How a holder learns that another client has asked it to finish.

use futures_util::future::select_all;
use tokio_util::sync::CancellationToken;

use super::held::Held;
use super::multi::AllHeld;

/// # Requests to stop
///
/// Learn that an operator or another program has asked this holder to finish.
impl Held {
    /// Waits until another client [asks this holder to stop](crate::Lock::request_stop), and returns the reason, which
    /// can be empty. Never completes if the hold ends first, so a task should also wait for [`ended`](Self::ended).
    ///
    /// The request does not end the hold: the lease is renewed until the guard is released, so the work can take its
    /// time to clean up.
    ///
    /// Work that uses this method or one of the next three is expected to return early after a request. The
    /// [result of a run](crate::Done::into_result) is then an error, an attempt of [`Lock::once`](crate::Lock::once) counts
    /// as failed, and [`Election::run`](crate::Election::run) campaigns again.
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
        self.record.stop().watch().requested().await.to_owned()
    }

    /// Returns `true` if another client has [asked this holder to stop](Self::stop_requested). Sends nothing.
    #[must_use]
    pub fn is_stop_requested(&self) -> bool {
        self.stop_reason().is_some()
    }

    /// Returns the reason if another client has [asked this holder to stop](Self::stop_requested). It is that client's
    /// text, so escape it before printing it.
    #[must_use]
    pub fn stop_reason(&self) -> Option<&str> {
        self.record.stop().watch().reason()
    }

    /// Returns a token that is cancelled when another client [asks this holder to stop](Self::stop_requested). A loss
    /// cancels only the [`cancellation_token`](Self::cancellation_token).
    #[must_use]
    pub fn stop_token(&self) -> CancellationToken {
        self.record.stop().watch().token()
    }

    /// Returns the message for an error if the work may have ended early because of a request.
    pub(crate) fn stop_message(&self) -> Option<String> {
        self.record.stop().observed_reason().map(|reason| match reason {
            "" => "the work was asked to stop".to_owned(),
            _ => format!("the work was asked to stop: {reason:?}"),
        })
    }
}

impl AllHeld {
    /// Waits until the holder of any of the locks is asked to stop, and returns the reason. See
    /// [`Held::stop_requested`]. Each of the [`holds`](Self::holds) has its own [token](Held::stop_token).
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn stop_requested(&self) -> String {
        select_all(self.holds().map(|held| Box::pin(held.stop_requested()))).await.0
    }

    /// Returns `true` if the holder of any of the locks was asked to stop. Sends nothing.
    #[must_use]
    pub fn is_stop_requested(&self) -> bool {
        self.holds().any(Held::is_stop_requested)
    }

    pub(crate) fn stop_message(&self) -> Option<String> {
        self.holds().find_map(Held::stop_message)
    }
}

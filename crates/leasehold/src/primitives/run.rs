//! Runs work under a [`Lock`].

use super::lock::Lock;
use crate::guard::Held;
use crate::types::{Done, Error};

impl Lock {
    /// Waits for the lock, runs `work`, and releases the lock, also if `work` panics.
    ///
    /// If the lock is lost, `work` is dropped at its next await. It is never polled after the hold's deadline, even if
    /// a timer is late. Tasks and threads that it has spawned keep running, so give them
    /// [`Held::cancellation_token`], and send the [`token`](Held::token) with every write.
    ///
    /// `work` runs in a `tracing` span named `hold`, which has the fields `lock` and `token`. Its level is `INFO` and
    /// its target is `leasehold::hold`.
    ///
    /// ```
    /// # async fn write_report(_: leasehold::Token) -> std::io::Result<u32> { Ok(3) }
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let lock = client.lock("report")?;
    /// let pages = lock.run(|held| write_report(held.token())).await?.into_result()?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// See [`acquire`](Self::acquire). It also fails with [`ErrorKind::Lost`](crate::ErrorKind::Lost) if the lock is
    /// lost before `work` completes. An error of `work` is in the [`Done`].
    ///
    /// # Cancel safety
    ///
    /// Cancelling drops `work` and releases the lock in the background.
    #[doc(alias("with_lock", "using"))]
    pub async fn run<F, W>(&self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(Held) -> W,
        W: Future,
    {
        self.acquire().await?.run(work).await
    }
}

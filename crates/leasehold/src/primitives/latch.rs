//! The countdown latch.

use std::time::Duration;

use super::lock::Lock;
use crate::backend::api::{ChangeOp, ChangeReply, Share};
use crate::engine;
use crate::types::{Error, Refused, limits};

/// A distributed countdown latch, which opens when its count reaches zero. Created by
/// [`Client::latch`](crate::Client::latch). Cheap to clone.
///
/// A latch is open until it is closed. Once it has opened, it can be closed again; earlier waiters are still released.
///
/// The server stores nothing for an open latch. If it loses a closed one, the calls that already wait fail with
/// [`Lost`](crate::ErrorKind::Lost), but later calls find the latch open.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let client = leasehold::memory::Store::new().client();
/// let ready = client.latch("ready")?;
/// ready.try_close(3).await??;
/// // In each of three services, once it has started:
/// ready.count_down().await?;
/// # ready.count_down().await?; ready.count_down().await?;
/// // In the code that needs all three:
/// ready.wait().await?;
/// # Ok(()) }
/// ```
#[doc(alias("RCountDownLatch", "CountDownLatch"))]
#[derive(Debug, Clone)]
pub struct Latch {
    lock: Lock,
    life: Option<Duration>,
}

impl Latch {
    pub(crate) fn new(lock: &Lock) -> Self {
        Self { lock: lock.for_share(Share::NOTHING), life: None }
    }

    /// Closes the latch with `count`. A count of zero leaves it open.
    ///
    /// If it is already closed, nothing changes and the inner result is [`Refused::AlreadyClosed`].
    ///
    /// # Errors
    ///
    /// Fails if the server refuses, or cannot be reached in three attempts. Once a request may have run, the call keeps
    /// repeating it for 45 s, or less with long timeouts. That outlasts a failover with default settings. Only an error whose
    /// [`may_have_changed_server`](Error::may_have_changed_server) is `true` leaves the result unknown.
    ///
    /// # Cancel safety
    ///
    /// After cancellation the change may or may not have been applied. It is never applied twice.
    #[doc(alias("trySetCount"))]
    pub async fn try_close(&self, count: u32) -> Result<Result<(), Refused>, Error> {
        let reply = self.change(ChangeOp::Close(count.into(), self.life)).await?;
        Ok(Refused::AlreadyClosed.unless(matches!(reply, ChangeReply::Applied(_))))
    }

    /// Counts down by one, and returns the remaining count. An open latch stays open.
    ///
    /// Each call counts, so a worker that is restarted and repeats its part counts twice.
    #[doc = behaves_like!("Latch::try_close")]
    pub async fn count_down(&self) -> Result<u64, Error> {
        self.count_down_by(1).await
    }

    /// Waits until the latch is open. The server notifies the client, which also checks every 30 s.
    ///
    /// # Errors
    ///
    /// Fails if the server refuses permanently, another primitive uses the name, or the client is closed. While the
    /// server is unreachable, it keeps retrying.
    ///
    /// Fails with [`Lost`](crate::ErrorKind::Lost) if the latch vanishes without opening, as when the server loses its
    /// data or the key is deleted. The server remembers the last count-down for two minutes, so a waiter that is out of
    /// contact for longer can also fail in this way.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe.
    pub async fn wait(&self) -> Result<(), Error> {
        self.lock.wait_to_pass(None).await.map(drop)
    }

    /// Waits for at most `within`. The inner result is [`Refused::StillClosed`] if the latch has not opened by then.
    ///
    /// It checks once more at the deadline, which adds a round trip and fails if the server is unreachable. With
    /// [`Duration::ZERO`] it only checks once.
    #[doc = behaves_like!("Latch::wait")]
    pub async fn wait_timeout(&self, within: Duration) -> Result<Result<(), Refused>, Error> {
        Ok(Refused::StillClosed.unless(self.lock.wait_to_pass(Some(within)).await?))
    }

    /// Counts down by `count`, and returns the remaining count. `u32::MAX` always opens the latch.
    #[doc = behaves_like!("Latch::try_close")]
    pub async fn count_down_by(&self, count: u32) -> Result<u64, Error> {
        match self.change(ChangeOp::CountDown(count.into())).await? {
            ChangeReply::Applied(left) => Ok(left),
            ChangeReply::Busy | ChangeReply::NotHeld => Ok(0),
        }
    }

    /// Returns the remaining count, which is zero if the latch is open.
    #[doc = behaves_like!("Lock::inspect")]
    pub async fn count(&self) -> Result<u64, Error> {
        Ok(engine::inspect_shared(&self.lock.driver.context, &self.lock.spec.keys).await?.used())
    }

    /// Makes the latch open `life` after this handle [closes](Self::try_close) it, in case a process crashes before it
    /// counts down. By default there is no limit, and neither is there with a `life` of more than 100 years.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) if `life` is below 1 ms.
    pub fn opens_after(self, life: Duration) -> Result<Self, Error> {
        limits::check("opens_after", life, limits::LATCH_LIFETIMES)
            .map_err(|message| self.lock.invalid(message))?;
        Ok(Self { life: (life <= limits::MAX_LATCH_LIFE).then_some(life), ..self })
    }

    /// Returns the name, including the prefix.
    #[must_use]
    pub fn name(&self) -> &str {
        self.lock.name()
    }

    async fn change(&self, operation: ChangeOp) -> Result<ChangeReply, Error> {
        let context = &self.lock.driver.context;
        engine::change(context, &self.lock.spec.keys, context.new_owner(), operation).await
    }
}

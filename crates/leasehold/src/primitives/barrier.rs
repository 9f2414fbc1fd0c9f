//! The barrier.

use std::time::Duration;

use super::lock::Lock;
use crate::backend::api::Share;
use crate::types::{Error, Refused};

/// A distributed barrier, which releases all parties together once they have all reached it. It can then be reused.
/// Created by [`Client::barrier`](crate::Client::barrier). Cheap to clone.
///
/// Use at most 1,000 parties if the clients poll instead of receiving push messages. The server's work for one group can then
/// grow with the square of its size.
///
/// With [replicas](crate::Ack), a party passes only once they have the release of its group. That takes one more request for
/// each party.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # for _ in 0..2 { let start = client.barrier("start", 3)?; tokio::spawn(async move { start.wait().await }); }
/// let start = client.barrier("start", 3)?;
/// start.wait().await?; // in each of three processes
/// # Ok(()) }
/// ```
#[doc(alias("CyclicBarrier"))]
#[derive(Clone, Debug)]
pub struct Barrier {
    lock: Lock,
}

impl Barrier {
    pub(crate) fn new(lock: &Lock, parties: u32) -> Result<Self, Error> {
        if parties == 0 {
            return Err(lock.invalid("a barrier needs at least 1 party".to_owned()));
        }
        Ok(Self { lock: lock.for_share(Share { count: 0, capacity: parties.into() }) })
    }

    /// Waits until all parties reach the barrier.
    ///
    /// A party whose process crashes stops counting at once, but one that freezes or loses its host counts for up to 35 s.
    /// **Before you start a replacement, end the old process and wait that long.** Otherwise both count, and the barrier opens
    /// one party early, in every later phase as well.
    ///
    /// # Errors
    ///
    /// See [`Latch::wait`](crate::Latch::wait). The server remembers for a minute that a party has passed. A party that
    /// is out of contact for longer, and is then no longer queued, fails with
    /// [`ErrorKind::Lost`](crate::ErrorKind::Lost): the barrier may or may not have opened, and the party does not
    /// count towards the next group. A party that fails because the server or its replicas are late may also have
    /// counted, so the others may pass.
    ///
    /// # Cancel safety
    ///
    /// A party that cancels before the barrier opens no longer counts, and the others keep waiting.
    pub async fn wait(&self) -> Result<(), Error> {
        self.lock.wait_to_pass(None).await.map(drop)
    }

    /// Waits for at most `within`. The inner result is [`Refused::PartiesMissing`] if the barrier has not opened by
    /// then.
    ///
    /// It checks once more at the deadline, which adds a round trip. A party that arrives just after that check may
    /// still count this one. With [`Duration::ZERO`] it succeeds only for the last party.
    #[doc = behaves_like!("Barrier::wait")]
    pub async fn wait_timeout(&self, within: Duration) -> Result<Result<(), Refused>, Error> {
        Ok(Refused::PartiesMissing.unless(self.lock.wait_to_pass(Some(within)).await?))
    }

    /// Returns the name, including the prefix.
    #[must_use]
    pub fn name(&self) -> &str {
        self.lock.name()
    }
}

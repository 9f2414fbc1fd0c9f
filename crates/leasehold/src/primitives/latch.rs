//! Waiting for others: until so much was counted down, or so many have come.

use std::fmt;
use std::time::Duration;

use crate::backend::api::{ChangeOp, ChangeReply, Share};
use crate::engine;
use crate::primitives::lock::Lock;
use crate::types::error::Error;

/// A latch: closed with a count, it opens when that was counted down. Cheap to clone; no command is sent when it is
/// made. From [`Client::latch`](crate::Client::latch).
///
/// A latch that nobody has closed is open, and one that is deleted opens. It can be closed again: whoever waited for
/// it before is let go all the same.
///
/// ```no_run
/// # async fn doc(client: leasehold::Client) -> Result<(), leasehold::Error> {
/// let ready = client.latch("ready")?;
/// ready.close(3).await?;
/// // In each of three services, when it is up:
/// ready.count_down().await?;
/// // Wherever all three are needed:
/// ready.wait().await?;
/// # Ok(()) }
/// ```
#[derive(Clone)]
pub struct Latch {
    lock: Lock,
    life: Option<Duration>,
}

impl Latch {
    pub(crate) fn new(lock: &Lock) -> Self {
        Self { lock: lock.for_share(Share::NOTHING), life: None }
    }

    /// The key, prefix included.
    #[must_use]
    pub fn name(&self) -> &str {
        self.lock.name()
    }

    /// It opens by itself so long after it was [closed](Self::close) by this handle: whoever should have counted may
    /// have died. Default: it stays closed for as long as it takes.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Invalid`](crate::ErrorKind::Invalid) for less than a millisecond.
    pub fn opens_after(self, life: Duration) -> Result<Self, Error> {
        if life < Duration::from_millis(1) {
            return Err(self.lock.invalid(format!("a latch that opens after {life:?} is never closed")));
        }
        Ok(Self { life: Some(life), ..self })
    }

    /// Closes it until `count` was counted down. `false`, and nothing changes, if it is closed already. With a count
    /// of zero it stays open.
    ///
    /// # Errors
    ///
    /// When the server cannot be asked after three tries, or refuses.
    ///
    /// # Cancel safety
    ///
    /// It may or may not be closed by this call.
    pub async fn close(&self, count: u32) -> Result<bool, Error> {
        Ok(matches!(self.change(ChangeOp::Close(count.into(), self.life)).await?, ChangeReply::Yes(_)))
    }

    /// Counts down by one. What is left to count: zero when it is open. An open latch stays open.
    ///
    /// # Errors
    ///
    /// When the server cannot be asked after three tries, or refuses. However often it was sent, it counts once.
    ///
    /// # Cancel safety
    ///
    /// It may or may not have counted.
    pub async fn count_down(&self) -> Result<u64, Error> {
        self.count_down_by(1).await
    }

    /// As [`count_down`](Self::count_down), by more than one. By `u32::MAX` it opens it.
    ///
    /// # Errors
    ///
    /// As [`count_down`](Self::count_down).
    ///
    /// # Cancel safety
    ///
    /// As [`count_down`](Self::count_down).
    pub async fn count_down_by(&self, count: u32) -> Result<u64, Error> {
        match self.change(ChangeOp::Down(count.into())).await? {
            ChangeReply::Yes(left) => Ok(left),
            ChangeReply::Busy | ChangeReply::Gone => Ok(0),
        }
    }

    /// What is left to count: zero when it is open.
    ///
    /// # Errors
    ///
    /// When the server cannot be asked after three tries, or refuses.
    ///
    /// # Cancel safety
    ///
    /// Safe: it changes nothing.
    pub async fn count(&self) -> Result<u64, Error> {
        Ok(crate::primitives::shares::look(&self.lock).await?.used())
    }

    /// Waits until it is open. It is told by a push: while it waits, this client looks every 30 s, for all its
    /// waiters together.
    ///
    /// # Errors
    ///
    /// When the server refuses for good, the name is in use by another kind, or the client is closed. A server that
    /// cannot be reached is tried again for ever.
    ///
    /// # Cancel safety
    ///
    /// Safe: it leaves nothing closed.
    pub async fn wait(&self) -> Result<(), Error> {
        wait(&self.lock, None).await.map(drop)
    }

    /// As [`wait`](Self::wait), but `within` this time at the most: `false` when it is closed still.
    ///
    /// At the end of that time it looks once more, which takes as long as the server does. With
    /// [`Duration::ZERO`] it only checks once.
    ///
    /// # Errors
    ///
    /// As [`wait`](Self::wait); and when the server could not be asked when the time was over.
    ///
    /// # Cancel safety
    ///
    /// As [`wait`](Self::wait).
    pub async fn wait_within(&self, within: Duration) -> Result<bool, Error> {
        wait(&self.lock, Some(within)).await
    }

    async fn change(&self, what: ChangeOp) -> Result<ChangeReply, Error> {
        let context = &self.lock.driver.context;
        engine::change(context, &self.lock.spec.keys, context.fresh_owner(), what).await
    }
}

impl fmt::Debug for Latch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Latch").field("name", &self.name()).field("life", &self.life).finish_non_exhaustive()
    }
}

/// A barrier: whoever comes waits until all have come, and all go on together. Then it begins anew. Cheap to clone;
/// no command is sent when it is made. From [`Client::barrier`](crate::Client::barrier).
///
/// ```no_run
/// # async fn doc(client: leasehold::Client) -> Result<(), leasehold::Error> {
/// let start = client.barrier("start", 3)?;
/// start.wait().await?; // in each of three processes
/// # Ok(()) }
/// ```
#[derive(Clone, Debug)]
pub struct Barrier {
    lock: Lock,
}

impl Barrier {
    pub(crate) fn new(lock: &Lock, parties: u32) -> Result<Self, Error> {
        if parties == 0 {
            return Err(lock.invalid("a barrier for nobody".to_owned()));
        }
        Ok(Self { lock: lock.for_share(Share { count: 0, of: parties.into() }) })
    }

    /// The key, prefix included.
    #[must_use]
    pub fn name(&self) -> &str {
        self.lock.name()
    }

    /// Comes, and waits for the others. Told by a push, as [`Latch::wait`].
    ///
    /// # Errors
    ///
    /// As [`Latch::wait`].
    ///
    /// # Cancel safety
    ///
    /// Whoever leaves before all have come was not there: the others wait for somebody else. So it is with one whose
    /// process died.
    pub async fn wait(&self) -> Result<(), Error> {
        wait(&self.lock, None).await.map(drop)
    }

    /// As [`wait`](Self::wait), but `within` this time at the most: `false` when somebody is missing still.
    ///
    /// At the end of that time it looks once more, which takes as long as the server does. Who comes behind that look may
    /// still have counted this waiter, and left. With [`Duration::ZERO`] it passes only if it is the last party to arrive.
    ///
    /// # Errors
    ///
    /// As [`Latch::wait_within`].
    ///
    /// # Cancel safety
    ///
    /// As [`wait`](Self::wait).
    pub async fn wait_within(&self, within: Duration) -> Result<bool, Error> {
        wait(&self.lock, Some(within)).await
    }
}

async fn wait(lock: &Lock, within: Option<Duration>) -> Result<bool, Error> {
    engine::until_free(&lock.driver.context, &lock.spec, within).await
}

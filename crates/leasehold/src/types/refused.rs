//! The reason why a call changed nothing.

/// The reason why the server declined a call that was valid. It is the error of the inner `Result`.
///
/// Match on it where you expect it, and otherwise pass it on with a second `?`.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let client = leasehold::memory::Store::new().client();
/// # let reader = client.rw_lock("schema")?.read().await?;
/// # let ready = client.latch("ready")?;
/// if let Err(refused) = reader.try_upgrade().await? {
///     println!("still a reader: {refused}");
/// }
/// ready.wait_timeout(std::time::Duration::from_secs(60)).await??;
/// # Ok(()) }
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, thiserror::Error)]
#[non_exhaustive]
pub enum Refused {
    /// From [`Guard::try_upgrade`](crate::Guard::try_upgrade). The hold is still a reader.
    #[error("the lock cannot be upgraded, because it has other readers")]
    OtherReaders,
    /// From [`Latch::try_close`](crate::Latch::try_close). The latch keeps its count.
    #[error("the latch is already closed")]
    AlreadyClosed,
    /// From [`Latch::wait_timeout`](crate::Latch::wait_timeout).
    #[error("the latch did not open in time")]
    StillClosed,
    /// From [`Barrier::wait_timeout`](crate::Barrier::wait_timeout).
    #[error("not all parties reached the barrier in time")]
    PartiesMissing,
}

impl Refused {
    pub(crate) fn unless(self, is_accepted: bool) -> Result<(), Self> {
        if is_accepted { Ok(()) } else { Err(self) }
    }
}

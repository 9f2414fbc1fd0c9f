//! The result of work that ran under a lock.

use super::error::Error;
use crate::base::Outcome;

/// The result of [`Lock::run`](crate::Lock::run): the output of the work, and the outcome of the release.
///
/// ```
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), leasehold::Error> {
/// # let client = leasehold::memory::Store::new().client();
/// # let lock = client.lock("report")?;
/// let done = lock.run(|_held| async { 6 * 7 }).await?;
/// assert_eq!(done.output, 42);
/// println!("release: {:?}", done.release);
/// # Ok(()) }
/// ```
#[derive(Debug)]
#[non_exhaustive]
pub struct Done<T> {
    /// The value that the work returned.
    pub output: T,
    /// The outcome of the release. It is separate so that a failed release does not hide the output.
    pub release: Result<Outcome, Error>,
}

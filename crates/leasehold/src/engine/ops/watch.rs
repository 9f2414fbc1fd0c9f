//! One watcher's view of a watched lock, and a single read of the same state.
//!
//! The watch task reads each watched lock when it may have changed, and publishes the result to all watchers of that
//! lock. A forked child does not have that task.

use std::sync::Arc;

use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::retry::send_with_retries;
use crate::backend::api::{BackendError, Observation, Observe};
use crate::base::Keys;
use crate::engine::context::Context;
use crate::engine::state::Latest;
use crate::types::{Error, Phase};

/// Reads a lock once, with the value that its holder has published as a leader.
pub(crate) async fn observe(context: &Context, keys: &Keys) -> Result<Observation, Error> {
    // A single read needs no notification of later changes, so it does not ask for tracking.
    let request = Observe { locks: std::slice::from_ref(keys), track: false };
    let read = || context.backend.observe(request, context.settings.command_timeout);
    let mut observations = send_with_retries(context, keys, Phase::Inspect, read).await?;
    observations.pop().ok_or_else(|| BackendError::unexpected_reply("observe").into())
}

/// Keeps a lock watched until it is dropped.
pub(crate) struct Watcher {
    /// The client whose watch task reads the lock.
    context: Arc<Context>,
    /// The watched lock, which `drop` must unregister.
    keys: Keys,
    /// The number of the first read that is recent enough for this watcher, and the receiver of the watch task's
    /// results. `None` if the watcher was created after the client was closed, or in a forked child.
    results: Option<(u64, watch::Receiver<Latest>)>,
    /// Cancelled when the client begins to close. A watcher in work instead ends when the watches are closed.
    ends_with: CancellationToken,
}

impl Watcher {
    pub(crate) fn new(context: Arc<Context>, keys: Keys) -> Self {
        let ends_with =
            if context.current_work().is_some() { CancellationToken::new() } else { context.closing.clone() };
        let results = if context.is_forked() { None } else { context.watches.lock().add(&keys) };
        // `add` has scheduled an immediate read, which the watch task sends.
        context.wake_watch.notify_one();
        Self { context, keys, results, ends_with }
    }

    /// Waits for a result that may differ from the previous one. Returns `None` once the client is closed, and in a
    /// forked child.
    pub(crate) async fn next(&mut self) -> Option<Result<Observation, Error>> {
        let (first_read, results) = self.results.as_mut().filter(|_| !self.context.is_forked())?;
        loop {
            self.ends_with.run_until_cancelled(results.changed()).await?.ok()?;
            // A read that began before this watcher was created may miss a change that its caller has already made.
            // Reads are numbered in the order in which they begin. The value is `None` until there is a result.
            if let Some((number, result)) = &*results.borrow_and_update()
                && number >= first_read
            {
                return Some(result.clone());
            }
        }
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        // True if this was the last watcher, and the server still tracks the key of a free lock. The watch task then
        // ends that tracking, which would otherwise leave an entry in the server's tracking table.
        let must_untrack = self.context.watches.lock().remove(&self.keys);
        if must_untrack {
            self.context.wake_watch.notify_one();
        }
    }
}

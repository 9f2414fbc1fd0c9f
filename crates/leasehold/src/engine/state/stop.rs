//! The request to stop that a hold may receive.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio_util::sync::CancellationToken;

#[derive(Debug, Default)]
pub(crate) struct Stop {
    /// The text of the first request. It is set before the token is cancelled.
    reason: OnceLock<String>,
    /// Cancelled when a request arrives, to wake the tasks that wait for one.
    token: CancellationToken,
    /// The user's code looks for a request. If it does not, a request cannot be the reason why its work has ended.
    is_watched: AtomicBool,
}

impl Stop {
    /// Stores a request, and wakes the watchers. Returns `false` if there was one already.
    pub(crate) fn request(&self, reason: &str) -> bool {
        let is_first = self.reason.set(reason.to_owned()).is_ok();
        self.token.cancel();
        is_first
    }

    /// Records that the user's code looks for a request, and can therefore act on it.
    pub(crate) fn watch(&self) -> &Self {
        self.is_watched.store(true, Ordering::Relaxed);
        self
    }

    pub(crate) fn is_watched(&self) -> bool {
        self.is_watched.load(Ordering::Relaxed)
    }

    pub(crate) fn reason(&self) -> Option<&str> {
        self.reason.get().map(String::as_str)
    }

    /// Returns the reason if the user's code may have ended early because of a request.
    pub(crate) fn observed_reason(&self) -> Option<&str> {
        self.reason().filter(|_| self.is_watched())
    }

    /// Returns a token that the caller may cancel without effect on the others.
    pub(crate) fn token(&self) -> CancellationToken {
        self.token.child_token()
    }

    /// Waits for a request to stop, and returns its reason.
    pub(crate) async fn requested(&self) -> &str {
        self.token.cancelled().await;
        // The default is never used, because `request` sets the reason before it cancels the token.
        self.reason().unwrap_or_default()
    }
}

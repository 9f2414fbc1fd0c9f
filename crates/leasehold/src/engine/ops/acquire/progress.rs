//! Reports the holder to a waiting call's `on_wait` callback.

use crate::types::{Busy, ClientHolder, Holder};

/// A callback that reports who holds the lock while the caller waits.
pub(crate) type OnWait = dyn Fn(&Busy) + Send + Sync;

/// Calls the `on_wait` callback when the holder or the waiter's place changes.
pub(crate) struct Progress<'a> {
    /// The user's `on_wait` callback.
    callback: &'a OnWait,
    /// The previous report, so that it is not repeated: whether the lock had a holder, the holder's token, and the
    /// waiter's place in the queue. `None` before the first report.
    reported: Option<(bool, Option<u64>, Option<u64>)>,
}

impl<'a> Progress<'a> {
    pub(super) fn new(callback: &'a OnWait) -> Self {
        Self { callback, reported: None }
    }

    /// Calls the callback, unless `busy` has the same holder and place as the previous report.
    pub(super) fn report(&mut self, busy: &Busy) {
        // `None` if there is no holder, or if it is not a client of this library.
        let token = busy.holder().and_then(Holder::client).map(ClientHolder::token);
        let current = (busy.holder().is_some(), token, busy.place());
        if self.reported.replace(current) != Some(current) {
            (self.callback)(busy);
        }
    }
}

//! Streams of a lock's latest state.

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt as _};
use parking_lot::Mutex;

use super::lock::Lock;
use crate::backend::api::{BackendError, Observation};
use crate::engine::Watcher;
use crate::types::{Error, Seen};

/// # Watching
///
/// Follow the changes of the holder.
impl Lock {
    /// Returns a stream of the lock's state: the current one first, and then each change. See [`Watch`].
    ///
    /// It sends nothing until it is first polled.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let lock = client.lock("report")?;
    /// # tokio::spawn(async move { tokio::time::sleep(std::time::Duration::from_secs(1)).await; client.close_within(std::time::Duration::MAX).await });
    /// let mut watch = lock.watch();
    /// while let Some(seen) = watch.next().await {
    ///     match seen {
    ///         Ok(seen) => println!("held: {}", seen.held().is_some()),
    ///         Err(error) => eprintln!("the state is unknown for now: {error}"),
    ///     }
    /// }
    /// # Ok(()) }
    /// ```
    pub fn watch(&self) -> Watch<Seen> {
        Watch::new(self, |observation| Ok(observation.seen), Seen::differs_from)
    }
}

/// A stream of the latest state, from [`Lock::watch`] or [`Election::observe`](crate::Election::observe).
///
/// - **There is no backlog.** A state that is replaced before it is read is skipped, so a short hold can be missed.
/// - **A change is a new holder, token or label, or the end of a hold.** Renewals and the length of the queue are
///   not changes. After a hand-over, the holder can appear first without its label and then with it. A quorum reports
///   the token of one of its servers, so it can repeat a holder when a server fails or returns.
/// - **Changes are pushed** by Redis 7 and Valkey. With Redis 6, a proxy, a quorum or no push connection, the lock is
///   read every 0.35 s to 1.7 s, depending on its lease.
/// - **An error does not end the stream.** It is reported once, the client keeps trying, and the current state
///   follows when it succeeds. The stream ends only after [`ErrorKind::Closed`](crate::ErrorKind::Closed).
///
/// A client's streams of one lock share their reads, which stop when the last stream is dropped. Like any handle, a
/// stream keeps its client open.
///
/// If the lock is free when the last stream is dropped, the client writes and deletes its key in one script, because only
/// a write ends the server's tracking of a key. This never affects a holder, and a refusal is ignored.
#[must_use = "a stream does nothing unless it is polled"]
pub struct Watch<T> {
    /// The mutex is never locked. It only makes the type `Sync`.
    items: Mutex<BoxStream<'static, Result<T, Error>>>,
    lock: Arc<str>,
}

impl<T: Clone + Send + 'static> Watch<T> {
    /// Creates a stream of `view` of each observation, without the items for which `differs` is false.
    pub(super) fn new(
        lock: &Lock,
        mut view: impl FnMut(Observation) -> Result<T, Error> + Send + 'static,
        differs: fn(&T, &T) -> bool,
    ) -> Self {
        let context = lock.driver.context.clone();
        let name = lock.name().to_owned();
        let closed = stream::once(async move {
            Err(context
                .ensure_not_forked()
                .err()
                .unwrap_or_else(|| BackendError::closed().into())
                .with_lock(&name))
        });
        let results = stream::unfold((lock.clone(), None), |(lock, watcher)| async move {
            let mut watcher =
                watcher.unwrap_or_else(|| Watcher::new(lock.driver.context.clone(), lock.spec.keys.clone()));
            Some((watcher.next().await?, (lock, Some(watcher))))
        });
        let mut last = None::<Result<T, Error>>;
        let changes = results.chain(closed).filter_map(move |result| {
            let item = result.and_then(&mut view);
            let is_change = match (&last, &item) {
                (Some(Ok(old)), Ok(new)) => differs(old, new),
                (Some(Err(old)), Err(new)) => {
                    old.kind() != new.kind() && !(old.is_temporary() && new.is_temporary())
                }
                _ => true,
            };
            last = Some(item.clone());
            std::future::ready(is_change.then_some(item))
        });
        Self { items: Mutex::new(changes.fuse().boxed()), lock: lock.name().into() }
    }
}

impl<T> Watch<T> {
    /// Waits for the next state. Returns `None` after the client has been closed.
    ///
    /// # Errors
    ///
    /// An item is an error if the server refuses, or cannot be reached in three attempts. The last state may be out
    /// of date until the next one arrives.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. The next call returns the latest state, if it has changed.
    pub async fn next(&mut self) -> Option<Result<T, Error>> {
        self.items.get_mut().next().await
    }
}

impl<T> Stream for Watch<T> {
    type Item = Result<T, Error>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().items.get_mut().poll_next_unpin(context)
    }
}

impl<T> fmt::Debug for Watch<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Watch").field("lock", &self.lock).finish_non_exhaustive()
    }
}

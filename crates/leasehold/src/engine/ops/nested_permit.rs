//! Warns of a call that waits for a permit inside the work of that semaphore's hold.
//!
//! If every holder makes such a call, none of them gets a permit. The task alone cannot show this, because one task often
//! runs many calls of a semaphore side by side, as with `join_all`. So the work records its semaphore while it is polled.

use std::future::poll_fn;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::pin::Pin;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::task::futures::TaskLocalFuture;
use tracing::warn;

use crate::base::Keys;
use crate::engine::context::Context;

/// A nested call is correct while other holders release their permits, so only a long wait is warned about.
const WARN_AFTER: Duration = Duration::from_secs(10);

tokio::task_local! {
    static HELD: HeldSemaphores;
}

/// Hashes of the names of the four innermost semaphores whose work is running.
///
/// This type has no destructor, so its task-local value can be used in the destructor of a thread-local one.
#[derive(Clone, Copy, Default)]
pub(crate) struct HeldSemaphores([u32; 4]);

impl HeldSemaphores {
    pub(crate) fn current() -> Self {
        HELD.try_get().unwrap_or_default()
    }

    /// Adds `keys` if they are those of a semaphore.
    pub(crate) fn with(mut self, keys: &Keys) -> Self {
        if let Some(hash) = hash_of_semaphore(keys) {
            self.0.rotate_right(1);
            self.0[0] = hash;
        }
        self
    }

    fn contains(self, keys: &Keys) -> bool {
        hash_of_semaphore(keys).is_some_and(|hash| self.0.contains(&hash))
    }

    pub(crate) fn scope<F: Future>(self, work: F) -> TaskLocalFuture<Self, F> {
        HELD.scope(self, work)
    }

    #[cfg(feature = "blocking")]
    pub(crate) fn sync_scope<T>(self, work: impl FnOnce() -> T) -> T {
        HELD.sync_scope(self, work)
    }
}

/// A collision only causes a spurious warning.
fn hash_of_semaphore(keys: &Keys) -> Option<u32> {
    keys.kind()
        .has_permits()
        .then(|| (BuildHasherDefault::<DefaultHasher>::default().hash_one(keys.name()) >> 32) as u32)
}

/// The pending warning of a call. It is empty unless the call is nested.
pub(super) struct NestedWarning<'a>(Option<BoxFuture<'a, ()>>);

impl<'a> NestedWarning<'a> {
    pub(super) fn start(context: &'a Context, keys: &'a Keys) -> Self {
        Self(HeldSemaphores::current().contains(keys).then(|| warn_later(context, keys).boxed()))
    }

    /// Runs `wait`, and logs the warning if it becomes due meanwhile.
    pub(super) fn during<F: Future>(mut self, mut wait: Pin<&mut F>) -> impl Future<Output = F::Output> {
        poll_fn(move |task| {
            self.0.take_if(|warning| warning.as_mut().poll(task).is_ready());
            wait.as_mut().poll(task)
        })
    }
}

async fn warn_later(context: &Context, keys: &Keys) {
    context.clock.sleep_until(context.now() + WARN_AFTER).await;
    if context.table().holders.warnings.count(keys, context.now()) {
        warn!(
            lock = keys.name(),
            "a call has waited {WARN_AFTER:?} for a permit inside work that holds a permit of the same semaphore; this \
             deadlocks if all holders do so. To re-enter, use `Held::scope`"
        );
    }
}

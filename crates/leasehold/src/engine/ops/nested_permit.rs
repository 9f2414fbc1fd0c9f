//! Warns of a call that waits for a permit inside the work of that semaphore's hold.
//!
//! If every holder makes such a call, none of them gets a permit. The task alone cannot show this, because one task often
//! runs many calls of a semaphore side by side, as with `join_all`. So the work records its semaphore while it is polled.

use std::future::poll_fn;
use std::pin::Pin;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tracing::warn;

use crate::base::Keys;
use crate::engine::context::Context;
use crate::engine::state::EnclosingWork;

/// A nested call is correct while other holders release their permits, so only a long wait is warned about.
const WARN_AFTER: Duration = Duration::from_secs(10);

/// The pending warning of a call. It is empty unless the call is nested.
pub(super) struct NestedWarning<'a>(Option<BoxFuture<'a, ()>>);

impl<'a> NestedWarning<'a> {
    pub(super) fn start(context: &'a Context, keys: &'a Keys) -> Self {
        Self(EnclosingWork::has_permit_of(keys).then(|| warn_later(context, keys).boxed()))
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

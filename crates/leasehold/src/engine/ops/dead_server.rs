//! Limits how long a server that is down delays the closing of a client.
//!
//! A server counts as *down* while the client has no connection to it, cannot open one, and knows of no replica. With a replica, a
//! failover preserves the locks, so their releases are worth the whole limit of closing. So are those for a silent server, which
//! may only be stalled.

use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use tokio::time::sleep;

use crate::backend::api::BackendError;
use crate::base::Keys;
use crate::engine::context::Context;
use crate::engine::state::Lifecycle;

/// How long a closing client waits for a server that is down. All requests to that server share this time.
const PATIENCE: Duration = Duration::from_secs(2);

/// How often a closing client looks at a server's connection while it has something to send.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Returns how much longer the client waits for a server that has been down for `downtime`, or `None` if there is no such limit.
pub(crate) fn patience_left(context: &Context, downtime: Duration) -> Option<Duration> {
    let closing_for = context.now().since(*context.closing_since.get()?);
    (!has_unasked_work(context)).then(|| PATIENCE.saturating_sub(downtime.min(closing_for)))
}

/// Returns `true` while work is running that closing has yet to ask to stop. It must not fail because of closing, which waits for
/// it anyway.
fn has_unasked_work(context: &Context) -> bool {
    context.calls_asked_later.load(SeqCst) > 0 && context.table().lifecycle < Lifecycle::Stopping
}

/// Fails if the client is closing, and has given up on the server of `keys`.
pub(crate) fn ensure_worth_trying(context: &Context, keys: &Keys) -> Result<(), BackendError> {
    if context.is_closing()
        && let Some(downtime) = context.backend.downtime(keys)
        && patience_left(context, downtime) == Some(Duration::ZERO)
    {
        return Err(BackendError::given_up(&context.backend.address_of(keys)));
    }
    Ok(())
}

/// Completes when the client is closing, and has given up on the server of `keys`.
pub(crate) async fn until_given_up(context: &Context, keys: &Keys) -> BackendError {
    context.until_closing().await;
    loop {
        if let Err(error) = ensure_worth_trying(context, keys) {
            return error;
        }
        // Boxed, because this rare wait would otherwise enlarge every request's future.
        Box::pin(sleep(POLL_INTERVAL)).await;
    }
}

/// Sends a request, unless the client gives up on its server first.
pub(super) async fn unless_given_up<T, F: Future<Output = Result<T, BackendError>>>(
    context: &Context,
    keys: &Keys,
    request: impl FnOnce() -> F,
) -> Result<T, BackendError> {
    ensure_worth_trying(context, keys)?;
    tokio::select! {
        biased;
        result = request() => result,
        // The in-memory store accepts calls from outside a runtime, which cannot set a timer.
        error = until_given_up(context, keys), if context.backend.needs_runtime() => {
            Err(BackendError { may_have_run: true, ..error })
        }
    }
}

/// Waits before retry number `retry`, but only until the client gives up on the server of `keys`.
pub(super) async fn back_off(context: &Context, keys: &Keys, retry: u32) {
    tokio::select! {
        biased;
        () = context.back_off(retry) => {}
        _ = until_given_up(context, keys) => {}
    }
}

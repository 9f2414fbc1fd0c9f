//! Limits how long a server that is down delays the closing of a client.
//!
//! A server counts as *down* while the client has no responsive connection to it and knows of no replica. With a replica, a
//! failover preserves the locks, so their releases are worth the whole limit of closing.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use tokio::time::sleep;

use crate::backend::api::{Backend, BackendError, Timeout};
use crate::base::Keys;
use crate::engine::context::Context;

/// How long a closing client waits for a server that is down. All requests to that server share this time.
const PATIENCE: Duration = Duration::from_secs(2);

/// How often a closing client looks at a server's connection while it has something to send.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(50);

const PING_INTERVAL: Duration = Duration::from_millis(200);

/// Pings the servers for as long as it is polled.
///
/// A server's downtime counts from its last reply, which must therefore be recent. The pings also reveal a silent server to
/// work that only waits.
pub(crate) async fn keep_pinging(backend: Arc<dyn Backend>, command_timeout: Duration) {
    // A late reply shows that the server is only saturated.
    let timeout = Timeout { overdue_after: command_timeout, grace: PATIENCE };
    stream::repeat(PING_INTERVAL).then(sleep).for_each_concurrent(None, |()| backend.ping(timeout)).await;
}

/// Returns how much longer the client waits for a server that has been down for `downtime`, or `None` if it is not closing.
pub(crate) fn patience_left(context: &Context, downtime: Duration) -> Option<Duration> {
    let closing_for = context.now().since(*context.closing_since.get()?);
    Some(PATIENCE.saturating_sub(downtime.min(closing_for)))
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

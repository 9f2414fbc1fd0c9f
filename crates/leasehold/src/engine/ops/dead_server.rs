//! Limits how long a server that is down delays the closing of a client.
//!
//! A server counts as *down* while the client has no connection to it and knows of no replica. With a replica, a failover
//! preserves the locks, so their releases are worth the whole limit of closing.

use std::time::Duration;

use crate::backend::api::BackendError;
use crate::base::Keys;
use crate::engine::context::Context;

/// How long a closing client waits for a server that is down. All requests to that server share this time.
const PATIENCE: Duration = Duration::from_secs(2);

/// How often a closing client looks at a server's connection while it has something to send.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Fails if the client is closing, and has given up on the server of `keys`.
pub(crate) fn ensure_worth_trying(context: &Context, keys: &Keys) -> Result<(), BackendError> {
    if !context.is_closing() {
        return Ok(());
    }
    let server = context.backend.address_of(keys);
    if !context.backend.is_down(keys) {
        context.down_since.lock().remove(&server);
    } else if has_waited_enough_for(context, &server) {
        return Err(BackendError::given_up(&server));
    }
    Ok(())
}

/// Records that `server` is down, and returns `true` if the client is closing and has given up on it.
pub(crate) fn has_waited_enough_for(context: &Context, server: &str) -> bool {
    let now = context.now();
    context.is_closing()
        && now.since(*context.down_since.lock().entry(server.to_owned()).or_insert(now)) >= PATIENCE
}

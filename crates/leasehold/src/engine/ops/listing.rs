//! The requests behind listing locks and jobs.
//!
//! A *scan* goes through the keys of one server in steps, each of which returns a *page* of keys.

use super::retry::send_with_retries;
use crate::backend::api::{BackendError, Describe, Key, Page, Position, ScanStep};
use crate::base::Moment;
use crate::engine::context::Context;
use crate::types::{Error, Inspection, Phase};

/// Reads a key of any kind.
pub(crate) async fn describe(context: &Context, request: Describe<'_>) -> Result<Inspection, Error> {
    let send = || context.backend.describe(request, context.settings.command_timeout);
    if let Key::Lock(keys) = request.key {
        return send_with_retries(context, keys, Phase::Inspect, send).await;
    }
    // No lock of this library can have this key, so there is no `Keys` value for `send_with_retries` and no pending
    // release to wait for. The key is read once.
    context.ensure_not_forked()?;
    context.ensure_runtime_for_requests()?;
    let started = context.now();
    send().await.map_err(|error| annotate(context, error, context.backend.address(), started))
}

/// Returns the servers that a scan must visit, each with the start of its scan.
pub(crate) async fn servers(context: &Context) -> Result<Vec<(String, Position)>, Error> {
    context.ensure_not_forked()?;
    context.ensure_runtime_for_requests()?;
    let started = context.now();
    context
        .backend
        .servers()
        .await
        .map_err(|error| annotate(context, error, context.backend.address(), started))
}

/// Makes one step of a scan. Returns the page, and an error if access to one of its keys was denied. The address of an
/// error is that of the scanned server.
pub(crate) async fn scan(context: &Context, step: ScanStep<'_>) -> Result<(Page, Option<Error>), Error> {
    context.ensure_not_forked()?;
    context.ensure_runtime_for_requests()?;
    let started = context.now();
    let annotate = |error| annotate(context, error, step.server, started);
    let mut page = context.backend.scan(step, context.settings.command_timeout).await.map_err(annotate)?;
    // Set if the user may not read a key that could be a lock. The rest of the page is still valid.
    let denied = page.denied.take().map(annotate);
    Ok((page, denied))
}

/// Converts the error of a read that concerns no single lock, and adds the server's address and the elapsed time.
fn annotate(context: &Context, error: BackendError, address: &str, started: Moment) -> Error {
    // A read changes nothing, so `without_effect` clears `may_have_run`.
    Error::from(error.without_effect()).at(Phase::Inspect, address, context.now().since(started))
}

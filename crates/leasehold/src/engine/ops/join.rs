//! Sends the request with which a wait joins the queue.
//!
//! A call does not depend on another call of its client, whose future may not be polled. Calls therefore join the queue
//! in the order in which their requests reach the server.
//!
//! The client subscribes only once a call has to wait, because most calls find their lock free.

use super::acquisition::Acquisition;
use crate::backend::api::BackendError;
use crate::base::Kind;
use crate::engine::context::Context;
use crate::engine::state::{Purpose, Spec, Stage};
use crate::types::Error;

/// Waits for a connection. Before the call's first request, also waits for the releases that it must not overtake. The
/// caller handles an error as the failure of its request.
pub(super) async fn ready(acquisition: &mut Acquisition<'_>) -> Result<(), BackendError> {
    let Acquisition { context, spec, .. } = *acquisition;
    let releases = if acquisition.is_first_request() { conflicting_releases(context, spec) } else { None };
    acquisition.admission.until_connected().await?;
    context.until_attempted(&spec.keys, releases).await;
    Ok(())
}

/// Acquires the lock or joins its queue, for a client that has not subscribed to its push messages yet. `ready` is the
/// result of [`ready`].
pub(super) async fn send_unsubscribed(
    acquisition: &mut Acquisition<'_>,
    ready: Result<(), BackendError>,
) -> Result<(), Error> {
    let Acquisition { context, spec, .. } = *acquisition;
    // On a quorum, a try acquires a free lock in one round trip, and a request to wait needs two. A try would not use
    // the owner's position in the queue, so it is only for an owner without a ticket.
    let is_quorum = context.backend.capabilities().is_quorum;
    if is_quorum && spec.share.is_hold() && acquisition.with_pending(|pending| pending.ticket.is_none())? {
        if acquisition.with_pending(|pending| pending.needs_tombstone())? {
            // The quorum is still undoing this owner's failed attempt, which leaves tombstones. A retry by the same
            // owner would report those instead of the error that made the attempt fail.
            acquisition.restart()?;
            // The previous owner may still have the lock on the leader, which would make the lock look busy.
            context.earlier_releases(&spec.keys).await;
        }
        acquisition.send_if_ready(Purpose::Try, ready.clone()).await;
        // The stage is still `Waiting` if the try found the lock busy. After the time limit, the caller reports the
        // holder that the try found, and does not queue.
        if !matches!(acquisition.stage()?, Stage::Waiting) || acquisition.limit.has_passed() {
            return Ok(());
        }
        // The failed try may have left tombstones for this owner on some servers. They would never vote for it, so a
        // later hold would depend on the remaining servers alone.
        acquisition.restart()?;
    }
    // This queues the owner as one that polls, so the server does not expect it to receive a pushed grant. The caller
    // repeats the request with `Wait` once it has subscribed.
    acquisition.send_if_ready(Purpose::WaitUnsubscribed, ready).await;
    Ok(())
}

/// Returns a token for the client's pending releases that a new wait must not overtake.
fn conflicting_releases(context: &Context, spec: &Spec) -> Option<tokio_util::sync::CancellationToken> {
    let all = context.releases.attempted(&spec.keys)?;
    if spec.keys.kind() == Kind::Barrier {
        // A party that has left would otherwise be counted together with the new one.
        return Some(all);
    }
    if spec.max_waiters > 0 {
        // Waiters that have left would otherwise count towards the limit.
        return Some(all);
    }
    if context.table().has_queued_waiters(&spec.keys) {
        // The call has to queue in any case.
        return None;
    }
    // The call must wait for the release of a dropped guard, or it would queue behind that hold. It must also wait for
    // a waiter of another kind of primitive with this name, or the server would refuse it. It need not wait for a
    // *departure* from the same kind, which is the release of a call that never got a guard. That usually removes only
    // a queue entry.
    context.releases.attempted_except_departures(&spec.keys)
}

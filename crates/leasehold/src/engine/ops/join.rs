//! Sends the first request of each wait in the order in which the calls began.
//!
//! Nearly every call sends its request when it is first polled, which keeps that order. A call that has to wait first,
//! for a connection or for a release, takes a place in a line. Later calls for the same lock then line up behind it.
//!
//! The line is `Context::delayed_calls`, and `Context::releases` is a similar list of background releases. For either,
//! `attempted` returns a token that is cancelled once the lock's current entries have been attempted, whether or not
//! they succeeded. It returns `None` if there are none. `until_attempted` waits for such a token, for about one command
//! timeout at most.
//!
//! A client *subscribes* to the channel on which the server sends its push messages, such as grants. It does so only
//! once a call has to wait, because most calls find their lock free. A *party* is a waiter at a barrier. A *guard* is
//! the value through which the user has a hold.

use std::future::poll_fn;
use std::pin::pin;

use super::acquisition::Acquisition;
use crate::backend::api::BackendError;
use crate::base::Kind;
use crate::engine::context::Context;
use crate::engine::state::{PendingRequest, Purpose, Spec, Stage};
use crate::types::Error;

/// Permission to send a wait's request now.
pub(super) struct Join {
    /// Keeps later calls waiting until the request has been sent. `None` if this call did not have to wait.
    place: Option<PendingRequest>,
    /// The result of waiting for a connection. An error is handled as the failure of the request, which is not sent.
    ready: Result<(), BackendError>,
    /// An earlier call for the lock was still in the line. The lock is then probably not free, so `send_unsubscribed`
    /// does not try it first.
    follows_another_call: bool,
}

impl Join {
    /// Waits until the client's earlier calls for this lock have sent their requests, and this one can follow.
    pub(super) async fn after_earlier_calls(acquisition: &Acquisition<'_>) -> Self {
        let Acquisition { context, spec, .. } = *acquisition;
        let mut join = Self { place: None, ready: Ok(()), follows_another_call: false };
        if !acquisition.is_first_request() {
            // The line orders only first requests. This call has sent one already or has had an error. If it got a
            // ticket, that keeps its order on the server.
            join.ready = context.ready(&spec.keys).await;
            return join;
        }
        let earlier_calls = context.delayed_calls.attempted(&spec.keys);
        let releases = conflicting_releases(context, spec);
        // `None` if requests can be sent now. Otherwise this completes when there is a connection.
        let connection = context.backend.ready(&spec.keys, context.settings.command_timeout);
        if earlier_calls.is_none() && releases.is_none() && connection.is_none() {
            return join;
        }
        // The call registers only after it has read `earlier_calls`, or it would wait for itself.
        join.place = Some(context.delayed_calls.register(&spec.keys));
        join.follows_another_call = earlier_calls.is_some();
        if let Some(connection) = connection {
            join.ready = connection.await;
        }
        // Without a connection, nothing is sent, so there is no order to keep.
        if join.ready.is_ok() {
            context.until_attempted(&spec.keys, releases).await;
            context.until_attempted(&spec.keys, earlier_calls).await;
        }
        join
    }

    /// Sends the request, and lets the next call follow as soon as it is on its way.
    pub(super) async fn send(self, acquisition: &Acquisition<'_>, purpose: Purpose) {
        let mut place = self.place;
        let mut request = pin!(acquisition.send_if_ready(purpose, self.ready));
        poll_fn(|task| {
            let reply = request.as_mut().poll(task);
            // The first poll has passed the request to the backend. The next call need not wait for the reply.
            drop(place.take());
            reply
        })
        .await;
    }

    /// Acquires the lock or joins its queue, for a client that has not subscribed to its push messages yet.
    pub(super) async fn send_unsubscribed(mut self, acquisition: &mut Acquisition<'_>) -> Result<(), Error> {
        let Acquisition { context, spec, .. } = *acquisition;
        // A try is a request that never joins the queue. It comes first if all of these apply:
        // - The backend is a quorum, which alone sets `failed_attempts_end_owner`. There, a try acquires a free lock in
        //   one round trip, and a request to wait needs two.
        // - The caller wants a hold, and does not only wait until the lock is free.
        // - No earlier call suggests that the lock is busy.
        // - The owner has no ticket. A try would not use its position in the queue.
        let tries_first = context.backend.capabilities().failed_attempts_end_owner
            && spec.share.is_hold()
            && !self.follows_another_call
            && acquisition.with_pending(|pending| pending.ticket.is_none())?;
        if tries_first {
            // Later calls must not join the queue while this one is still trying.
            self.place.get_or_insert_with(|| context.delayed_calls.register(&spec.keys));
            // True if an earlier request has an unknown outcome. `restart` releases the owner and continues as a new
            // one.
            if acquisition.with_pending(|pending| pending.needs_tombstone())? {
                // The quorum is still undoing this owner's failed attempt, which leaves tombstones. A retry by the same
                // owner would report those instead of the error that made the attempt fail.
                acquisition.restart()?;
            }
            acquisition.send_if_ready(Purpose::Try, self.ready.clone()).await;
            // The stage is still `Waiting` if the try found the lock busy. Any other stage is a result for the caller
            // to handle. After the time limit, the caller reports the holder that the try found, and does not queue.
            if !matches!(acquisition.stage()?, Stage::Waiting) || acquisition.limit.has_passed() {
                return Ok(());
            }
            // The failed try may have left tombstones for this owner on some servers. They would never vote for it, so
            // a later hold would depend on the remaining servers alone.
            acquisition.restart()?;
        }
        // Unlike `Wait`, this queues the owner as one that polls, so the server does not expect it to receive a pushed
        // grant. A reply that reports the owner as queued also registers it as a waiter. The caller repeats the request
        // with `Wait` once it has subscribed.
        self.send(acquisition, Purpose::WaitUnsubscribed).await;
        Ok(())
    }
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
    if context.table().has_queued_waiter(&spec.keys) {
        // The call has to queue in any case.
        return None;
    }
    // The call must wait for the release of a dropped guard, or it would queue behind that hold. It must also wait for
    // a waiter of another kind of primitive with this name, or the server would refuse it. It need not wait for a
    // *departure* from the same kind, which is the release of a call that never got a guard. That usually removes only
    // a queue entry.
    context.releases.attempted_except_departures(&spec.keys)
}

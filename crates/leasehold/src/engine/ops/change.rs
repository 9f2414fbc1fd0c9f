//! Changes a hold's share, or the capacity of a semaphore or latch.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use tracing::debug;

use super::retry::send_persistently;
use crate::backend::api::{Change, ChangeOp, ChangeReply, Share};
use crate::base::{Keys, LostReason, OwnerId};
use crate::engine::context::Context;
use crate::engine::events::{loss, waitlist};
use crate::engine::state::Record;
use crate::types::{Error, Phase};

/// How long the client repeats a latch's change that may have run.
const LATCH_PERSISTENCE: Duration = Duration::from_secs(45);

/// How long the server keeps the tombstone of a latch's change. The last attempt must arrive within that time.
const TOMBSTONE: Duration = Duration::from_secs(60);

/// Changes a hold's share without waiting. Returns `false` if other holders leave too little capacity. If the future
/// is dropped, the hold has either share.
///
/// Concurrent changes of one hold are ordered by when this function was called, not by when their futures are first
/// polled.
pub(crate) fn change_share(
    context: &Context,
    record: &Record,
    share: Share,
) -> impl Future<Output = Result<bool, Error>> {
    // The number orders the changes of a hold, so that a delayed request cannot undo a later one. The counter for owner
    // IDs is used only because it always increases.
    let number = context.new_owner().count;
    // A smaller share takes effect locally before it is sent, because the server may apply it even if the reply is lost
    // or the future is dropped. The holder must not count on capacity that others may already have.
    record.request_share(share.count, number);
    async move {
        loss::ensure_held(context, record)?;
        match change(context, &record.keys, record.owner, ChangeOp::Share(share, number)).await? {
            ChangeReply::Applied(_) => {
                // A larger share takes effect locally only now. This does nothing if a later change has been requested.
                record.confirm_share(share.count, number);
                Ok(true)
            }
            ChangeReply::Busy => Ok(false),
            ChangeReply::NotHeld => {
                // Marks the hold as lost, notifies its observers and queues its release.
                loss::lose(context, record, LostReason::Gone);
                Err(loss::ended_error(record))
            }
        }
    }
}

/// Sends a change. The server applies it once, even if it is resent or a copy arrives late.
pub(crate) async fn change(
    context: &Context,
    keys: &Keys,
    owner: OwnerId,
    op: ChangeOp,
) -> Result<ChangeReply, Error> {
    // Fails on a quorum, because one server must decide a change atomically.
    let backend = context.backend.require_extended()?;
    let unanswered = UnansweredRequests { context, keys, count: AtomicU32::new(0) };
    // The caller can repeat any other change, but would count a latch down twice.
    let is_latch = matches!(op, ChangeOp::Close(..) | ChangeOp::CountDown(_));
    let persistence = if is_latch { latch_persistence(context) } else { Duration::ZERO };
    let (sent, reply) = send_persistently(context, keys, Phase::Change, persistence, || {
        let sent = context.now();
        unanswered.count.fetch_add(1, Ordering::Relaxed);
        let reply = backend.change(Change { keys, owner, op }, context.settings.command_timeout);
        Box::pin(async move { Ok((sent, reply.await?)) })
    })
    .await?;
    // Only the last attempt was answered. Earlier attempts stay counted, because they may have made grants.
    unanswered.count.fetch_sub(1, Ordering::Relaxed);
    debug!(lock = keys.name(), what = ?op, body = ?reply.body, "changed");
    // The change may have made room for this client's waiters, whose grants are in the reply.
    waitlist::handle_reply_grants(context, keys, &reply, sent);
    Ok(reply.body)
}

/// Leaves time for the last attempt to wait for a connection, and for the acknowledgement of earlier requests.
fn latch_persistence(context: &Context) -> Duration {
    let ack_timeout = context.backend.capabilities().ack_timeout.unwrap_or_default();
    LATCH_PERSISTENCE.min(TOMBSTONE.saturating_sub((context.settings.command_timeout + ack_timeout) * 3))
}

/// Triggers a recheck when dropped if a reply was never read. A change reports grants to this client's waiters only
/// in its reply.
struct UnansweredRequests<'a> {
    /// The client whose waiters may have missed a grant.
    context: &'a Context,
    /// The primitive to recheck.
    keys: &'a Keys,
    /// The attempts whose reply has not been read. It is atomic because the closure that sends them is `Fn`.
    count: AtomicU32,
}

impl Drop for UnansweredRequests<'_> {
    fn drop(&mut self) {
        if *self.count.get_mut() > 0 {
            waitlist::recheck_now(self.context, |keys| keys == self.keys);
        }
    }
}

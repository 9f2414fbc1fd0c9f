//! Decides whether a call in a crowd may report a busy lock, and otherwise asks for the reply that it lacks.

use std::sync::Arc;

use tokio::sync::futures::Notified;
use tokio::time::sleep;

use super::busy::MAX_AGE_OF_BUSY;
use crate::backend::api::Delivery;
use crate::base::Moment;
use crate::engine::context::Context;
use crate::engine::state::{Crowd, SharedRecheck, Sighting, Spec};
use crate::types::{Busy, Remaining};

/// What a call lacks to report a busy lock.
pub(super) enum Missing {
    /// A newer reply about its own lock.
    NewsOfLock,
    /// Only a recent reply from its server, about any lock.
    ReplyOfServer(Arc<SharedRecheck>),
}

/// Describes what blocked a call at about the time `at`, if that is known. `started` is when the call began.
pub(super) fn busy_at(
    context: &Context,
    crowd: &Crowd,
    spec: &Spec,
    started: Moment,
    at: Moment,
) -> Result<Busy, Missing> {
    let is_recent = |sent: Moment| sent + MAX_AGE_OF_BUSY >= at;
    let (Sighting { busy, at: seen_at }, blocked_until) = {
        let state = crowd.state();
        (state.status().sighting.clone().ok_or(Missing::NewsOfLock)?, state.status().blocked_until)
    };
    if is_recent(seen_at) && seen_at >= started {
        return Ok(busy);
    }
    // An earlier reply still shows a busy lock if the server is answering, and no grant can have been lost. The holder
    // may have changed.
    let Remaining::For(lease) = busy.remaining else { return Err(Missing::NewsOfLock) };
    let status = context.backend.status(&spec.keys);
    let answered_at = status.answered_at.ok_or(Missing::NewsOfLock)?;
    let may_have_missed_grant = || {
        status.delivery != Delivery::Push
            || context.table().waitlist.locks().get(&spec.keys).is_some_and(|lock| lock.is_stale(seen_at))
    };
    // This uses `at`, because a call that has waited for shared rechecks has no time left for one of its own.
    if at >= blocked_until || may_have_missed_grant() {
        return Err(Missing::NewsOfLock);
    }
    let shared = context.crowds.shared_recheck(context.backend.address_of(&spec.keys));
    // Each crowd must find out whether the failure affects its own lock, and its calls need that error.
    if shared.has_failed_after(seen_at) {
        return Err(Missing::NewsOfLock);
    }
    if !is_recent(answered_at) {
        // Without a connection, the crowd's own recheck costs the server nothing, and gives its calls the right error.
        let is_connected =
            context.backend.ready_to_acquire(&spec.keys, context.settings.command_timeout).is_none();
        return Err(if is_connected { Missing::ReplyOfServer(shared) } else { Missing::NewsOfLock });
    }
    let remaining = Remaining::For(lease.saturating_sub(context.now().since(seen_at)));
    Ok(Busy { holder: None, remaining, ..busy })
}

impl Missing {
    /// Asks for the reply, and waits until [`busy_at`] may have another result. `news` must predate that call.
    pub(super) async fn ask_and_wait(self, crowd: &Crowd, news: Notified<'_>) {
        let Self::ReplyOfServer(shared) = self else {
            crowd.ask_for_reply();
            return news.await;
        };
        let ended = shared.ended();
        if !shared.is_in_flight() {
            crowd.ask_for_shared_recheck();
        }
        tokio::select! {
            biased;
            () = news => {}
            () = ended => {}
            // The replies to other requests wake no call, and the crowd may not have been able to send the recheck.
            () = sleep(MAX_AGE_OF_BUSY) => {}
        }
    }
}

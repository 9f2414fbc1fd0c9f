//! Applies replies and push messages to the waitlist.
//!
//! An event can take several steps. Each locks the table, makes one transition, unlocks the table and applies its effects.

use std::task::Waker;
use std::time::Duration;

use parking_lot::MutexGuard;
use tracing::{debug, trace, warn};

use crate::backend::api::{AcquireReply, BackendError, Grant, Reply};
use crate::base::{Keys, Moment, OwnerId};
use crate::engine::context::Context;
use crate::engine::state::waitlist::{Conditions, Effects, Purpose, Request, Waitlist};
use crate::engine::state::{ReleaseJob, Sighting, Table};
use crate::lease::GrantSource;
use crate::types::Remaining;

pub(crate) fn transition(context: &Context, transition: impl FnOnce(&mut Waitlist) -> Effects) {
    let mut table = context.table();
    let effects = transition(&mut table.waitlist);
    unlock_and_apply(context, table, effects);
}

pub(crate) fn unlock_and_apply(context: &Context, table: MutexGuard<'_, Table>, effects: Effects) {
    #[cfg(test)]
    table.waitlist.check_invariants();
    // The woken tasks lock the table.
    drop(table);
    let Effects { wake_recheck, release, wakers, crowd, .. } = effects;
    if wake_recheck {
        context.wake_recheck.notify_one();
    }
    if let Some(job) = release {
        context.queue_release(job);
    }
    wakers.into_iter().for_each(Waker::wake);
    if let Some(crowd) = crowd {
        crowd.news.notify_waiters();
    }
}

pub(crate) fn conditions<'a>(context: &'a Context, keys: &Keys) -> Conditions<'a> {
    let shard = context.backend.status(keys);
    Conditions { now: context.now(), shard, retry_delay: context.settings.backoff.cap, rng: &context.rng }
}

/// Sends an acquire request and applies its reply. An error in `admitted` counts as the failure of that request.
///
/// Sends nothing, and returns `None`, if the owner has left, has won or has sent another request while it was waiting for
/// admission. The owner's state has the result too, so callers need not handle an error.
pub(crate) async fn send(
    context: &Context,
    keys: &Keys,
    owner: OwnerId,
    purpose: Purpose,
    admitted: Result<(), BackendError>,
) -> Option<Result<(), BackendError>> {
    let request = context.table().waitlist.begin_request(owner, purpose, &conditions(context, keys));
    let request = request.as_ref()?;
    let result = match admitted {
        Ok(()) => context.backend.acquire(request.to_acquire(), context.settings.command_timeout).await,
        Err(error) => Err(error),
    };
    handle_reply(context, request, result.as_ref());
    Some(result.map(drop))
}

pub(crate) fn handle_reply(
    context: &Context,
    request: &Request,
    result: Result<&Reply<AcquireReply>, &BackendError>,
) {
    let Request { owner, ref spec, first_sent, .. } = *request;
    let keys = &spec.keys;
    match result {
        Ok(reply) => trace!(lock = keys.name(), %owner, body = ?reply.body, "acquire reply"),
        Err(error) => debug!(lock = keys.name(), %owner, fault = %error, "an acquire request failed"),
    }
    let mut table = context.table();
    let is_pending = table.waitlist.get(owner.count).is_some();
    let is_finished = table.is_finished(owner.count);
    let (effects, requeue) = table.waitlist.on_reply(request, result, &conditions(context, keys));
    unlock_and_apply(context, table, effects);
    let Ok(reply) = result else { return };
    if is_finished && matches!(reply.body, AcquireReply::Held { .. }) {
        // The owner left during the request, which has acquired the lock. If the release with which it left has failed,
        // the lock would stay taken for a whole lease.
        context.queue_release(ReleaseJob { tombstone: true, ..ReleaseJob::for_unused_win(keys, owner) });
    }
    if !is_pending {
        return;
    }
    handle_reply_grants(context, keys, reply, first_sent);
    if let AcquireReply::Free { passed } = reply.body {
        transition(context, |waitlist| waitlist.on_passed(keys, passed));
    }
    if let Some(requeue) = requeue {
        transition(context, |waitlist| waitlist.start_requeue(request, requeue));
    }
    if let AcquireReply::Queued { contention, .. } = &reply.body
        && contention.remaining == Remaining::NoExpiry
    {
        warn!(lock = keys.name(), "the lock has no expiry; waiting for its holder to release it");
    }
}

/// Handles the grants to this client's owners in the reply to a request that was first sent at `sent`.
pub(crate) fn handle_reply_grants<T>(context: &Context, keys: &Keys, reply: &Reply<T>, sent: Moment) {
    for grant in &reply.grants {
        handle_grant(context, grant, GrantSource::Reply { sent });
    }
    if reply.more_to_grant {
        // One script call makes only a limited number of grants. Releasing an unused owner ID frees nothing, but makes
        // the server continue the hand-over.
        context.queue_release(ReleaseJob::for_unused_win(keys, context.new_owner()));
    }
}

/// Handles a grant in a push message, in the task that reads those.
pub(super) fn handle_pushed_grant(context: &Context, grant: &Grant) {
    handle_grant(context, grant, GrantSource::Push { arrived: context.now(), stamp: grant.stamp });
}

/// Wakes the waiter that a grant is for, or else releases the grant.
fn handle_grant(context: &Context, grant: &Grant, source: GrantSource) {
    // The counter of another client's owner could match an unrelated owner in this table.
    if grant.owner.client != context.client_id {
        return;
    }
    let mut table = context.table();
    if let Some(pending) = table.waitlist.get(grant.owner.count) {
        let conditions = conditions(context, &pending.spec().keys);
        let effects = table.waitlist.on_grant(grant, source, &conditions);
        let is_new_grant = effects.is_new_grant;
        unlock_and_apply(context, table, effects);
        if is_new_grant {
            debug!(lock = grant.lock, owner = %grant.owner, token = grant.token, "granted");
        }
    } else if let Some(keys) = orphaned_lock(&table, grant, source) {
        // Replies keep reporting the grant until it is released. `begin_release` makes the client ignore them.
        table.begin_release(grant.owner.count);
        drop(table);
        debug!(lock = grant.lock, owner = %grant.owner, "releasing a grant for a waiter that has left");
        // If the owner needed a tombstone, the release with which it left has asked for it.
        context.queue_release(ReleaseJob::for_unused_win(&keys, grant.owner));
    }
}

/// Returns the lock of a grant that must be released because its owner has finished. If that release is lost, the
/// grant expires after its claim time.
fn orphaned_lock(table: &Table, grant: &Grant, source: GrantSource) -> Option<Keys> {
    // A grant with token 0 only tells a waiter that it has passed, so there is no hold to release.
    if !table.is_finished(grant.owner.count) || grant.token == 0 {
        return None;
    }
    let keys = Keys::from_key(&grant.lock)?.of_kind(grant.kind);
    // The reply to an earlier request can arrive after the owner's release has finished. The grant in that reply no
    // longer exists, so it needs no second release.
    let is_outdated = matches!((source, table.waitlist.locks().get(&keys)),
        (GrantSource::Reply { sent }, Some(lock)) if lock.released_since(sent));
    (!is_outdated).then_some(keys)
}

/// Handles the reply to a withdrawal that was sent at `sent`. Stores what has blocked the waiter, so that its call can
/// report the lock as busy. The reply's grants are handled next, and then [`end_withdrawal`] wakes the caller.
pub(crate) fn handle_withdrawal_reply<T>(context: &Context, owner: OwnerId, reply: &Reply<T>, sent: Moment) {
    let blocker = reply.blocker.as_deref().map(|busy| Sighting { busy: busy.clone(), at: sent });
    context.table().waitlist.on_blocker(owner, blocker);
}

/// Wakes the caller that waits for a withdrawal. The cleanup task calls this when it drops the job, so it also runs if
/// the request has failed or was never sent.
pub(crate) fn end_withdrawal(context: &Context, owner: OwnerId, has_left_queue: bool) {
    transition(context, |waitlist| waitlist.on_withdrawn(owner.count, has_left_queue));
}

/// Rechecks a lock that has been released, but can be handed over only after `delay`.
pub(crate) fn recheck_after_release(context: &Context, keys: &Keys, delay: Duration) {
    transition(context, |waitlist| waitlist.on_released(keys, delay, &conditions(context, keys)));
}

/// Rechecks the awaited locks that match `filter`, because a message may have been missed.
pub(crate) fn recheck_now(context: &Context, filter: impl Fn(&Keys) -> bool) {
    transition(context, |waitlist| waitlist.on_missed_push(filter, context.now(), &context.rng));
}

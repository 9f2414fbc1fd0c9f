//! Handles grants, which arrive in push messages and in replies.

use tracing::{debug, trace};

use super::{timers, withdrawal};
use crate::backend::api::{Grant, Reply};
use crate::base::{Keys, Moment};
use crate::engine::context::Context;
use crate::engine::state::{ReleaseJob, Stage, Table, Win};
use crate::lease::{GrantSource, GrantedLease};

/// Handles the grants to this client's other owners in the reply to a request that was first sent at `sent`.
pub(crate) fn handle_reply_grants<T>(context: &Context, keys: &Keys, reply: &Reply<T>, sent: Moment) {
    for grant in &reply.grants {
        handle(context, grant, GrantSource::Reply { sent });
    }
    if reply.more_to_grant {
        // One script call makes only a limited number of grants, and more waiters could be served. Releasing an unused
        // owner ID frees nothing, but makes the server continue the hand-over. That ID has sent no request, so it needs
        // no tombstone.
        context.queue_release(ReleaseJob::for_unused_win(keys, context.new_owner()));
    }
}

/// Handles a grant that has arrived in a push message.
pub(super) fn handle_pushed(context: &Context, grant: &Grant) {
    // The stamp is the server's time of the grant. The client needs it to use the lock before the claim.
    handle(context, grant, GrantSource::Push { arrived: context.now(), stamp: grant.stamp });
}

/// Wakes the waiter that a grant is for, or else releases the grant. `source` says how and when the
/// grant arrived, from which the client computes its deadline.
fn handle(context: &Context, grant: &Grant, source: GrantSource) {
    // The counter of another client's owner could match an unrelated owner in this table.
    if grant.owner.client != context.client_id {
        return;
    }
    // The table identifies this client's owners by the counter in their ID.
    let owner = grant.owner.count;
    let lease = GrantedLease { token: grant.token, remaining: grant.remaining, source };
    let is_for = |keys: &Keys| keys.name() == grant.lock && keys.kind() == grant.kind;
    let mut table = context.table();
    if let Some(pending) = table.pending(owner) {
        let keys = pending.spec.keys.clone();
        // A grant counts only if:
        // - the owner is a waiter for this lock, since a call that only tries the lock gets no grants;
        // - the caller has no result yet, which a late copy of the grant must not replace. A `Withdrawing` owner has
        //   reached its time limit, but accepts a grant until the server replies;
        // - its token is new. The same grant can arrive in a push message and in several replies, and a copy must not
        //   revive a grant whose claim has failed.
        let is_new = pending.is_waiter()
            && is_for(&keys)
            && matches!(pending.stage, Stage::Waiting | Stage::Withdrawing)
            && pending.granted_token != Some(grant.token);
        if !is_new {
            trace!(lock = grant.lock, owner = %grant.owner, "ignoring a duplicate or unexpected grant");
            return;
        }
        debug!(lock = grant.lock, owner = %grant.owner, token = grant.token, "granted");
        pending.granted_token = Some(grant.token);
        // The hand-over has removed the owner from the server's queue.
        pending.set_queued(false);
        // If the grant is never claimed, the lock's other waiters must notice when it expires.
        timers::recheck_within(context, &mut table, &keys, grant.remaining);
        withdrawal::wake(table, owner, Stage::Won(Win::Granted(lease)));
    } else if let Some(keys) = orphaned_lock(&table, grant, source) {
        // Replies keep reporting the grant until it is released. `begin_release` makes the client ignore them.
        table.begin_release(owner);
        drop(table);
        debug!(lock = grant.lock, owner = %grant.owner, "releasing a grant for a waiter that has left");
        // If the owner needed a tombstone, the release with which it left has asked for it.
        context.queue_release(ReleaseJob::for_unused_win(&keys, grant.owner));
    }
}

/// Returns the lock of a grant that must be released because its owner has finished. If that release is lost, the
/// grant expires after its claim time.
fn orphaned_lock(table: &Table, grant: &Grant, source: GrantSource) -> Option<Keys> {
    // An owner that is still in the table has not finished, or its release is already under way. A grant with token 0
    // only tells a waiter at a latch or barrier that it has passed, so there is no hold to release.
    if table.get(grant.owner.count).is_some() || grant.token == 0 {
        return None;
    }
    // The grant names only the lock's key, from which the side keys for its kind are derived.
    let keys = Keys::from_key(&grant.lock)?.of_kind(grant.kind);
    // The reply to an earlier request can arrive after the owner's release has finished. The grant in that reply no
    // longer exists, so it needs no second release.
    let is_outdated = matches!((source, table.waiters.get(&keys)),
        (GrantSource::Reply { sent }, Some(lock)) if lock.released_since(sent));
    (!is_outdated).then_some(keys)
}

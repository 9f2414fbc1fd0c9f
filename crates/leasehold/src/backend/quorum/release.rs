//! Ends a hold or a wait on every server that may know of it, or asks a holder to end it.

use std::sync::Arc;
use std::time::Duration;

use super::cleanup::MemberCleanup;
use super::error::no_majority;
use super::fan_out::fan_out;
use super::state::QuorumState;
use super::votes::{Dissent, Votes};
use crate::backend::api::{
    Found, Release, ReleaseReply, Reply, RequestStop, Result, ServerTime, TOMBSTONE_TTL, Target,
};
use crate::base::{Keys, OwnerId};
use crate::types::Seen;

pub(super) async fn release(
    quorum: &Arc<QuorumState>,
    request: Release<'_>,
    owner: OwnerId,
    timeout: Duration,
) -> Result<Reply<ReleaseReply>> {
    let cleanup =
        MemberCleanup { min_hold: request.min_hold, ..MemberCleanup::new(quorum, request.keys, owner) };
    let state = quorum.owners.remove(owner);
    let (leader, servers): (_, Vec<_>) = match &state {
        // A release that is already in progress on a server ends the owner there.
        Some(state) => {
            (state.leader, state.contacted.iter().filter(|at| !state.releasing.contains(*at)).collect())
        }
        None => (quorum.available().first().copied().unwrap_or(0), quorum.all().collect()),
    };
    let asked = servers.len();
    let needed = quorum.majority.min(servers.len());
    let mut replies = fan_out(quorum, servers, |server, backend| {
        let needs_tombstone = state.as_ref().is_some_and(|state| state.needs_tombstone(server));
        let tombstone = if needs_tombstone { Some(TOMBSTONE_TTL) } else { request.tombstone };
        MemberCleanup { has_queue: server == leader, tombstone, ..cleanup.clone() }
            .run(server, backend, timeout)
    });
    let mut released = Vec::new();
    let mut not_held = Vec::new();
    let mut votes = Votes::default();
    let mut leader_replied = false;
    while !(leader_replied && released.len() >= needed)
        && let Some((server, result)) = replies.next().await
    {
        leader_replied |= server == leader;
        let (group, body) = match result.map(|reply| reply.body) {
            Ok(body @ ReleaseReply::Released { .. }) => (&mut released, body),
            Ok(body) => {
                votes.record_dissent(server, Dissent::NotHeld);
                (&mut not_held, body)
            }
            Err(error) => {
                votes.record_error(server, error);
                continue;
            }
        };
        // The leader's reply goes first, because only it describes the queue.
        group.insert(if server == leader { 0 } else { group.len() }, body);
    }
    // Only one of the servers may have an application's data.
    released.sort_by_key(|body| !body.has_foreign_fields());
    let body = match (released.first(), not_held.first()) {
        (Some(body), _) if released.len() >= needed => body.clone(),
        (None, Some(body)) if not_held.len() >= needed => body.clone(),
        (None, None) if needed == 0 => not_found(Found::Absent),
        // Even if every server that failed had the hold, it no longer had a majority.
        (Some(_), _) if asked - not_held.len() < needed => not_found(Found::Absent),
        _ => return Err(no_majority(&quorum.members, &votes)),
    };
    Ok(Reply::new(ServerTime::default(), body))
}

/// Withdraws a waiter from the leader's queue. Other servers may know the owner too, so the reply never reports it as
/// removed, and the engine follows with a release.
pub(super) async fn leave_queue(
    quorum: &QuorumState,
    request: Release<'_>,
    owner: OwnerId,
    timeout: Duration,
) -> Result<Reply<ReleaseReply>> {
    let leader = &quorum.members[quorum.owners.get(owner).leader];
    let reply = leader.backend().ok_or_else(|| leader.unavailable())?.release(request, timeout).await?;
    Ok(Reply { body: not_found(Found::Other), ..reply })
}

/// Releases another client's hold by force. Each server may have its own token for it, so each is inspected first.
pub(super) async fn force_release(
    quorum: &Arc<QuorumState>,
    keys: &Keys,
    owner: &str,
    timeout: Duration,
) -> Result<Reply<ReleaseReply>> {
    let mut replies = fan_out(quorum, quorum.all(), |_, backend| {
        let keys = keys.clone();
        let target = owner.to_owned();
        async move {
            match backend.inspect(&keys, timeout).await? {
                Seen::Held(hold) | Seen::Resting(hold) if hold.holder.owner == target => {
                    let target = Target::Inspected { owner: &target, token: hold.holder.token };
                    let request = Release { keys: &keys, target, tombstone: None, min_hold: Duration::ZERO };
                    backend.release(request, timeout).await.map(Some)
                }
                _ => Ok(None),
            }
        }
    });
    let mut released = 0;
    let mut absent = 0;
    let mut changed = 0;
    let mut votes = Votes::default();
    let mut grants = Vec::new();
    while let Some((server, result)) = replies.next().await {
        match result {
            Ok(None) => absent += 1,
            Ok(Some(reply)) => {
                grants.extend(reply.grants);
                if matches!(reply.body, ReleaseReply::Released { .. }) {
                    released += 1;
                } else {
                    changed += 1;
                    votes.record_dissent(server, Dissent::NotHeld);
                }
            }
            Err(error) => votes.record_error(server, error),
        }
    }
    let body = match released {
        0 if absent + changed >= quorum.majority => not_found(Found::Other),
        1.. if released + absent >= quorum.majority => ReleaseReply::RELEASED,
        _ => return Err(no_majority(&quorum.members, &votes)),
    };
    Ok(Reply { grants, ..Reply::new(ServerTime::default(), body) })
}

/// Stores a request to stop on every server that has the hold. With a majority, each renewal meets the request.
pub(super) async fn request_stop(
    quorum: &Arc<QuorumState>,
    request: RequestStop<'_>,
    timeout: Duration,
) -> Result<bool> {
    let mut replies = fan_out(quorum, quorum.all(), |_, backend| {
        let keys = request.keys.clone();
        let owner = request.owner;
        let reason = request.reason.to_owned();
        async move { backend.request_stop(RequestStop { keys: &keys, owner, reason: &reason }, timeout).await }
    });
    let mut stored = 0;
    let mut absent = 0;
    let mut votes = Votes::default();
    while stored < quorum.majority && !quorum.blocks_majority(absent) {
        match replies.next().await {
            Some((_, Ok(true))) => stored += 1,
            Some((server, Ok(false))) => {
                absent += 1;
                votes.record_dissent(server, Dissent::NotHeld);
            }
            Some((server, Err(error))) => votes.record_error(server, error),
            None => return Err(no_majority(&quorum.members, &votes)),
        }
    }
    Ok(stored >= quorum.majority)
}

fn not_found(found: Found) -> ReleaseReply {
    ReleaseReply::NotHeld { queued: false, already_released: false, found }
}

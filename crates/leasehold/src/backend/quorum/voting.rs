//! The steps of a vote: collect the votes, agree on a token, or withdraw.

use std::sync::Arc;
use std::time::Duration;

use super::cleanup::MemberCleanup;
use super::error::no_majority;
use super::fan_out::{Replies, fan_out};
use super::state::QuorumState;
use super::votes::{Dissent, Votes};
use crate::backend::api::{
    BackendError, BackendErrorKind, Ownership, RaiseToken, Reply, Result, Vote, VoteReply,
};
use crate::base::{Keys, OwnerId};

/// The delays in milliseconds before a vote is retried on busy servers. The previous holder's release may not have
/// reached them yet, or another owner with a minority of votes may be about to withdraw them.
const BUSY_RETRY_DELAYS: [u64; 7] = [1, 2, 4, 8, 16, 32, 64];

/// Requests votes from `servers`, until a majority is reached or out of reach. Returns the outstanding replies.
///
/// If `leader` is given, its reply is always awaited. If it is busy, collection stops once a majority has voted.
pub(super) async fn collect(
    quorum: &Arc<QuorumState>,
    votes: &mut Votes,
    request: &Arc<Vote>,
    servers: &[usize],
    leader: Option<usize>,
    timeout: Duration,
) -> Replies<Reply<VoteReply>> {
    quorum.owners.update(request.owner, |state| {
        for server in servers {
            state.note_vote_sent(*server);
        }
        state.holder_info = Some(request.holder_info.clone());
        state.lease = request.lease;
    });
    let sent = quorum.connector.now();
    let mut replies = fan_out(quorum, servers.iter().copied(), |server, backend| {
        let quorum = quorum.clone();
        let request = request.clone();
        async move {
            let reply = backend.vote(&request, timeout).await?;
            quorum.owners.update_live(request.owner, |state| state.note_vote_answered(server));
            Ok(reply)
        }
    });
    while let Some((server, result)) = replies.next().await {
        match result {
            Ok(reply) => {
                votes.at = reply.at;
                quorum.members[server].note_clock(reply.at, sent);
                votes.record(server, reply.body, quorum.settle);
            }
            Err(error) => {
                if error.may_have_run {
                    quorum.owners.update(request.owner, |state| state.barred.insert(server));
                }
                votes.record_error(server, error);
            }
        }
        let won = votes.yes.len() >= quorum.majority;
        let cannot_win = votes.yes.len() + replies.outstanding() < quorum.majority;
        let lost =
            votes.cast() >= quorum.majority && (cannot_win || leader.is_some_and(|at| votes.is_busy(at)));
        if (won || lost) && leader.is_none_or(|leader| votes.has_result(leader)) {
            break;
        }
    }
    replies
}

/// Returns the highest token among the votes, after ensuring that a majority of servers will issue no lower one.
pub(super) async fn agree_on_token(
    quorum: &Arc<QuorumState>,
    votes: &Votes,
    keys: &Keys,
    owner: OwnerId,
    timeout: Duration,
) -> Result<u64> {
    let token = votes.highest_token();
    let lagging = || votes.yes.iter().filter(|yes| yes.token < token).map(|yes| yes.server);
    let mut agreed = votes.yes.len() - lagging().count();
    if agreed >= quorum.majority {
        return Ok(token);
    }
    let mut replies = fan_out(quorum, lagging(), |_, backend| {
        let keys = keys.clone();
        async move { backend.raise_token(RaiseToken { keys: &keys, owner, above: token - 1 }, timeout).await }
    });
    let mut votes = votes.clone();
    while let Some((server, result)) = replies.next().await {
        match result.map(|reply| reply.body) {
            Ok(Ownership::Held { .. }) => agreed += 1,
            Ok(Ownership::NotHeld(_)) => votes.record_dissent(server, Dissent::NotHeld),
            Err(error) => votes.record_error(server, error),
        }
        if agreed >= quorum.majority {
            return Ok(token);
        }
    }
    Err(BackendError { kind: BackendErrorKind::Unavailable, ..no_majority(&quorum.members, &votes) })
}

/// Gets a majority for an owner that holds the lock on the leader. Returns the token and the remaining lease.
///
/// The leader's grant does not count as a vote, so the leader must vote too. A server that has lost its data still
/// grants the lock from its queue, but its vote is invalid.
pub(super) async fn complete(
    quorum: &Arc<QuorumState>,
    votes: &mut Votes,
    request: &Arc<Vote>,
    leader: usize,
    timeout: Duration,
) -> Result<(u64, Duration)> {
    let mut delays = BUSY_RETRY_DELAYS.into_iter().map(Duration::from_millis);
    let mut servers = quorum.voters(request.owner);
    servers.retain(|server| !votes.has_result(*server));
    loop {
        // A claim usually has its majority already. But a server that granted the lock from its own queue reports
        // only the short claim time. If that leaves less than half of the lease, collect more votes.
        if votes.yes.len() < quorum.majority || votes.remaining(quorum.majority) < request.lease / 2 {
            collect(quorum, votes, request, &servers, None, timeout).await;
        }
        if votes.yes.len() >= quorum.majority {
            let token = agree_on_token(quorum, votes, &request.keys, request.owner, timeout).await?;
            return Ok((token, votes.remaining(quorum.majority)));
        }
        let Some(delay) = delays.next().filter(|_| !votes.busy.is_empty()) else { break };
        servers = votes.busy.drain(..).map(|(server, _)| server).collect();
        tokio::time::sleep(delay).await;
    }
    // Two owners with a minority each would block each other. The owner whose leader is first in address order keeps
    // the lock on that leader, and all other votes are withdrawn.
    let has_priority = votes.busy.iter().all(|(busy, _)| *busy > leader);
    withdraw(quorum, votes, request, has_priority.then_some(leader), timeout).await;
    Err(no_majority(&quorum.members, votes))
}

/// Withdraws the votes of an owner that did not win, except on the server `keep`. The owner may try again.
pub(super) async fn withdraw(
    quorum: &Arc<QuorumState>,
    votes: &Votes,
    request: &Vote,
    keep: Option<usize>,
    timeout: Duration,
) {
    let owner = request.owner;
    let cleanup = MemberCleanup { owner_continues: true, ..MemberCleanup::new(quorum, &request.keys, owner) };
    let holding: Vec<_> = votes.holding().filter(|server| Some(*server) != keep).collect();
    quorum.owners.update_live(owner, |state| state.is_withdrawing = true);
    let mut replies = fan_out(quorum, holding.iter().copied(), |server, backend| {
        cleanup.clone().run(server, backend, timeout)
    });
    while let Some((server, result)) = replies.next().await {
        quorum.owners.update(owner, |state| match result {
            Ok(_) if state.unconfirmed.contains(server) => {}
            Ok(_) => state.contacted.remove(server),
            Err(_) => state.barred.insert(server),
        });
    }
    quorum.owners.update_live(owner, |state| state.is_withdrawing = false);
    // The remaining servers failed or have not replied, so they may still record a vote.
    for server in quorum.owners.get(owner).contacted.iter() {
        if Some(server) != keep && !votes.is_busy(server) && !holding.contains(&server) {
            quorum.owners.update(owner, |state| state.barred.insert(server));
            cleanup.clone().run_in_background(server);
        }
    }
}

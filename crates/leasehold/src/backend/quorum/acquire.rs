//! Acquires a lock: by a single vote, or through the leader's queue.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, try_join};

use super::cleanup::MemberCleanup;
use super::error::no_majority;
use super::state::QuorumState;
use super::votes::{Dissent, Votes};
use super::{fan_out, inspect, repair, voting};
use crate::backend::api::{
    Acquire, AcquireReply, BackendError, BackendErrorKind, Claim, Found, Mode, Ownership, Reply, Result,
    ServerTime, Ticket, Timeout,
};
use crate::base::Keys;

/// A server that has not replied for this long is probed before a waiter counts it as reachable.
const PROBE_AFTER: Duration = Duration::from_secs(1);

/// Makes a single attempt. It fails if the leader is busy, so that it cannot overtake the waiters there.
pub(super) async fn try_acquire(
    quorum: &Arc<QuorumState>,
    request: Acquire<'_>,
    timeout: Duration,
) -> Result<Reply<AcquireReply>> {
    let Acquire { keys, owner, lease, .. } = request;
    if quorum.owners.get(owner).barred.len() > 0 {
        // An earlier attempt is still being withdrawn, which would also remove the votes of this one.
        return Ok(Reply::new(ServerTime::default(), AcquireReply::OwnerEnded));
    }
    let servers = quorum.available();
    let leader = servers.first().copied().unwrap_or(0);
    let mut votes = Votes::default();
    let vote = quorum.vote_request(keys, owner, lease, request.holder_info);
    let late = voting::collect(quorum, &mut votes, &vote, &servers, Some(leader), timeout).await;
    quorum.owners.update(owner, |state| state.leader = leader);

    let mut won = None;
    if votes.is_yes(leader) && votes.yes.len() < quorum.majority && !votes.busy.is_empty() {
        // Concurrent attempts have split the vote. The one that won the leader continues, and the others withdraw.
        won = voting::complete(quorum, &mut votes, &vote, leader, timeout).await.ok().map(Ok);
        if won.is_none() {
            votes.yes.retain(|yes| yes.server == leader);
        }
    } else if votes.yes.len() >= quorum.majority && !votes.is_busy(leader) {
        let token = voting::agree_on_token(quorum, &votes, keys, owner, timeout).await;
        won = Some(token.map(|token| (token, votes.remaining(quorum.majority))));
    }
    if let Some(Ok((token, remaining))) = won {
        repair::after_acquisition(quorum, &votes, late, vote, timeout);
        return Ok(Reply::new(
            votes.at,
            AcquireReply::Held { token, remaining, unclaimed: false, number: None },
        ));
    }

    voting::withdraw(quorum, &votes, &vote, None, timeout).await;
    if votes.dissent.values().any(|dissent| matches!(dissent, Dissent::OwnerEnded)) {
        return Ok(Reply::new(ServerTime::default(), AcquireReply::OwnerEnded));
    } else if let Some(Err(error)) = won {
        return Err(error);
    }
    match votes.busy.iter().find(|(server, _)| *server == leader).or(votes.busy.first()) {
        // The lock is reported as busy only if a majority has voted.
        Some((_, contention)) if votes.cast() >= quorum.majority => {
            quorum.owners.remove(owner);
            Ok(Reply::new(votes.at, AcquireReply::Busy(contention.clone())))
        }
        _ => Err(no_majority(&quorum.members, &votes)),
    }
}

/// Joins the queue of the first server that replies. If the lock is free there, requests the other votes.
///
/// A caller that takes no hold also sends its try this way, because only the leader knows the earlier waiters.
pub(super) async fn enqueue(
    quorum: &Arc<QuorumState>,
    request: Acquire<'_>,
    timeout: Duration,
) -> Result<Reply<AcquireReply>> {
    let Acquire { keys, owner, lease, .. } = request;
    if quorum.cannot_win(owner) {
        return Ok(Reply::new(ServerTime::default(), AcquireReply::OwnerEnded));
    }
    let mut failures = Votes::default();
    for leader in quorum.available() {
        if failures.refusal(quorum.members.len()).is_some() {
            // The remaining servers cannot form a majority, so waiting on one of them is pointless.
            break;
        }
        let member = &quorum.members[leader];
        let Some(backend) = member.backend() else { continue };
        if request.mode != Mode::Try
            && !request.is_unsubscribed
            && let Err(error) = subscribe_on(quorum, leader, keys, timeout).await
        {
            failures.record_error(leader, error);
            continue;
        }
        quorum.owners.update(owner, |state| {
            state.leader = leader;
            state.contacted.insert(leader);
        });
        let sent = quorum.connector.now();
        let result = backend.acquire(request, timeout).await;
        member.note_result(result.as_ref().err());
        let mut reply = match result {
            Ok(reply) => reply,
            // Even after a permanent error, the next server may work.
            Err(error) => {
                if error.may_have_run {
                    quorum.owners.update(owner, |state| state.unconfirmed.insert(leader));
                }
                failures.record_error(leader, error);
                continue;
            }
        };
        match reply.body {
            AcquireReply::Queued { .. } => {
                member.note_clock(reply.at, sent);
                require_reachable_majority(quorum, timeout).await?;
            }
            AcquireReply::Held { token, remaining, unclaimed: false, .. } => {
                member.note_clock(reply.at, sent);
                let mut votes = Votes::default();
                let vote = quorum.vote_request(keys, owner, lease, request.holder_info);
                reply.body = match voting::complete(quorum, &mut votes, &vote, leader, timeout).await {
                    Ok((token, remaining)) => {
                        AcquireReply::Held { token, remaining, unclaimed: false, number: None }
                    }
                    // The lock is held, and only this server has lost the record. It is left free, so that the
                    // holder's next renewal can restore it.
                    Err(_) if votes.busy.len() >= quorum.majority => {
                        votes.yes.retain(|yes| yes.server == leader);
                        voting::withdraw(quorum, &votes, &vote, None, timeout).await;
                        continue;
                    }
                    // The other servers are not free yet. The claim asks them again.
                    Err(error) if error.is_temporary() && !votes.busy.is_empty() => {
                        AcquireReply::Held { token, remaining, unclaimed: true, number: None }
                    }
                    Err(error) => return Err(error),
                };
            }
            // A server that has lost the record must not let the caller pass a holder that still has a majority. After
            // a hand-over that let it pass, the holder may be a later one, which the engine checks.
            AcquireReply::Free { passed: Ticket(0) }
                if inspect::age_of_majority_hold(quorum, keys, timeout).await?.is_some() =>
            {
                continue;
            }
            AcquireReply::Busy(_) | AcquireReply::QueueFull(_) => {
                // The engine will not release this owner, but an earlier request may still enqueue it elsewhere.
                for server in quorum.owners.remove(owner).unwrap_or_default().unconfirmed.iter() {
                    MemberCleanup::new(quorum, keys, owner).run_in_background(server);
                }
            }
            _ => {}
        }
        return Ok(reply);
    }
    Err(no_majority(&quorum.members, &failures))
}

/// Claims the leader's grant, and requests the other votes.
pub(super) async fn claim(
    quorum: &Arc<QuorumState>,
    request: Claim<'_>,
    limit: Timeout,
) -> Result<Reply<Ownership>> {
    let owner = request.owner;
    let timeout = limit.overdue_after;
    if quorum.cannot_win(owner) {
        return Ok(Reply::new(ServerTime::default(), Ownership::NotHeld(Found::Absent)));
    }
    let leader = quorum.owners.get(owner).leader;
    let member = &quorum.members[leader];
    // A server that the client has never reached has granted nothing. Another server has reported the owner's vote.
    let Some(backend) = member.backend() else {
        return Ok(Reply::new(ServerTime::default(), Ownership::NotHeld(Found::Absent)));
    };
    let mut votes = Votes::default();
    let vote = quorum.vote_request(request.keys, owner, request.lease, request.holder_info);
    let voters = quorum.voters(owner);
    // Both are sent at once, because the other servers are almost always free by now.
    let (claimed, late) = join(
        backend.claim(request, limit),
        voting::collect(quorum, &mut votes, &vote, &voters, None, timeout),
    )
    .await;
    member.note_result(claimed.as_ref().err());
    let Ok(Reply { at, body: Ownership::Held { remaining, .. }, .. }) = claimed else {
        voting::withdraw(quorum, &votes, &vote, Some(leader), timeout).await;
        return claimed.map_err(|error| {
            // If only the leader refuses, the error is temporary: the waiter can queue on the next server.
            votes.record_error(leader, error.clone());
            let kind = votes.refusal(quorum.members.len()).unwrap_or(BackendErrorKind::Unavailable);
            BackendError { kind, ..error }
        });
    };
    // If the leader's vote ran before the claim, it reported only the short claim lease.
    if let Some(yes) = votes.yes.iter_mut().find(|yes| yes.server == leader) {
        yes.remaining = yes.remaining.max(remaining);
    }
    let (token, remaining) = voting::complete(quorum, &mut votes, &vote, leader, timeout).await?;
    repair::after_acquisition(quorum, &votes, late, vote, timeout);
    Ok(Reply::new(at, Ownership::Held { token, remaining, number: None }))
}

/// Opens the push connection to one server. That takes many round trips, so a concurrent probe detects an
/// unresponsive server sooner.
pub(super) async fn subscribe_on(
    quorum: &QuorumState,
    server: usize,
    keys: &Keys,
    timeout: Duration,
) -> Result<()> {
    let member = &quorum.members[server];
    let backend = member.backend().ok_or_else(|| member.unavailable())?;
    let Some(subscribed) = backend.subscribe(keys, timeout) else { return Ok(()) };
    let probe = async {
        match backend.inspect(&quorum.probe_key()?, timeout).await {
            Err(error) if error.may_recover() => Err(error),
            _ => Ok(()),
        }
    };
    try_join(subscribed, probe).await.map(drop).inspect_err(|error| member.note_result(Some(error)))
}

/// Fails if no majority replies, so that a waiter does not wait for a lock that it could not acquire.
async fn require_reachable_majority(quorum: &Arc<QuorumState>, timeout: Duration) -> Result<()> {
    let now = quorum.connector.now();
    let silent: Vec<_> =
        quorum.all().filter(|server| quorum.members[*server].silent_for(now) > PROBE_AFTER).collect();
    let mut unconfirmed = silent.len();
    if !quorum.blocks_majority(unconfirmed) {
        return Ok(());
    }
    let mut failures = Votes::default();
    let mut replies = fan_out::probe(quorum, silent, &quorum.probe_key()?, timeout);
    while quorum.blocks_majority(unconfirmed) {
        match replies.next().await {
            Some((_, Ok(_))) => unconfirmed -= 1,
            Some((server, Err(error))) => failures.record_error(server, error),
            None => return Err(no_majority(&quorum.members, &failures)),
        }
    }
    Ok(())
}

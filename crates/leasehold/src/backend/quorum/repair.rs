//! Adds a hold to the servers that lack it, so that it survives the failure of others.

use std::sync::Arc;
use std::time::Duration;

use super::cleanup::MemberCleanup;
use super::fan_out::Replies;
use super::state::QuorumState;
use super::votes::Votes;
use crate::backend::api::{Renew, Reply, Vote, VoteReply};

/// Restores a hold that a majority has just renewed on the servers that reported it missing.
///
/// Otherwise a long hold would end once a majority had restarted, however far apart. The servers need not have
/// settled, because no other owner can hold the lock.
pub(super) fn after_renewal(quorum: &Arc<QuorumState>, hold: &Renew, timeout: Duration) {
    let mut servers = Vec::new();
    let holder_info = quorum.owners.update_live(hold.owner, |state| {
        let missing = std::mem::take(&mut state.missing);
        let holder_info = state.holder_info.clone()?;
        servers.extend(missing.iter().filter(|server| !state.releasing.contains(*server)));
        for server in &servers {
            state.contacted.insert(*server);
        }
        Some(holder_info)
    });
    let Some(holder_info) = holder_info.flatten().filter(|_| !servers.is_empty()) else { return };
    let request = quorum.vote_request(&hold.keys, hold.owner, hold.lease, &holder_info);
    for server in servers {
        let cleanup = MemberCleanup::new(quorum, &hold.keys, hold.owner);
        quorum.connector.spawn_on_same_link(vote_again(server, request.clone(), cleanup, timeout));
    }
}

/// Asks the servers that were busy for a new hold to vote once more, including those in `late`.
///
/// The previous holder's release may have reached them after the vote. Without them, the hold could not survive the
/// loss of a server until its first renewals.
pub(super) fn after_acquisition(
    quorum: &Arc<QuorumState>,
    votes: &Votes,
    mut late: Replies<Reply<VoteReply>>,
    request: Arc<Vote>,
    timeout: Duration,
) {
    let mut busy: Vec<_> = votes.busy.iter().map(|(server, _)| *server).collect();
    if busy.is_empty() && late.outstanding() == 0 {
        return;
    }
    let cleanup = MemberCleanup::new(quorum, &request.keys, request.owner);
    quorum.connector.spawn_on_same_link(async move {
        while let Some((server, result)) = late.next().await {
            if matches!(result, Ok(Reply { body: VoteReply::Busy(_), .. })) {
                busy.push(server);
            }
        }
        for server in busy {
            if cleanup.quorum.owners.update_live(request.owner, |_| ()).is_some() {
                vote_again(server, request.clone(), cleanup.clone(), timeout).await;
            }
        }
    });
}

/// Requests one vote. The next renewal shows whether it succeeded.
async fn vote_again(server: usize, request: Arc<Vote>, cleanup: MemberCleanup, timeout: Duration) {
    let Some(backend) = cleanup.quorum.members[server].backend() else { return };
    let may_run_later = backend.vote(&request, timeout).await.is_err_and(|error| error.may_have_run);
    let live = cleanup.quorum.owners.update_live(request.owner, |state| {
        if may_run_later {
            state.unconfirmed.insert(server);
        }
    });
    if live.is_none() {
        // The hold was released meanwhile, and that release may have run before this vote.
        cleanup.run_in_background(server);
    }
}

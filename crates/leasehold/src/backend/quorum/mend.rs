//! Holds that outlive one server after the other.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use super::parting::Parting;
use super::votes::Votes;
use super::{Answers, Ballots, Quorum};
use crate::backend::api::{Found, Ownership, Renew, Reply, Vote, VoteReply, Voter};

/// Takes down which holds a server has lost: it came back without its data, or was away when they were taken.
pub(super) fn note_missing(
    ballots: &Ballots,
    server: usize,
    batch: &[Renew],
    answers: &[Result<Ownership, crate::backend::api::BackendError>],
) {
    let missing =
        batch.iter().zip(answers).filter(|(_, answer)| matches!(answer, Ok(Ownership::No(Found::Absent))));
    for (one, _) in missing {
        let mut ballots = ballots.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(ballot) = ballots.get_mut(&one.owner.count) {
            ballot.missing |= 1 << server;
        }
    }
}

impl Quorum {
    /// Has those servers vote again for a hold that a majority has just renewed. Without that, it would end when as
    /// many as make a majority have been restarted since it was taken, however long each was back before the next. A
    /// server need not have settled for it: nobody else can hold what is held.
    pub(super) fn mend(&self, kept: &Renew, within: Duration) {
        let mut ballots = self.ballots.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(ballot) = ballots.get_mut(&kept.owner.count) else { return };
        let missing = std::mem::take(&mut ballot.missing) & !ballot.parting;
        let Some(who) = ballot.who.clone().filter(|_| missing != 0) else { return };
        ballot.asked |= missing;
        drop(ballots);
        let (keys, born, owner) = (kept.keys.clone(), self.born.clone(), kept.owner);
        let vote = Vote { keys, born, owner, lease: kept.lease, who, least: self.least_token() };
        let vote = Arc::new(vote);
        for at in (0..self.members.len()).filter(|server| missing & 1 << server != 0) {
            let Some(server) = self.members[at].owned() else { continue };
            tokio::spawn(vote_again(at, server, vote.clone(), self.parting(&kept.keys, owner), within));
        }
    }

    /// For a new hold. Whoever said no, or says it now, may have had the last holder's release behind the vote, and is
    /// asked once more: else the hold would have no spare before its first renewals.
    pub(super) fn fill_up(
        &self,
        votes: &Votes,
        mut late: Answers<Reply<VoteReply>>,
        vote: Arc<Vote>,
        within: Duration,
    ) {
        let mut busy: Vec<usize> = votes.busy.iter().map(|(server, _)| *server).collect();
        if busy.is_empty() && late.len() == 0 {
            return;
        }
        let (members, parting) = (self.members.clone(), self.parting(&vote.keys, vote.owner));
        tokio::spawn(async move {
            while let Some((server, answer)) = late.next().await {
                if matches!(answer, Ok(Reply { body: VoteReply::Busy(_), .. })) {
                    busy.push(server);
                }
            }
            for at in busy {
                let lives = parting.note(|_| ());
                if let Some(server) = members[at].owned().filter(|_| lives) {
                    vote_again(at, server, vote.clone(), parting.clone(), within).await;
                }
            }
        });
    }
}

async fn vote_again(at: usize, server: Arc<dyn Voter>, vote: Arc<Vote>, parting: Parting, within: Duration) {
    let unheard = server.vote(&vote, within).await.is_err_and(|fault| fault.may_have_run);
    // Whether it has it now is seen at the next renewal.
    if !parting.note(|ballot| ballot.unheard |= u64::from(unheard) << at) {
        // Released meanwhile: that may have been sent before this.
        parting.later(at, server);
    }
}

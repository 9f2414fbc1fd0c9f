//! The end of a hold, or of a wait, at every server that may know of it.

use std::time::Duration;

use super::parting::Parting;
use super::votes::{Votes, Yes};
use super::{Quorum, reply};
use crate::backend::api::{BackendError, Found, Holder, Release, ReleaseReply, Reply, Target};
use crate::base::owner::OwnerId;

impl Quorum {
    pub(super) async fn release(
        &self,
        pass: Release<'_>,
        owner: OwnerId,
        within: Duration,
    ) -> Result<Reply<ReleaseReply>, BackendError> {
        let ballot = self.forget(owner);
        let all = self.members.len();
        let leader = ballot.as_ref().map_or_else(|| self.leader(), |ballot| ballot.leader);
        let asked: Vec<usize> = (0..all)
            // Where a pass of it is on its way already, that one ends it.
            .filter(|server| {
                ballot.as_ref().is_none_or(|ballot| ballot.asked & !ballot.parting & 1 << server != 0)
            })
            .collect();
        let lease = ballot.as_ref().map_or(Duration::ZERO, |ballot| ballot.lease);
        let unsure = ballot.map_or(0, |ballot| ballot.unsure | ballot.unheard | ballot.may_overtake());
        let (all, wanted) = (asked.len(), self.majority.min(asked.len()));
        let Release { min_hold, tombstone, .. } = pass;
        let parting = Parting { tombstone, min_hold, lease, ..self.parting(pass.keys, owner) };
        let mut answers = self.ask(asked, |server, one| {
            let (queued, unsure) = (server == leader, unsure & 1 << server != 0);
            Parting { queued, unsure, ..parting.clone() }.at(server, one, within)
        });
        let (mut released, mut answered, mut heard_leader) = (0, 0, false);
        let (mut freed, mut refused) = (None, None);
        let mut votes = Votes::default();
        while let Some((server, answer)) = answers.next().await {
            heard_leader |= server == leader;
            match answer {
                Ok(reply) => {
                    answered += 1;
                    let same = if matches!(reply.body, ReleaseReply::Released { .. }) {
                        released += 1;
                        &mut freed
                    } else {
                        &mut refused
                    };
                    // The queue's server has the most to tell.
                    if server == leader || same.is_none() {
                        *same = Some(reply.body);
                    }
                }
                Err(fault) => votes.failed(server, fault),
            }
            if released >= wanted && heard_leader {
                break;
            }
        }
        let body = match (freed, refused) {
            // Also where the queue's server alone had lost it.
            (Some(body), _) if released >= wanted => body,
            (None, Some(body)) if answered >= wanted => body,
            (None, None) if wanted == 0 => {
                ReleaseReply::NotHeld { queued: false, before: false, found: Found::Absent }
            }
            // It was held, but by too few, whatever the silent ones had: a majority had lost it.
            (Some(_), _) if released + all - answered < wanted => {
                ReleaseReply::NotHeld { queued: false, before: false, found: Found::Absent }
            }
            _ => return Err(self.no_majority(&votes)),
        };
        Ok(reply(body))
    }

    /// Ends a hold that was seen: at each server the one of that owner, with the token that it has there.
    pub(super) async fn evict(
        &self,
        pass: Release<'_>,
        owner: &str,
        within: Duration,
    ) -> Result<Reply<ReleaseReply>, BackendError> {
        let mut answers = self.ask(0..self.members.len(), |_, server| {
            let (keys, owner) = (pass.keys.clone(), owner.to_owned());
            async move {
                let looked = server.inspect(&keys, within).await?;
                let Some(Holder::Ours { owner: there, token, .. }) = looked.holder else { return Ok(None) };
                if there != owner {
                    return Ok(None);
                }
                let target = Target::Seen { owner: &owner, token };
                let pass = Release { keys: &keys, target, tombstone: None, min_hold: Duration::ZERO };
                server.release(pass, within).await.map(Some)
            }
        });
        let mut votes = Votes::default();
        let (mut answered, mut freed, mut grants) = (0, false, Vec::new());
        while let Some((server, answer)) = answers.next().await {
            match answer {
                Ok(passed) => {
                    answered += 1;
                    let released = passed.map(|reply| {
                        grants.extend(reply.grants);
                        matches!(reply.body, ReleaseReply::Released { .. })
                    });
                    freed |= released == Some(true);
                    // Also where it was not: that one has no part in it any more.
                    if released != Some(false) {
                        votes.yes.push(Yes { server, token: 0, remaining: Duration::ZERO });
                    }
                }
                Err(fault) => votes.failed(server, fault),
            }
        }
        let body = if freed && votes.yes.len() >= self.majority {
            ReleaseReply::Released { broken: None, rest: Duration::ZERO }
        } else if !freed && answered >= self.majority {
            ReleaseReply::NotHeld { queued: false, before: false, found: Found::Other }
        } else {
            return Err(self.no_majority(&votes));
        };
        Ok(Reply { grants, ..reply(body) })
    }
}

//! How many servers give a lock away: by one vote each, or behind the queue of one of them.

use std::sync::Arc;
use std::time::Duration;

use super::votes::Votes;
use super::{Quorum, reply, reply_at};
use crate::backend::api::{Acquire, AcquireReply, BackendError, Reply, Vote};
use crate::base::clock;

/// Behind each of these pauses, in ms, a ballot is held again at servers that said no: the release that serves a
/// waiter at the first server may still be on its way to the others, or whoever has a part of a lock that was free gives
/// it back.
const PAUSES: [u64; 7] = [1, 2, 4, 8, 16, 32, 64];

/// When a server was last heard of so long ago, a waiter does not take its word for there being a majority.
const SILENCE: Duration = Duration::from_secs(1);

impl Quorum {
    /// A try: everyone votes at once. The first server's no is a no: there is the queue.
    pub(super) async fn attempt(
        &self,
        take: Acquire<'_>,
        within: Duration,
    ) -> Result<Reply<AcquireReply>, BackendError> {
        if self.ballot(take.owner).unsure != 0 {
            // A try before this one was given back, and the passes that do it would end what this one wins.
            return Ok(reply(AcquireReply::Void));
        }
        let servers = self.standing();
        let leader = servers.first().copied().unwrap_or(0);
        let mut votes = Votes::default();
        let vote = self.ballot_for(take.keys, take.owner, take.lease, take.who);
        let late = self.poll(&mut votes, &vote, &servers, Some(leader), within).await;
        self.note_ballot(take.owner, |ballot| ballot.leader = leader);
        if votes.has(leader) && votes.yes.len() < self.majority && !votes.busy.is_empty() {
            // Of several who try at once, whoever has the first server goes on: the others give back what they have.
            if let Ok((token, remaining)) = self.complete(&mut votes, &vote, leader, within).await {
                self.fill_up(&votes, late, vote, within);
                return Ok(reply_at(votes.at, AcquireReply::Held { token, remaining, unclaimed: false }));
            }
            votes.yes.retain(|yes| yes.server == leader);
        }
        let first_has_it = votes.busy.iter().any(|(busy, _)| *busy == leader);
        let mut trouble = None;
        if votes.yes.len() >= self.majority && !first_has_it {
            match self.agree(&votes, take.keys, take.owner, within).await {
                Ok(token) => {
                    let remaining = votes.remaining(self.majority);
                    self.fill_up(&votes, late, vote, within);
                    return Ok(reply_at(votes.at, AcquireReply::Held { token, remaining, unclaimed: false }));
                }
                Err(fault) => trouble = Some(fault),
            }
        }
        self.give_back(&votes, take.keys, take.owner, None, within).await;
        let seen = votes.busy.iter().find(|(busy, _)| *busy == leader).or(votes.busy.first());
        match seen {
            _ if votes.void => Ok(reply(AcquireReply::Void)),
            // A server that does not answer is no answer.
            Some((_, seen)) if trouble.is_none() && votes.yes.len() + votes.busy.len() >= self.majority => {
                self.forget(take.owner);
                Ok(reply_at(votes.at, AcquireReply::Busy(seen.clone())))
            }
            _ => Err(trouble.unwrap_or_else(|| self.no_majority(&votes))),
        }
    }

    /// A wait: in the queue of the first server that answers; the others are asked when its turn has come there.
    pub(super) async fn enter(
        &self,
        take: Acquire<'_>,
        within: Duration,
    ) -> Result<Reply<AcquireReply>, BackendError> {
        if self.is_spent(take.owner) {
            return Ok(reply(AcquireReply::Void));
        }
        let mut without = Votes::default();
        for leader in self.standing() {
            if without.refusal(self.members.len(), self.majority).is_some() {
                // In the queue of one of the others it would wait for nothing.
                break;
            }
            let Some(server) = self.members[leader].server() else { continue };
            if !self.listen_at(leader, server, take.keys, &mut without, within).await {
                continue;
            }
            self.note_ballot(take.owner, |ballot| {
                ballot.leader = leader;
                ballot.asked |= 1 << leader;
            });
            let sent = clock::now();
            let answer = server.acquire(take, within).await;
            self.members[leader].note(answer.as_ref().err());
            match answer {
                // Also one that refuses: it is one of many.
                Err(fault) => {
                    if fault.may_have_run {
                        // It may enter the queue there behind the pass that ends the owner.
                        self.note_ballot(take.owner, |ballot| ballot.unheard |= 1 << leader);
                    }
                    without.failed(leader, fault);
                }
                Ok(queued @ Reply { body: AcquireReply::Queued { .. }, .. }) => {
                    self.members[leader].note_clock(queued.at, sent);
                    self.look_around(within).await?;
                    return Ok(queued);
                }
                Ok(Reply {
                    at,
                    grants,
                    more,
                    body: AcquireReply::Held { token, remaining, unclaimed: false },
                }) => {
                    self.members[leader].note_clock(at, sent);
                    let mut votes = Votes::default();
                    let vote = self.ballot_for(take.keys, take.owner, take.lease, take.who);
                    let body = match self.complete(&mut votes, &vote, leader, within).await {
                        Ok((token, remaining)) => AcquireReply::Held { token, remaining, unclaimed: false },
                        // This one alone has lost it. Its holder gets it back with the next renewal, if nobody has it.
                        Err(_) if votes.busy.len() >= self.majority => {
                            votes.yes.retain(|yes| yes.server == leader);
                            self.give_back(&votes, take.keys, take.owner, None, within).await;
                            continue;
                        }
                        // Its turn has come, and the others are not free yet: a claim asks them again.
                        Err(fault) if fault.is_temporary() && !votes.busy.is_empty() => {
                            AcquireReply::Held { token, remaining, unclaimed: true }
                        }
                        Err(fault) => return Err(fault),
                    };
                    return Ok(Reply { at, grants, more, body });
                }
                Ok(other) => {
                    if matches!(other.body, AcquireReply::Full(_)) {
                        self.forget_all_of(take.keys, take.owner);
                    }
                    return Ok(other);
                }
            }
        }
        Err(self.no_majority(&without))
    }

    /// Gets the votes for an owner whose turn has come at the first server. That one votes too: a queue on a server that
    /// has lost its data gives out turns, and is no vote.
    pub(super) async fn complete(
        &self,
        votes: &mut Votes,
        vote: &Arc<Vote>,
        leader: usize,
        within: Duration,
    ) -> Result<(u64, Duration), BackendError> {
        let mut pauses = PAUSES.into_iter().map(Duration::from_millis);
        let barred = self.ballot(vote.owner).unsure;
        let mut ask: Vec<usize> = self.standing();
        ask.retain(|server| !votes.knows(*server) && barred & 1 << server == 0);
        loop {
            // A claim has its majority nearly always, and does not wait for the slowest; but a vote that found what another
            // queue had handed over tells of that short time.
            if votes.yes.len() < self.majority || votes.remaining(self.majority) < vote.lease / 2 {
                self.poll(votes, vote, &ask, None, within).await;
            }
            if votes.yes.len() >= self.majority {
                let token = self.agree(votes, &vote.keys, vote.owner, within).await?;
                return Ok((token, votes.remaining(self.majority)));
            }
            let Some(pause) = pauses.next().filter(|_| !votes.busy.is_empty()) else { break };
            ask = votes.busy.drain(..).map(|(server, _)| server).collect();
            tokio::time::sleep(pause).await;
        }
        // Two with a part each would wait for each other: whoever has the server with the first queue keeps it.
        let is_first = votes.busy.iter().all(|(busy, _)| *busy > leader);
        self.give_back(votes, &vote.keys, vote.owner, is_first.then_some(leader), within).await;
        Err(self.no_majority(votes))
    }

    /// Whoever queues behind a holder learns that there is no majority, instead of waiting for none.
    async fn look_around(&self, within: Duration) -> Result<(), BackendError> {
        let now = clock::now();
        let silent = |server: &usize| self.members[*server].silent_for(now) > SILENCE;
        let silent: Vec<usize> = (0..self.members.len()).filter(silent).collect();
        let mut heard = self.members.len() - silent.len();
        if heard >= self.majority {
            return Ok(());
        }
        let mut votes = Votes::default();
        let any = self.any()?;
        let mut answers = self.ask(silent, |_, server| {
            let any = any.clone();
            async move { server.inspect(&any, within).await }
        });
        while heard < self.majority {
            match answers.next().await {
                Some((_, Ok(_))) => heard += 1,
                Some((server, Err(fault))) => votes.failed(server, fault),
                None => {
                    let text = format!("{heard} of {} servers answer", self.members.len());
                    let why = self.no_majority(&votes);
                    return Err(BackendError { text: format!("{text}; {why}"), ..why });
                }
            }
        }
        Ok(())
    }
}

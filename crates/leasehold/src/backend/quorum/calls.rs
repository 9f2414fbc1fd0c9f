//! The seam's calls, put to many servers.

use std::collections::HashMap;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::{join, join_all, try_join};
use futures_util::stream::FuturesUnordered;

use super::mend::note_missing;
use super::votes::{Votes, Yes, nth};
use super::{Quorum, reply};
use crate::backend::api::{
    Acquire, AcquireReply, Backend, BackendError, BackendErrorKind, Call, Capabilities, Claim, Delivery,
    Found, Holder, LockSnapshot, Mode, Ownership, RaiseToken, Release, ReleaseReply, Remaining, Renew, Reply,
    ServerTime, ShardStatus, Target, Timeout, Voter,
};
use crate::base::key::Keys;

/// So long the end of a client waits for servers that have not answered its passes: they are sent once a second at least.
const LAST_PASSES: Duration = Duration::from_secs(2);

impl Quorum {
    fn reachable(&self) -> impl Iterator<Item = &dyn Voter> {
        self.standing().into_iter().filter_map(|at| self.members[at].server())
    }

    /// One that is extended may stand for longer than it asked for at first.
    fn note_leases(&self, batch: &[Renew]) {
        let mut ballots = self.ballots.lock().unwrap_or_else(PoisonError::into_inner);
        for Renew { owner, lease, .. } in batch {
            if let Some(ballot) = ballots.get_mut(&owner.count) {
                ballot.lease = ballot.lease.max(*lease);
            }
        }
    }

    /// Opens the push channel of a server, which takes many ways there and back: so much time has only one that answers.
    pub(super) async fn listen_at(
        &self,
        at: usize,
        server: &dyn Voter,
        keys: &Keys,
        without: &mut Votes,
        within: Duration,
    ) -> bool {
        let Some(subscribed) = server.subscribe(keys, within) else { return true };
        let answers = async {
            match server.inspect(&self.any()?, within).await {
                Err(fault) if fault.is_temporary() => Err(fault),
                _ => Ok(()),
            }
        };
        let Err(fault) = try_join(subscribed, answers).await else { return true };
        self.members[at].note(Some(&fault));
        without.failed(at, fault);
        false
    }

    /// A key for questions to which only an answer matters.
    pub(super) fn any(&self) -> Result<Keys, BackendError> {
        Keys::new("", &self.born).map_err(|_| BackendError::garbled("look"))
    }

    /// One hold's part of the answers to a batch.
    fn renewed(&self, answers: &[Result<Ownership, BackendError>]) -> Result<Ownership, BackendError> {
        let yes = answers.iter().filter_map(|answer| match answer {
            Ok(Ownership::Yes { remaining, .. }) => Some(*remaining),
            _ => None,
        });
        let yes: Vec<Duration> = yes.collect();
        if yes.len() >= self.majority {
            // The token is the one that a majority agreed on, whatever each of them has written.
            return Ok(Ownership::Yes { token: 0, remaining: nth(yes, self.majority) });
        }
        let no = answers.iter().filter_map(|answer| match answer {
            Ok(Ownership::No(found)) => Some(*found),
            _ => None,
        });
        let no: Vec<Found> = no.collect();
        if no.len() > self.members.len() - self.majority {
            let other = no.iter().find(|found| **found != Found::Absent);
            return Ok(Ownership::No(other.copied().unwrap_or(Found::Absent)));
        }
        let why = answers.iter().find_map(|answer| answer.as_ref().err()).cloned();
        let text = format!(
            "{} of {} servers renewed it, {} are needed{}",
            yes.len(),
            self.members.len(),
            self.majority,
            why.map_or_else(String::new, |fault| format!("; one that did not: {fault}"))
        );
        Err(BackendError { kind: BackendErrorKind::Unavailable, text, may_have_run: true })
    }
}

impl Backend for Quorum {
    fn acquire<'a>(&'a self, take: Acquire<'a>, within: Duration) -> Call<'a, Reply<AcquireReply>> {
        match take.mode {
            Mode::Try => Box::pin(self.attempt(take, within)),
            Mode::Wait(_) => Box::pin(self.enter(take, within)),
        }
    }

    fn claim<'a>(&'a self, claim: Claim<'a>, limit: Timeout) -> Call<'a, Reply<Ownership>> {
        let within = limit.within;
        Box::pin(async move {
            if self.is_spent(claim.owner) {
                return Ok(reply(Ownership::No(Found::Absent)));
            }
            let leader = self.ballot(claim.owner).leader;
            let Some(server) = self.members[leader].server() else { return Err(BackendError::unsupported()) };
            let mut votes = Votes::default();
            let vote = self.ballot_for(claim.keys, claim.owner, claim.lease, claim.who);
            let barred = self.ballot(claim.owner).unsure;
            let mut voters = self.standing();
            voters.retain(|server| barred & 1 << server == 0);
            // Both at once: the others are nearly always free when the first server's queue has come to us.
            let (claimed, late) =
                join(server.claim(claim, limit), self.poll(&mut votes, &vote, &voters, None, within)).await;
            self.members[leader].note(claimed.as_ref().err());
            match claimed {
                Ok(Reply { at, body: Ownership::Yes { remaining: claimed, .. }, .. }) => {
                    // Its own vote may have run first, and then tells of what was left to claim it.
                    if let Some(yes) = votes.yes.iter_mut().find(|yes| yes.server == leader) {
                        yes.remaining = yes.remaining.max(claimed);
                    }
                    let (token, remaining) = self.complete(&mut votes, &vote, leader, within).await?;
                    self.fill_up(&votes, late, vote, within);
                    Ok(Reply {
                        at,
                        grants: Vec::new(),
                        more: false,
                        body: Ownership::Yes { token, remaining },
                    })
                }
                lost => {
                    self.give_back(&votes, claim.keys, claim.owner, Some(leader), within).await;
                    lost.map_err(|fault| {
                        // If it alone refuses, the next server has the queue.
                        votes.failed(leader, fault.clone());
                        let refusal = votes.refusal(self.members.len(), self.majority);
                        BackendError { kind: refusal.unwrap_or(BackendErrorKind::Unavailable), ..fault }
                    })
                }
            }
        })
    }

    fn renew<'a>(
        &'a self,
        batch: &'a [Renew],
        limit: Timeout,
    ) -> Call<'a, Vec<Result<Ownership, BackendError>>> {
        Box::pin(async move {
            let mut each: Vec<Vec<Result<Ownership, BackendError>>> = vec![Vec::new(); batch.len()];
            self.note_leases(batch);
            let shared: Arc<[Renew]> = batch.into();
            let mut answers = self.ask(0..self.members.len(), |at, server| {
                let (batch, ballots) = (shared.clone(), self.ballots.clone());
                async move {
                    let answers = server.renew(&batch, limit).await?;
                    note_missing(&ballots, at, &batch, &answers);
                    Ok(answers)
                }
            });
            let round_trip =
                batch.first().map(|first| self.status(&first.keys).round_trip).unwrap_or_default();
            let overdue = tokio::time::Instant::now() + limit.within + round_trip * 2;
            let mut any_decided = false;
            loop {
                // Late replies are awaited, but not at the expense of holds whose outcome is known.
                let next = if any_decided {
                    tokio::time::timeout_at(overdue, answers.next()).await.ok().flatten()
                } else {
                    answers.next().await
                };
                let Some((_, answer)) = next else { break };
                let all = match answer {
                    Ok(all) if all.len() == batch.len() => all,
                    Ok(_) => vec![Err(BackendError::garbled("renew")); batch.len()],
                    Err(fault) => vec![Err(fault); batch.len()],
                };
                for (one, answer) in each.iter_mut().zip(all) {
                    one.push(answer);
                }
                let decided = |answers: &Vec<_>| self.renewed(answers).is_ok();
                any_decided = each.iter().any(decided);
                if each.iter().all(decided) {
                    break;
                }
            }
            let answers = batch.iter().zip(&each).map(|(one, answers)| {
                let answer = self.renewed(answers);
                if matches!(answer, Ok(Ownership::Yes { .. })) {
                    self.mend(one, limit.within);
                }
                answer
            });
            Ok(answers.collect())
        })
    }

    fn release<'a>(&'a self, pass: Release<'a>, within: Duration) -> Call<'a, Reply<ReleaseReply>> {
        match pass.target {
            Target::Own(owner) => Box::pin(self.release(pass, owner, within)),
            Target::Seen { owner, .. } => Box::pin(self.evict(pass, owner, within)),
            Target::Foreign { .. } => Box::pin(std::future::ready(Err(BackendError::unsupported()))),
        }
    }

    fn raise_token<'a>(&'a self, raise: RaiseToken<'a>, within: Duration) -> Call<'a, Reply<Ownership>> {
        Box::pin(async move {
            let mut votes = Votes::default();
            let mut no = Vec::new();
            let RaiseToken { owner, past, .. } = raise;
            let mut answers = self.ask(0..self.members.len(), |_, server| {
                let keys = raise.keys.clone();
                async move { server.raise_token(RaiseToken { keys: &keys, owner, past }, within).await }
            });
            while votes.yes.len() < self.majority
                && let Some((server, answer)) = answers.next().await
            {
                match answer.map(|reply| reply.body) {
                    Ok(Ownership::Yes { token, remaining }) => {
                        votes.yes.push(Yes { server, token, remaining })
                    }
                    Ok(Ownership::No(found)) => no.push(found),
                    Err(fault) => votes.failed(server, fault),
                }
            }
            if votes.yes.len() >= self.majority {
                let token = self.agree(&votes, raise.keys, raise.owner, within).await?;
                return Ok(reply(Ownership::Yes { token, remaining: votes.remaining(self.majority) }));
            }
            match no.first() {
                Some(found) if no.len() > self.members.len() - self.majority => {
                    Ok(reply(Ownership::No(*found)))
                }
                _ => Err(self.no_majority(&votes)),
            }
        })
    }

    /// Who has a majority, as far as they answer; the length of the first one's queue.
    fn inspect<'a>(&'a self, keys: &'a Keys, within: Duration) -> Call<'a, LockSnapshot> {
        Box::pin(async move {
            let mut votes = Votes::default();
            let mut seen: HashMap<String, Vec<(usize, LockSnapshot)>> = HashMap::new();
            let mut answered = 0;
            let mut waiters = 0;
            let mut free = None;
            let mut answers = self.ask(0..self.members.len(), |_, server| {
                let keys = keys.clone();
                async move { server.inspect(&keys, within).await }
            });
            while let Some((server, answer)) = answers.next().await {
                match answer {
                    Ok(looked) => {
                        answered += 1;
                        waiters = waiters.max(looked.waiters);
                        let owner = match &looked.holder {
                            Some(Holder::Ours { owner, .. }) => owner.clone(),
                            Some(_) => String::new(),
                            None => {
                                free = Some(looked);
                                continue;
                            }
                        };
                        seen.entry(owner).or_default().push((server, looked));
                    }
                    Err(fault) => votes.failed(server, fault),
                }
            }
            if answered < self.majority {
                return Err(BackendError { may_have_run: false, ..self.no_majority(&votes) });
            }
            let held = seen.into_values().find(|views| views.len() >= self.majority);
            let mut views = held.unwrap_or_default();
            views.sort_by_key(|(server, _)| *server);
            let spans = views.iter().filter_map(|(_, looked)| match looked.remaining {
                Remaining::For(span) => Some(span),
                _ => None,
            });
            let remaining = nth(spans.collect(), self.majority);
            Ok(match (views.into_iter().next(), free) {
                (Some((_, looked)), _) => {
                    LockSnapshot { waiters, remaining: Remaining::For(remaining), ..looked }
                }
                (None, Some(free)) => LockSnapshot { waiters, ..free },
                // Each of them has a part of it: nobody holds it, and somebody may in a moment.
                (None, None) => LockSnapshot {
                    at: ServerTime::default(),
                    holder: None,
                    remaining: Remaining::For(Duration::ZERO),
                    waiters,
                },
            })
        })
    }

    /// When a majority is back.
    fn ready<'a>(&'a self, keys: &'a Keys, within: Duration) -> Option<Call<'a, ()>> {
        let (mut ready, mut away) = (0, Vec::new());
        for (at, member) in self.members.iter().enumerate() {
            match member.server().map(|server| server.ready(keys, within)) {
                Some(None) => ready += 1,
                Some(Some(back)) => away.push(async move { (at, back.await) }),
                None => {}
            }
        }
        if ready >= self.majority {
            return None;
        }
        Some(Box::pin(async move {
            let mut away: FuturesUnordered<_> = away.into_iter().collect();
            let mut without = Votes::default();
            while ready < self.majority {
                match away.next().await {
                    Some((_, Ok(()))) => ready += 1,
                    Some((at, Err(fault))) => without.failed(at, fault),
                    None => return Err(BackendError { may_have_run: false, ..self.no_majority(&without) }),
                }
            }
            Ok(())
        }))
    }

    /// Subscribes on the first server that accepts, because that server will have the queue.
    fn subscribe<'a>(&'a self, keys: &'a Keys, within: Duration) -> Option<Call<'a, ()>> {
        if self.reachable().any(|server| server.subscribe(keys, within).is_none()) {
            return None;
        }
        Some(Box::pin(async move {
            let mut without = Votes::default();
            for at in self.standing() {
                let Some(server) = self.members[at].server() else { continue };
                if self.listen_at(at, server, keys, &mut without, within).await {
                    return Ok(());
                }
            }
            Err(self.no_majority(&without))
        }))
    }

    fn status(&self, keys: &Keys) -> ShardStatus {
        let servers = self.members.iter().filter_map(|member| member.server());
        let all: Vec<ShardStatus> = servers.map(|server| server.status(keys)).collect();
        // Only a server that has had a queue was ever subscribed to.
        let delivery = if self.reachable().all(|server| server.status(keys).delivery == Delivery::Push) {
            Delivery::Push
        } else if all.iter().any(|status| status.delivery == Delivery::Subscribing) {
            Delivery::Subscribing
        } else {
            Delivery::Polling
        };
        let mut round_trips: Vec<Duration> = all.iter().map(|status| status.round_trip).collect();
        round_trips.sort_unstable();
        ShardStatus {
            delivery,
            tracks_changes: false,
            run_id: None,
            // The time in which a majority replies.
            round_trip: round_trips.into_iter().take(self.majority).max().unwrap_or_default(),
            can_mix_hash_tags: all.iter().all(|status| status.can_mix_hash_tags),
        }
    }

    fn capabilities(&self) -> Capabilities {
        let several = self.members.len() > 1;
        Capabilities { lost_holds_need_release: several, failed_attempts_end_owner: several }
    }

    fn close(&self, within: Duration) -> futures_util::future::BoxFuture<'_, ()> {
        Box::pin(async move {
            if !within.is_zero() {
                // Else an owner that a slow server still has would stay there for its lease, or a minute in the queue.
                let _ = tokio::time::timeout(LAST_PASSES, self.partings.closed()).await;
            }
            self.closed.cancel();
            join_all(
                self.members.iter().filter_map(|member| member.server()).map(|server| server.close(within)),
            )
            .await;
        })
    }

    fn address(&self) -> &str {
        &self.address
    }
}

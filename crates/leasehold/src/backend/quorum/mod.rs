//! Many independent servers behind the seam, as one: what a majority says counts.
//!
//! This is Redlock (redis.io, *Distributed Locks with Redis*) with a queue and with tokens:
//!
//! - **A try** asks all servers for their vote at once, and holds with a majority. Anything less is undone.
//! - **A waiter** stands in one queue: that of the first server, by address, that answers. When its turn has come
//!   there, it asks the others for their vote. So there is no race in which as many win a part as there are servers.
//! - **A token** counts once a majority will give none below it: so any later majority has a server that knows it.
//! - **A server that was restarted or has lost its data** has no vote until what it may have forgotten is over
//!   (`vote.lua`).
//!
//! What is above the seam knows none of this: a quorum's hold is renewed, lost and released as any other.

mod acquire;
mod answers;
mod ballot;
mod calls;
mod member;
mod mend;
mod parting;
mod release;
mod retries;
#[cfg(test)]
mod tests;
mod votes;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::future::Future;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::sync::{oneshot, watch};
use tokio_util::sync::CancellationToken;

use self::answers::{Answers, Asked};
use self::ballot::{Ballot, Ballots};
use self::member::Member;
use self::parting::Parting;
use self::retries::Retries;
use self::votes::{Votes, majority};
use crate::backend::api::{
    Backend, BackendError, BackendErrorKind, Ownership, PushHandler, RaiseToken, Reply, ServerTime, Vote,
    VoteReply, Voter,
};
use crate::backend::{Connector, Endpoint, NodeConfig};
use crate::base::background::Background;
use crate::base::clock;
use crate::base::key::Keys;
use crate::base::owner::OwnerId;

pub(crate) struct Quorum {
    /// By address: every client begins with the same one.
    members: Vec<Arc<Member>>,
    majority: usize,
    born: Arc<str>,
    settle: Duration,
    /// What the last ballot asked for.
    least: AtomicU64,
    /// What the servers may have of the owners that are alive.
    ballots: Ballots,
    pushes: PushHandler,
    /// Whoever is still ending an owner somewhere watches it.
    partings: watch::Sender<()>,
    closed: CancellationToken,
    background: Background,
    retries: Arc<Retries>,
    address: String,
}

impl Quorum {
    /// Connects to all of them. With a minority out of reach it goes on trying in the background.
    pub(crate) async fn connect(
        mut endpoints: Vec<Endpoint>,
        connector: &Connector,
        settle: Duration,
    ) -> Result<Arc<dyn Backend>, BackendError> {
        let Connector { prefix, pushes, background, .. } = connector.clone();
        let connector = Connector {
            // A majority decides about a loss, so one server's notification is of no use.
            tuning: NodeConfig { watch: false, ..connector.tuning.clone() },
            ..connector.clone()
        };
        endpoints.sort_by(|a, b| a.address().cmp(b.address()));
        let members: Vec<_> =
            endpoints.iter().map(|endpoint| Arc::new(Member::new(endpoint.address().to_owned()))).collect();
        let closed = CancellationToken::new();
        let stop_connecting = closed.clone().drop_guard();
        let mut attempts = FuturesUnordered::new();
        for (server, (member, endpoint)) in members.iter().zip(endpoints).enumerate() {
            let (member, connector, closed) = (member.clone(), connector.clone(), closed.clone());
            let (first_attempt, outcome) = oneshot::channel();
            background.spawn(async move {
                closed.run_until_cancelled(member.connect(&endpoint, &connector, first_attempt)).await;
                if let Some(server) = member.server().filter(|_| closed.is_cancelled()) {
                    server.close(Duration::ZERO).await;
                }
            });
            attempts
                .push(async move { (server, outcome.await.unwrap_or_else(|_| Err(BackendError::closed()))) });
        }
        let majority = majority(members.len());
        // After this time, servers that hang are waited for only if the majority needs them.
        let mut patience = std::pin::pin!(tokio::time::sleep(connector.tuning.connect_timeout));
        let (mut reached, mut failures) = (0, BTreeMap::new());
        while !attempts.is_empty() {
            tokio::select! {
                Some((server, outcome)) = attempts.next() => match outcome {
                    Ok(()) => reached += 1,
                    Err(fault) => drop(failures.insert(server, fault)),
                },
                () = &mut patience, if reached >= majority => break,
            }
        }
        if reached < majority {
            let mut text =
                format!("{reached} of {} servers can be reached, {majority} are needed", members.len());
            let mut without = Votes::default();
            for (server, fault) in failures {
                let _always = write!(text, "; {}: {fault}", members[server].address());
                without.failed(server, fault);
            }
            let why = without.refusal(members.len(), majority).unwrap_or(BackendErrorKind::Unavailable);
            return Err(BackendError { kind: why, text, may_have_run: false });
        }
        let closed = stop_connecting.disarm();
        let address = members.iter().map(|member| member.address()).collect::<Vec<_>>().join(", ");
        let born = format!("{prefix}leasehold:born").into();
        let (least, ballots) = (AtomicU64::new(0), Ballots::default());
        let partings = watch::Sender::new(());
        let quorum = Self {
            retries: Arc::new(Retries::new(members.len())),
            members,
            majority,
            born,
            settle,
            least,
            ballots,
            pushes,
            partings,
            closed,
            background,
            address,
        };
        Ok(Arc::new(quorum))
    }

    // Who is asked.

    /// The servers that answer, as far as is known; all of them if those are not enough.
    fn standing(&self) -> Vec<usize> {
        let now = clock::now();
        let all = 0..self.members.len();
        let standing: Vec<usize> =
            all.clone().filter(|server| !self.members[*server].is_resting(now)).collect();
        if standing.len() < self.majority { all.collect() } else { standing }
    }

    fn leader(&self) -> usize {
        self.standing().first().copied().unwrap_or(0)
    }

    fn ballot(&self, owner: OwnerId) -> Ballot {
        let ballots = self.ballots.lock().unwrap_or_else(PoisonError::into_inner);
        ballots.get(&owner.count).cloned().unwrap_or_default()
    }

    /// Whether this owner can have no majority any more: too many servers will refuse it, because they did not answer
    /// it once. Its waiter goes on as another one, at the old place.
    fn is_spent(&self, owner: OwnerId) -> bool {
        let refuse = self.ballot(owner).unsure.count_ones() as usize;
        self.members.len() - refuse < self.majority
    }

    fn note_ballot(&self, owner: OwnerId, change: impl FnOnce(&mut Ballot)) {
        let mut ballots = self.ballots.lock().unwrap_or_else(PoisonError::into_inner);
        change(ballots.entry(owner.count).or_default());
    }

    /// Asks several at once. Each request is on its way from the first poll on.
    fn ask<T: Send + 'static, F: Future<Output = Result<T, BackendError>> + Send + 'static>(
        &self,
        servers: impl IntoIterator<Item = usize>,
        call: impl Fn(usize, Arc<dyn Voter>) -> F,
    ) -> Answers<T> {
        let asked = servers.into_iter().map(|server| {
            let member = self.members[server].clone();
            let sent = member.owned().map(|one| call(server, one));
            let answer = async move {
                let answer = match sent {
                    Some(sent) => sent.await,
                    None => Err(BackendError {
                        kind: BackendErrorKind::Unavailable,
                        text: "never reached so far".to_owned(),
                        may_have_run: false,
                    }),
                };
                member.note(answer.as_ref().err());
                (server, answer)
            };
            Box::pin(answer) as Asked<T>
        });
        Answers(asked.collect())
    }

    // Ballots.

    /// The form of a ballot for this owner: with a token that no server's clock has reached.
    fn ballot_for(&self, keys: &Keys, owner: OwnerId, lease: Duration, who: &str) -> Arc<Vote> {
        let (keys, born) = (keys.clone(), self.born.clone());
        Arc::new(Vote { keys, born, owner, lease, who: who.into(), least: self.least_token() })
    }

    fn least_token(&self) -> u64 {
        let now = clock::now();
        let bound = self.members.iter().map(|member| member.clock_bound(now)).max().unwrap_or(0);
        // A trip that was shorter than the last one would make it fall, and the servers count on from theirs: the
        // long way. Clocks that were set back are followed.
        let last = self.least.load(Ordering::Relaxed);
        let least = if (bound..bound + 1_000_000).contains(&last) { last + 1 } else { bound };
        self.least.store(least, Ordering::Relaxed);
        least
    }

    /// Has these servers vote, until there is a majority, or cannot be one. `first`: its answer is waited for, and a no of
    /// it is the end, once enough have answered at all. Returns the answers that are still to come.
    async fn poll(
        &self,
        votes: &mut Votes,
        vote: &Arc<Vote>,
        servers: &[usize],
        first: Option<usize>,
        within: Duration,
    ) -> Answers<Reply<VoteReply>> {
        let bits = servers.iter().fold(0, |bits, server| bits | 1 << server);
        self.note_ballot(vote.owner, |ballot| {
            ballot.asked |= bits;
            ballot.note_votes_sent(servers);
            (ballot.who, ballot.lease) = (Some(vote.who.clone()), vote.lease);
        });
        let sent = clock::now();
        let mut answers = self.ask(servers.iter().copied(), |index, server| {
            let (vote, ballots) = (vote.clone(), self.ballots.clone());
            async move {
                let reply = server.vote(&vote, within).await?;
                let mut ballots = ballots.lock().unwrap_or_else(PoisonError::into_inner);
                if let Some(ballot) = ballots.get_mut(&vote.owner.count) {
                    ballot.note_vote_answered(index);
                }
                Ok(reply)
            }
        });
        while let Some((server, answer)) = answers.next().await {
            match answer {
                Ok(reply) => {
                    votes.at = reply.at;
                    self.members[server].note_clock(reply.at, sent);
                    votes.take_in(server, reply.body, self.settle);
                }
                Err(fault) => {
                    if fault.may_have_run {
                        self.note_ballot(vote.owner, |ballot| ballot.unsure |= 1 << server);
                    }
                    votes.failed(server, fault);
                }
            }
            let (yes, known) = (votes.yes.len(), votes.yes.len() + votes.busy.len());
            let taken = first.is_some_and(|first| votes.busy.iter().any(|(busy, _)| *busy == first))
                && known >= self.majority;
            let hopeless = yes + answers.len() < self.majority && known >= self.majority;
            if taken || (yes >= self.majority || hopeless) && first.is_none_or(|first| votes.knows(first)) {
                break;
            }
        }
        answers
    }

    /// The token of a hold that a majority voted for: their largest, once a majority will give none below it.
    async fn agree(
        &self,
        votes: &Votes,
        keys: &Keys,
        owner: OwnerId,
        within: Duration,
    ) -> Result<u64, BackendError> {
        let token = votes.token();
        let mut know = votes.yes.iter().filter(|yes| yes.token >= token).count();
        if know < self.majority {
            let behind = votes.yes.iter().filter(|yes| yes.token < token).map(|yes| yes.server);
            let mut raised =
                self.ask(behind, |_, server| {
                    let keys = keys.clone();
                    async move {
                        server.raise_token(RaiseToken { keys: &keys, owner, past: token - 1 }, within).await
                    }
                });
            while know < self.majority
                && let Some((_, answer)) = raised.next().await
            {
                know += usize::from(answer.is_ok_and(|reply| matches!(reply.body, Ownership::Yes { .. })));
            }
        }
        if know >= self.majority {
            return Ok(token);
        }
        let text =
            format!("{know} of {} servers know the token, {} are needed", self.members.len(), self.majority);
        Err(BackendError { kind: BackendErrorKind::Unavailable, text, may_have_run: true })
    }

    /// Takes back the votes for an owner that has not won, but for that of one server. The owner may ask again.
    async fn give_back(
        &self,
        votes: &Votes,
        keys: &Keys,
        owner: OwnerId,
        but: Option<usize>,
        within: Duration,
    ) {
        let given = votes.yes.iter().map(|yes| yes.server).chain(votes.young.iter().copied());
        let given: Vec<usize> = given.filter(|server| Some(*server) != but).collect();
        let parting = self.parting(keys, owner);
        let at = |server: usize| Parting { bit: 1 << server, ..parting.clone() };
        let mut answers = self.ask(given.iter().copied(), |server, one| at(server).at(server, one, within));
        while let Some((server, answer)) = answers.next().await {
            self.note_ballot(owner, |ballot| match answer {
                Ok(_) => ballot.asked &= !(1 << server) | ballot.unheard,
                Err(_) => ballot.unsure |= 1 << server,
            });
        }
        // Those that were not waited for, or did not answer.
        let asked = self.ballot(owner).asked;
        let unknown = |server: &usize| {
            let busy = votes.busy.iter().any(|(busy, _)| busy == server);
            asked & 1 << server != 0 && Some(*server) != but && !busy && !given.contains(server)
        };
        for server in (0..self.members.len()).filter(unknown) {
            self.note_ballot(owner, |ballot| ballot.unsure |= 1 << server);
            if let Some(one) = self.members[server].owned() {
                at(server).later(server, one);
            }
        }
    }

    fn parting(&self, keys: &Keys, owner: OwnerId) -> Parting {
        Parting {
            keys: keys.clone(),
            owner,
            queued: false,
            unsure: false,
            tombstone: None,
            min_hold: Duration::ZERO,
            ballots: self.ballots.clone(),
            pushes: self.pushes.clone(),
            _under_way: self.partings.subscribe(),
            bit: 0,
            lease: self.ballot(owner).lease,
            closed: self.closed.clone(),
            background: self.background.clone(),
            retries: self.retries.clone(),
        }
    }

    /// Of an owner whose caller has nothing to undo: it was told that it did not get in.
    fn forget_all_of(&self, keys: &Keys, owner: OwnerId) {
        let unheard = self.forget(owner).map_or(0, |ballot| ballot.unheard);
        for server in (0..self.members.len()).filter(|server| unheard & 1 << server != 0) {
            if let Some(one) = self.members[server].owned() {
                Parting { queued: true, unsure: true, ..self.parting(keys, owner) }.later(server, one);
            }
        }
    }

    fn forget(&self, owner: OwnerId) -> Option<Ballot> {
        self.ballots.lock().unwrap_or_else(PoisonError::into_inner).remove(&owner.count)
    }

    fn no_majority(&self, votes: &Votes) -> BackendError {
        votes.fault(self.members.len(), self.majority, |server| self.members[server].address().to_owned())
    }
}

impl Drop for Quorum {
    fn drop(&mut self) {
        self.closed.cancel();
    }
}

fn reply<T>(body: T) -> Reply<T> {
    reply_at(ServerTime::default(), body)
}

fn reply_at<T>(at: ServerTime, body: T) -> Reply<T> {
    Reply { at, grants: Vec::new(), more: false, body }
}

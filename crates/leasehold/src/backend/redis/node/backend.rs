//! The seam's calls, each as one call of its script.

use std::sync::PoisonError;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::connector::RedisServer;
use super::state::Shared;
use crate::backend::api::{
    Acquire, AcquireAll, AcquireAllReply, AcquireReply, Adopt, Backend, BackendError, Call, Change,
    ChangeReply, Claim, Delivery, ExtendedOps, LockSnapshot, Mode, Ownership, RaiseToken, Release,
    ReleaseReply, Renew, Reply, ServerTime, ShardStatus, SharedSnapshot, Subscribers, Timeout, Vote,
    VoteReply, Voter,
};
use crate::backend::redis::codec::{reply, request};
use crate::backend::redis::conn::links::Link;
use crate::backend::redis::node::batch::Done;
use crate::backend::redis::node::subscriber::{self as push, Standing};
use crate::backend::redis::scripts::SCRIPTS;
use crate::base::key::Keys;
use crate::base::owner::OwnerId;

impl Backend for RedisServer {
    fn acquire<'a>(&'a self, take: Acquire<'a>, within: Duration) -> Call<'a, Reply<AcquireReply>> {
        let shared = &*self.shared;
        Box::pin(async move {
            if matches!(take.mode, Mode::Wait(_)) {
                shared.signals.need();
            }
            let link = shared.links.nearest();
            let under_way = shared.batcher(link).begin();
            if shared.sender.fence_ttl != 0 && under_way.gathers_take(&take) && can_batch(shared, link) {
                let ask = Some((take.lease, take.who.to_owned()));
                let done = Box::pin(under_way.join(shared, take.keys, take.owner, ask, within)).await?;
                if let Done::At(at) = done {
                    return Ok(reply::held(at.0, at, take.lease));
                }
                // What follows is a way to the server of its own, with as much time.
            }
            let script = &SCRIPTS.of(take.keys.kind()).acquire;
            let value = shared
                .call_over(link, script, within.into(), || shared.sender.take(&take, shared.polls()))
                .await?;
            let reply = reply::taken(value, &take)?;
            if matches!(reply.body, AcquireReply::Queued { subscribers: Subscribers::Count(0), .. })
                && shared.signals.subscribed.load(Ordering::Relaxed)
            {
                // The server does not see our subscription, so grants would be lost.
                shared.signals.repair.notify_one();
            }
            Ok(reply)
        })
    }

    fn claim<'a>(&'a self, claim: Claim<'a>, limit: Timeout) -> Call<'a, Reply<Ownership>> {
        Box::pin(async move {
            let script = &SCRIPTS.of(claim.keys.kind()).claim;
            let value = self
                .shared
                .call_over(self.shared.links.nearest(), script, limit, || request::claim(&claim))
                .await?;
            reply::mine(value)
        })
    }

    fn renew<'a>(
        &'a self,
        batch: &'a [Renew],
        limit: Timeout,
    ) -> Call<'a, Vec<Result<Ownership, BackendError>>> {
        Box::pin(async move {
            let Some(first) = batch.first() else { return Ok(Vec::new()) };
            let script = &SCRIPTS.of(first.keys.kind()).renew;
            // On the connection that tracks the keys, so that the server does not report the renewal as a change.
            let value =
                self.shared.call_over(Link::Background, script, limit, || request::renew(batch)).await?;
            let answers = reply::renewed(value, batch, &self.shared.prefix)?;
            if answers.iter().any(|answer| answer.as_ref().is_err_and(BackendError::is_demotion)) {
                self.shared.links.note_demotion();
            }
            self.shared.watch(batch, &answers);
            Ok(answers)
        })
    }

    fn release<'a>(&'a self, pass: Release<'a>, within: Duration) -> Call<'a, Reply<ReleaseReply>> {
        let shared = &*self.shared;
        Box::pin(async move {
            let link = shared.links.nearest();
            let under_way = shared.batcher(link).begin();
            if let Some(owner) = under_way.gathers_pass(&pass).filter(|_| can_batch(shared, link))
                && Box::pin(under_way.join(shared, pass.keys, owner, None, within)).await? != Done::Nothing
            {
                return Ok(reply::released());
            }
            let script = &SCRIPTS.of(pass.keys.kind()).release;
            let value = shared
                .call_over(link, script, within.into(), || shared.sender.pass(&pass, shared.links.process()))
                .await?;
            let reply = reply::passed(value, pass.keys)?;
            if pass.is_plain() && matches!(reply.body, ReleaseReply::Released { .. }) {
                // Without a look at the clock: nobody waited.
                under_way.note(pass.keys, reply.at != ServerTime(0));
            }
            Ok(reply)
        })
    }

    fn raise_token<'a>(&'a self, raise: RaiseToken<'a>, within: Duration) -> Call<'a, Reply<Ownership>> {
        let shared = &*self.shared;
        Box::pin(async move {
            let value = shared
                .call(&SCRIPTS.of(raise.keys.kind()).raise, within, || shared.sender.raise(&raise))
                .await?;
            reply::mine(value)
        })
    }

    fn inspect<'a>(&'a self, keys: &'a Keys, within: Duration) -> Call<'a, LockSnapshot> {
        Box::pin(async move {
            let value = self.shared.call(&SCRIPTS.inspect, within, || request::look(keys)).await;
            value.and_then(reply::looked).map_err(unchanged)
        })
    }

    fn subscribe<'a>(&'a self, _: &'a Keys, _: Duration) -> Option<Call<'a, ()>> {
        self.shared.signals.need();
        self.shared.signals.subscribed.store(true, Ordering::Relaxed);
        if *self.shared.standing.borrow() != Standing::Down && !self.shared.closed.is_cancelled() {
            return None;
        }
        Some(Box::pin(push::listen(&self.shared, |standing| *standing != Standing::Down)))
    }

    fn status(&self, _: &Keys) -> ShardStatus {
        let shared = &*self.shared;
        let delivery = match *shared.standing.borrow() {
            Standing::Down | Standing::Up => Delivery::Push,
            Standing::Opening => Delivery::Subscribing,
            Standing::Unavailable | Standing::Refused => Delivery::Polling,
        };
        ShardStatus {
            delivery,
            tracks_changes: shared.can_watch(),
            run_id: shared.links.process(),
            round_trip: shared.links.round_trip(),
            can_mix_hash_tags: shared.links.is_single_process(),
        }
    }

    fn extended(&self) -> Option<&dyn ExtendedOps> {
        Some(self)
    }

    fn ready<'a>(&'a self, _: &'a Keys, within: Duration) -> Option<Call<'a, ()>> {
        let link = self.shared.links.nearest();
        if self.shared.links.pick(link).is_some() {
            return None;
        }
        Some(Box::pin(async move { self.shared.session(link, within).await.map(drop) }))
    }

    fn close(&self, within: Duration) -> futures_util::future::BoxFuture<'_, ()> {
        Box::pin(async move {
            self.shared.closed.cancel();
            let tasks = std::mem::take(&mut *self.tasks.lock().unwrap_or_else(PoisonError::into_inner));
            let end = tokio::time::Instant::now() + within;
            for mut task in tasks {
                // A task that is cut drops its connection, which ends fred's task too.
                if tokio::time::timeout_at(end, &mut task).await.is_err() {
                    task.abort();
                }
            }
        })
    }

    fn address(&self) -> &str {
        self.shared.address()
    }
}

impl ExtendedOps for RedisServer {
    fn acquire_all<'a>(&'a self, all: AcquireAll<'a>, within: Duration) -> Call<'a, Reply<AcquireAllReply>> {
        let shared = &*self.shared;
        Box::pin(async move {
            let Some((first, _)) = all.locks.first().copied() else {
                return Err(BackendError::protocol("no locks to take"));
            };
            let value = shared.call(&SCRIPTS.acquire_all, within, || shared.sender.take_all(&all)).await?;
            let reply = reply::all_taken(value, first)?;
            match &reply.body {
                AcquireAllReply::Held(held) if held.len() != all.locks.len() => {
                    Err(BackendError::garbled("take_all"))
                }
                _ => Ok(reply),
            }
        })
    }

    fn adopt<'a>(&'a self, adopt: Adopt<'a>, within: Duration) -> Call<'a, Reply<Ownership>> {
        let shared = &*self.shared;
        Box::pin(async move {
            // On the connection that cleanup uses. If cleanup overtook a cancelled adoption, the hold would stay with
            // its giver until the lease ends.
            let value = shared
                .call_over(Link::Background, &SCRIPTS.adopt, within.into(), || shared.sender.adopt(&adopt))
                .await?;
            reply::mine(value)
        })
    }

    fn change<'a>(&'a self, change: Change<'a>, within: Duration) -> Call<'a, Reply<ChangeReply>> {
        let shared = &*self.shared;
        Box::pin(async move {
            // On the connection that checks use. The check after a cancelled change must see its effect.
            let value = shared
                .call_over(Link::Background, &SCRIPTS.change, within.into(), || shared.sender.change(&change))
                .await?;
            reply::changed(value, change.keys)
        })
    }

    fn inspect_shared<'a>(&'a self, keys: &'a Keys, within: Duration) -> Call<'a, SharedSnapshot> {
        Box::pin(async move {
            let words = || request::look_at_shares(keys);
            let value = self.shared.call(&SCRIPTS.inspect_shared, within, words).await;
            value.and_then(|value| reply::shares(value, keys)).map_err(unchanged)
        })
    }
}

impl Voter for RedisServer {
    fn vote<'a>(&'a self, vote: &'a Vote, within: Duration) -> Call<'a, Reply<VoteReply>> {
        let shared = &*self.shared;
        Box::pin(async move {
            let value = shared.call(&SCRIPTS.vote, within, || shared.sender.vote(vote)).await?;
            reply::voted(value, vote)
        })
    }

    fn unvote<'a>(&'a self, keys: &'a Keys, owner: OwnerId, within: Duration) -> Call<'a, bool> {
        Box::pin(async move {
            let value = self.shared.call(&SCRIPTS.unvote, within, || request::unvote(keys, owner)).await?;
            Ok(value.as_u64() == Some(1))
        })
    }
}

/// Without a connection each call waits on its own, so that it knows that nothing was sent.
fn can_batch(shared: &Shared, link: Link) -> bool {
    shared.links.is_single_process() && shared.links.pick(link).is_some()
}

/// A look reads: whatever became of it, nothing has changed.
pub(crate) fn unchanged(fault: BackendError) -> BackendError {
    BackendError { may_have_run: false, ..fault }
}

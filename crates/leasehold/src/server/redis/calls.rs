//! The seam's calls, each as one call of its script.

use std::pin::Pin;
use std::sync::PoisonError;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::gather::Done;
use super::push::{self, Standing};
use super::script::SCRIPTS;
use super::{RedisServer, reply, request};
use crate::key::Keys;
use crate::lease::Process;
use crate::owner::OwnerId;
use crate::server::{
    Adopt, AllTaken, Call, Change, Changed, Claim, Fault, Looked, Mine, Mode, Pass, Passed, Raise, Renew,
    Reply, Server, ServerTime, Shares, Take, TakeAll, Taken, Vote, Voted,
};

impl Server for RedisServer {
    fn take<'a>(&'a self, take: Take<'a>, within: Duration) -> Call<'a, Reply<Taken>> {
        let shared = &*self.shared;
        Box::pin(async move {
            if matches!(take.mode, Mode::Wait(_)) {
                shared.signals.need();
            }
            let under_way = shared.gather.begin();
            // Without a connection each waits by itself, and knows that nothing was sent.
            let gathers = shared.sender.fence_ttl != 0 && under_way.gathers_take(&take);
            if gathers && shared.is_connected() {
                let ask = Some((take.lease, take.who.to_owned()));
                let done = Box::pin(under_way.join(shared, take.keys, take.owner, ask, within)).await?;
                if let Done::At(at) = done {
                    return Ok(reply::held(at.0, at, take.lease));
                }
                // What follows is a way to the server of its own, with as much time.
            }
            let script = &SCRIPTS.of(take.keys.kind()).take;
            let value = shared.call(script, within, || shared.sender.take(&take, shared.polls())).await?;
            reply::taken(value, &take)
        })
    }

    fn take_all<'a>(&'a self, all: TakeAll<'a>, within: Duration) -> Call<'a, Reply<AllTaken>> {
        let shared = &*self.shared;
        Box::pin(async move {
            let Some((first, _)) = all.locks.first().copied() else {
                return Err(Fault::protocol("no locks to take"));
            };
            let value = shared.call(&SCRIPTS.take_all, within, || shared.sender.take_all(&all)).await?;
            let reply = reply::all_taken(value, first)?;
            match &reply.body {
                AllTaken::Held(held) if held.len() != all.locks.len() => Err(Fault::garbled("take_all")),
                _ => Ok(reply),
            }
        })
    }

    fn vote<'a>(&'a self, vote: &'a Vote, within: Duration) -> Call<'a, Reply<Voted>> {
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

    fn claim<'a>(&'a self, claim: Claim<'a>, within: Duration) -> Call<'a, Reply<Mine>> {
        Box::pin(async move {
            let script = &SCRIPTS.of(claim.keys.kind()).claim;
            let value = self.shared.call(script, within, || request::claim(&claim)).await?;
            reply::mine(value)
        })
    }

    fn renew<'a>(&'a self, batch: &'a [Renew], within: Duration) -> Call<'a, Vec<Result<Mine, Fault>>> {
        Box::pin(async move {
            let Some(first) = batch.first() else { return Ok(Vec::new()) };
            let script = &SCRIPTS.of(first.keys.kind()).renew;
            let value = self.shared.call(script, within, || request::renew(batch)).await?;
            let answers = reply::renewed(value, batch, &self.shared.prefix)?;
            answers
                .iter()
                .filter_map(|answer| answer.as_ref().err())
                .for_each(|fault| self.shared.heed(fault));
            self.shared.watch(batch, &answers);
            Ok(answers)
        })
    }

    fn pass<'a>(&'a self, pass: Pass<'a>, within: Duration) -> Call<'a, Reply<Passed>> {
        let shared = &*self.shared;
        Box::pin(async move {
            let under_way = shared.gather.begin();
            if let Some(owner) = under_way.gathers_pass(&pass).filter(|_| shared.is_connected())
                && Box::pin(under_way.join(shared, pass.keys, owner, None, within)).await? != Done::Nothing
            {
                return Ok(reply::released());
            }
            let script = &SCRIPTS.of(pass.keys.kind()).pass;
            let value = shared.call(script, within, || shared.sender.pass(&pass, self.process())).await?;
            let reply = reply::passed(value, pass.keys)?;
            if pass.is_plain() && matches!(reply.body, Passed::Released { .. }) {
                // Without a look at the clock: nobody waited.
                under_way.note(pass.keys, reply.at != ServerTime(0));
            }
            Ok(reply)
        })
    }

    fn adopt<'a>(&'a self, adopt: Adopt<'a>, within: Duration) -> Call<'a, Reply<Mine>> {
        let shared = &*self.shared;
        Box::pin(async move {
            let value = shared.call(&SCRIPTS.adopt, within, || shared.sender.adopt(&adopt)).await?;
            reply::mine(value)
        })
    }

    fn raise<'a>(&'a self, raise: Raise<'a>, within: Duration) -> Call<'a, Reply<Mine>> {
        let shared = &*self.shared;
        Box::pin(async move {
            let value = shared
                .call(&SCRIPTS.of(raise.keys.kind()).raise, within, || shared.sender.raise(&raise))
                .await?;
            reply::mine(value)
        })
    }

    fn change<'a>(&'a self, change: Change<'a>, within: Duration) -> Call<'a, Reply<Changed>> {
        let shared = &*self.shared;
        Box::pin(async move {
            let value = shared.call(&SCRIPTS.change, within, || shared.sender.change(&change)).await?;
            reply::changed(value, change.keys)
        })
    }

    fn look_at_shares<'a>(&'a self, keys: &'a Keys, within: Duration) -> Call<'a, Shares> {
        Box::pin(async move {
            let words = || request::look_at_shares(keys);
            let value = self.shared.call(&SCRIPTS.look_at_shares, within, words).await;
            value.and_then(|value| reply::shares(value, keys)).map_err(unchanged)
        })
    }

    fn look<'a>(&'a self, keys: &'a Keys, within: Duration) -> Call<'a, Looked> {
        Box::pin(async move {
            let value = self.shared.call(&SCRIPTS.look, within, || request::look(keys)).await;
            value.and_then(reply::looked).map_err(unchanged)
        })
    }

    fn listens(&self) -> bool {
        self.shared.signals.need();
        matches!(*self.shared.standing.borrow(), Standing::Up | Standing::Refused)
    }

    fn polls(&self) -> bool {
        self.shared.polls()
    }

    fn watches(&self) -> bool {
        self.shared.can_watch()
    }

    fn back(&self, within: Duration) -> Option<Call<'_, ()>> {
        if self.shared.may_send() { None } else { Some(Box::pin(self.shared.back(within))) }
    }

    fn listen(&self, within: Duration) -> Call<'_, ()> {
        Box::pin(async move {
            if self.shared.closed.is_cancelled() {
                return Err(Fault::closed());
            }
            // It is a connection, and takes many ways to the server.
            push::listen(&self.shared, within.max(self.shared.tuning.connect_timeout)).await
        })
    }

    fn repair(&self) {
        self.shared.signals.repair.notify_one();
    }

    fn close(&self, within: Duration) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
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

    fn process(&self) -> Option<Process> {
        Some(self.shared.process.load(Ordering::Acquire)).filter(|id| *id != 0).map(Process)
    }

    fn address(&self) -> &str {
        self.shared.address()
    }
}

/// A look reads: whatever became of it, nothing has changed.
pub(super) fn unchanged(fault: Fault) -> Fault {
    Fault { may_have_run: false, ..fault }
}

//! Calls as the arguments of their scripts, in the order that the head of each `.lua` file gives.

mod daily;

use std::sync::Mutex;
use std::time::Duration;

use fred::bytes::Bytes;
use fred::types::Value;
use uuid::Uuid;

use self::daily::Last;
use crate::backend::api::{
    AcquireAll, Adopt, Change, ChangeOp, Claim, RaiseToken, Release, Renew, Target, Vote,
};
use crate::backend::redis::codec::args::{NUMBER, OWNER, Words, word};
use crate::backend::redis::codec::channel::Channel;
use crate::backend::redis::node::batch::Part;
use crate::base::key::{Keys, Kind};
use crate::base::owner::OwnerId;
use crate::lease::RunId;

/// What every request says about this client.
pub(crate) struct Sender {
    pub(crate) client: Uuid,
    /// Where it can be told.
    pub(crate) channel: Channel,
    /// Milliseconds.
    pub(crate) fence_ttl: u64,
    /// What its owners begin with.
    stem: String,
    last: Mutex<Last>,
    /// `fence_ttl`, as a word.
    life: Bytes,
}

impl Sender {
    pub(crate) fn new(client: Uuid, prefix: &str, fence_ttl: u64) -> Self {
        let (channel, stem) = (Channel::new(prefix, client), format!("{client}:"));
        let life = word(&fence_ttl.to_string());
        Self { client, channel, fence_ttl, stem, last: Mutex::default(), life }
    }

    fn owner(&self, words: &mut Words, owner: OwnerId) {
        if owner.client == self.client {
            words.add(&self.stem).number(owner.count);
        } else {
            words.owner(owner);
        }
    }

    /// Takes come first among the parts.
    pub(crate) fn gather(&self, parts: &[Part]) -> Vec<Bytes> {
        let takes = parts.partition_point(|part| part.take.is_some());
        let (taken, released) = parts.split_at(takes);
        let names: usize = parts.iter().map(|part| part.keys.name().len()).sum();
        let mut words =
            Words::with_capacity(4 + 7 * parts.len(), 4 * names + (64 + OWNER) * parts.len() + 96);
        words.number((4 * takes + 3 * released.len()) as u64);
        for part in taken {
            words.text(part.keys.name());
            words.side(part.keys.queue());
            words.side(part.keys.waiters());
        }
        for part in released {
            words.side(part.keys.queue());
            words.side(part.keys.waiters());
        }
        for part in taken {
            words.side(part.keys.fence());
        }
        for part in released {
            words.text(part.keys.name());
        }
        words.number(self.fence_ttl);
        words.number(takes as u64);
        for part in parts {
            self.owner(&mut words, part.owner);
        }
        // Nearly always all takes are alike.
        let mut asks: Vec<_> = taken.iter().filter_map(|part| part.take.as_ref()).collect();
        if asks.iter().all(|ask| *ask == asks[0]) {
            asks.truncate(1);
        }
        for (lease, who) in asks {
            words.span(*lease);
            words.text(who);
        }
        words.all
    }

    pub(crate) fn take_all(&self, all: &AcquireAll<'_>) -> Vec<Bytes> {
        let names: usize = all.locks.iter().map(|(keys, _)| keys.name().len()).sum();
        let locks = all.locks.len();
        let mut words = Words::with_capacity(4 + 5 * locks, 4 * names + (64 + OWNER) * locks + 96);
        words.number(4 * locks as u64);
        for (keys, _) in &all.locks {
            words.four(keys);
        }
        words.span(all.lease);
        words.number(self.fence_ttl);
        words.text(all.who);
        for (_, owner) in &all.locks {
            words.owner(*owner);
        }
        words.all
    }

    pub(crate) fn vote(&self, vote: &Vote) -> Vec<Bytes> {
        let mut words = Words::with_capacity(10, 3 * vote.keys.name().len() + vote.born.len() + 192);
        words.number(4);
        words.text(vote.keys.name());
        words.side(vote.keys.fence());
        words.side(vote.keys.waiters());
        words.text(&vote.born);
        words.owner(vote.owner);
        words.span(vote.lease);
        words.number(self.fence_ttl);
        words.text(&vote.who);
        words.number(vote.least);
        words.all
    }

    /// One that is no plain release.
    #[cold]
    fn any_pass(&self, pass: &Release<'_>, process: Option<RunId>) -> Vec<Bytes> {
        let mut words = Words::with_capacity(15, 5 * pass.keys.name().len() + 224);
        words.keys(pass.keys);
        match pass.target {
            Target::Own(owner) => self.owner(&mut words, owner),
            Target::Seen { owner, .. } => words.text(owner),
            Target::Foreign { kind, .. } => words.text(kind),
        }
        words.number(self.fence_ttl);
        words.client(self.client);
        // Rounded up, so that a tombstone that was asked for is never none.
        words.span(pass.tombstone.map_or(Duration::ZERO, |life| life.max(Duration::from_millis(1))));
        match pass.target {
            Target::Own(_) => {
                words.text("own");
                words.text("");
                words.text("");
            }
            Target::Seen { owner, token } => {
                words.text("seen");
                words.number(token);
                words.text(&self.notice(owner, process));
            }
            Target::Foreign { print, .. } => {
                words.text("foreign");
                words.text(print);
                words.text("");
            }
        }
        words.span(pass.min_hold);
        if pass.keys.kind() != Kind::Lock {
            words.text(pass.keys.kind().letter());
        }
        words.all
    }

    pub(crate) fn adopt(&self, adopt: &Adopt<'_>) -> Vec<Bytes> {
        let mut words = Words::with_capacity(12, 4 * adopt.keys.name().len() + 256);
        words.keys(adopt.keys);
        words.owner(adopt.giver);
        words.number(adopt.given);
        words.owner(adopt.owner);
        words.span(adopt.lease);
        words.span(adopt.tombstone);
        words.number(self.fence_ttl);
        words.text(adopt.who);
        words.all
    }

    pub(crate) fn raise(&self, raise: &RaiseToken<'_>) -> Vec<Bytes> {
        let mut words = Words::with_capacity(6, 2 * raise.keys.name().len() + 96);
        words.number(2);
        words.text(raise.keys.name());
        words.side(raise.keys.fence());
        words.owner(raise.owner);
        words.number(self.fence_ttl);
        words.number(raise.past);
        words.all
    }

    pub(crate) fn change(&self, change: &Change<'_>) -> Vec<Bytes> {
        let mut words = Words::with_capacity(15, 5 * change.keys.name().len() + 192);
        words.keys(change.keys);
        words.client(self.client);
        words.number(self.fence_ttl);
        words.owner(change.owner);
        let (what, amount, of, life) = match change.what {
            ChangeOp::Share(share, _) => ("share", Some(share.count), share.of, None),
            ChangeOp::Size(size) => ("size", size, 0, None),
            ChangeOp::Close(count, life) => ("set", Some(count), 0, life),
            ChangeOp::Down(count) => ("down", Some(count), 0, None),
        };
        words.text(what);
        match amount {
            Some(amount) => words.number(amount),
            None => words.text(""),
        }
        words.number(of);
        words.span(life.unwrap_or_default());
        words.text(change.keys.kind().letter());
        if let ChangeOp::Share(_, nth) = change.what {
            words.number(nth);
        }
        words.all
    }

    /// The channel of an owner's client. Empty if the owner is none of this library's.
    fn notice(&self, owner: &str, process: Option<RunId>) -> String {
        let client = owner.split_once(':').and_then(|(client, _)| Uuid::try_parse(client).ok());
        client.map_or_else(String::new, |client| self.channel.of(client).name(process))
    }
}

pub(crate) fn unvote(keys: &Keys, owner: OwnerId) -> Vec<Bytes> {
    let mut words = Words::with_capacity(4, 2 * keys.name().len() + OWNER + 16);
    words.number(2);
    words.text(keys.name());
    words.side(keys.queue());
    words.owner(owner);
    words.all
}

pub(crate) fn claim(claim: &Claim<'_>) -> Vec<Bytes> {
    let mut words = Words::with_capacity(7, 2 * claim.keys.name().len() + 160);
    if claim.keys.kind() == Kind::Lock {
        words.number(2);
        words.text(claim.keys.name());
        words.side(claim.keys.waiters());
    } else {
        words.number(1);
        words.text(claim.keys.name());
    }
    words.owner(claim.owner);
    words.span(claim.lease);
    words.text(if claim.fixed { "fixed" } else { "renewed" });
    words.text(claim.who);
    words.all
}

/// What all have in common is said once: the client, and nearly always the lease.
pub(crate) fn renew(batch: &[Renew]) -> Vec<Bytes> {
    let Some(first) = batch.first() else { return Vec::new() };
    let names: usize = batch.iter().map(|one| one.keys.name().len()).sum();
    let mut words = Words::with_capacity(4 + batch.len(), names + 64 + NUMBER * batch.len());
    words.number(batch.len() as u64);
    for one in batch {
        words.text(one.keys.name());
    }
    words.client(first.owner.client);
    words.numbers(batch.iter().map(|one| one.owner.count));
    if batch.iter().all(|one| one.lease == first.lease) {
        words.span(first.lease);
    } else {
        for one in batch {
            words.span(one.lease);
        }
    }
    words.all
}

/// The bare keys, and nothing else.
pub(crate) fn names(all: &[&Keys]) -> Vec<Value> {
    let bytes = all.iter().map(|keys| keys.name().len()).sum();
    let mut words = Words::with_capacity(all.len(), bytes);
    for keys in all {
        words.text(keys.name());
    }
    words.all.into_iter().map(Value::Bytes).collect()
}

pub(crate) fn look(keys: &Keys) -> Vec<Bytes> {
    let mut words = Words::with_capacity(3, 2 * keys.name().len() + 16);
    words.number(2);
    words.text(keys.name());
    words.side(keys.queue());
    words.all
}

pub(crate) fn look_at_shares(keys: &Keys) -> Vec<Bytes> {
    let mut words = Words::with_capacity(5, 3 * keys.name().len() + 48);
    words.number(3);
    words.text(keys.name());
    words.side(keys.queue());
    words.side(keys.size());
    words.text(keys.kind().letter());
    words.all
}

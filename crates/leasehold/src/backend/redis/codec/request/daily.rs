//! The requests of every day, a `take` and its plain `pass`: most of their words are those of the call before.
//!
//! A client keeps its last ones. Kept with each lock instead, they would take more memory than its hold.

use std::sync::PoisonError;
use std::time::Duration;

use fred::bytes::Bytes;

use super::Sender;
use crate::backend::api::{Acquire, Mode, Release, Target};
use crate::backend::redis::codec::args::{OWNER, Words};
use crate::backend::redis::conn::config::millis;
use crate::base::key::{Keys, Kind};
use crate::base::owner::OwnerId;
use crate::lease::RunId;

/// The words of the longest `take`, and its script in front of them.
const WORDS: usize = 15;

#[derive(Default)]
pub(super) struct Last {
    head: Option<Head>,
    tail: Option<Tail>,
}

/// What a `take` and its `pass` begin with: the keys of a lock, and an owner.
struct Head {
    keys: Keys,
    owner: OwnerId,
    words: Vec<Bytes>,
}

/// The words of a `take` behind its owner, and what they were written for. Nearly all takes ask for the same, whatever
/// their lock.
struct Tail {
    terms: Terms,
    who: String,
    words: Vec<Bytes>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Terms {
    lease: Duration,
    claim: Duration,
    mode: Mode,
    check_max: Duration,
    max_waiters: u32,
    /// This client cannot be told anything.
    polls: bool,
    /// In the name of its channel.
    process: Option<RunId>,
}

impl Sender {
    pub(in crate::backend::redis) fn take(&self, take: &Acquire<'_>, polls: bool) -> Vec<Bytes> {
        let &Acquire { keys, share, owner, lease, claim, mode, check_max, max_waiters, who } = take;
        let terms =
            Terms { lease, claim, mode, check_max, max_waiters, polls, process: self.channel.process() };
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let mut words = self.head(&mut last.head, keys, owner);
        let tail = match &mut last.tail {
            Some(tail) if tail.terms == terms && tail.who == who => tail,
            other => other.insert(self.write_tail(terms, who)),
        };
        words.extend_from_slice(&tail.words);
        drop(last);
        if keys.kind() == Kind::Lock {
            return words;
        }
        let mut words = Words::behind(words, 48);
        words.text(keys.kind().letter());
        words.number(share.count);
        words.number(share.of);
        words.all
    }

    #[cold]
    fn write_tail(&self, terms: Terms, who: &str) -> Tail {
        let (mode, ticket) = match terms.mode {
            Mode::Try => ("try", 0),
            Mode::Wait(ticket) => ("wait", ticket.map_or(0, |ticket| ticket.0)),
        };
        let mut words = Words::with_capacity(4, 320);
        words.span(terms.lease);
        words.number(self.fence_ttl);
        words.text(who);
        // What only the long way reads. As one word: each costs the server as much as a line of its script.
        words.add_number(millis(terms.claim)).add(" ").add(mode).add(" ").add_number(ticket).add(" ");
        words.add_number(millis(terms.check_max)).add(" ").add_number(terms.max_waiters.into()).add(" ");
        words.add_uuid(self.client).add(if terms.polls { " p " } else { " c " });
        words.text(&self.channel.name(terms.process));
        Tail { terms, who: who.to_owned(), words: words.all }
    }

    pub(in crate::backend::redis) fn pass(&self, pass: &Release<'_>, process: Option<RunId>) -> Vec<Bytes> {
        match pass.target {
            Target::Own(owner) if pass.is_plain() => {
                let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
                let mut words = self.head(&mut last.head, pass.keys, owner);
                words.push(self.life.clone());
                words
            }
            _ => self.any_pass(pass, process),
        }
    }

    fn head(&self, last: &mut Option<Head>, keys: &Keys, owner: OwnerId) -> Vec<Bytes> {
        let head = match last {
            Some(head) if head.keys == *keys => head,
            _ => self.write_head(last, keys, owner),
        };
        if head.owner != owner {
            head.words.pop();
            let mut words = Words::behind(std::mem::take(&mut head.words), OWNER);
            self.owner(&mut words, owner);
            (head.words, head.owner) = (words.all, owner);
        }
        let mut words = Vec::with_capacity(WORDS);
        words.extend_from_slice(&head.words);
        words
    }

    #[inline(never)]
    fn write_head<'a>(&self, last: &'a mut Option<Head>, keys: &Keys, owner: OwnerId) -> &'a mut Head {
        let mut room = last.take().map(|head| head.words).unwrap_or_default();
        room.clear();
        let mut words = Words::behind(room, 5 * keys.name().len() + 48 + OWNER);
        words.keys(keys);
        self.owner(&mut words, owner);
        last.insert(Head { keys: keys.clone(), owner, words: words.all })
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::backend::api::{Share, Ticket};

    #[test]
    fn a_take_says_nothing_of_the_one_before() {
        let (keys, client, second) = (Keys::new("", "a").unwrap(), Uuid::nil(), Duration::from_secs(1));
        let usual = || Acquire {
            keys: &keys,
            share: Share::LOCK,
            owner: OwnerId { client, count: 1 },
            lease: second,
            claim: second,
            mode: Mode::Wait(None),
            check_max: second,
            max_waiters: 0,
            who: "p1@a/",
        };
        let sender = Sender::new(client, "", 1);
        let first = sender.take(&usual(), false);
        let (named, shared) = (Keys::new("", "b").unwrap(), keys.clone().of_kind(Kind::RwLock));
        for (other, polls, process) in [
            (Acquire { keys: &named, ..usual() }, false, None),
            (Acquire { keys: &shared, ..usual() }, false, None),
            (Acquire { owner: OwnerId { client: Uuid::max(), count: 1 }, ..usual() }, false, None),
            (Acquire { lease: second * 2, ..usual() }, false, None),
            (Acquire { claim: second * 2, ..usual() }, false, None),
            (Acquire { mode: Mode::Try, ..usual() }, false, None),
            (Acquire { mode: Mode::Wait(Some(Ticket(5))), ..usual() }, false, None),
            (Acquire { check_max: second * 2, ..usual() }, false, None),
            (Acquire { max_waiters: 1, ..usual() }, false, None),
            (Acquire { who: "p1@a/b", ..usual() }, false, None),
            (usual(), true, None),
            (usual(), false, Some(RunId(1))),
        ] {
            sender.channel.lead_to(process);
            let fresh = Sender::new(client, "", 1);
            fresh.channel.lead_to(process);
            let words = sender.take(&other, polls);
            assert_ne!(words, first);
            assert_eq!(words, fresh.take(&other, polls));
            sender.channel.lead_to(None);
            assert_eq!(sender.take(&usual(), false), first);
        }
    }

    #[test]
    fn a_release_names_its_own_lock_and_owner_whatever_came_before() {
        let client = Uuid::nil();
        let sender = Sender::new(client, "", 7);
        for (name, count) in [("a", 1), ("a", 1), ("a", 2), ("a", 1), ("b", 1), ("a", 3)] {
            let (keys, owner) = (Keys::new("", name).unwrap(), OwnerId { client, count });
            let pass = Release {
                keys: &keys,
                target: Target::Own(owner),
                tombstone: None,
                min_hold: Duration::ZERO,
            };
            let told = String::from_utf8(sender.pass(&pass, None).join(&b' ')).unwrap();
            assert_eq!(
                told,
                format!("4 {name} {{{name}}}:fence {{{name}}}:queue {{{name}}}:waiters {owner} 7")
            );
        }
    }
}

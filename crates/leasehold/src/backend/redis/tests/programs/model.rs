//! What the server must do, by one rule for all kinds: whoever is first in the queue and can be told has its share
//! as soon as that much is left.

use std::collections::{BTreeMap, BTreeSet};

use crate::backend::api::Share;
use crate::base::key::Kind;
use crate::base::owner::OwnerId;

/// The client that never opens its push channel: nobody can tell it anything but an answer.
pub(super) const DEAF: usize = 2;

#[derive(Debug, Clone, Copy)]
pub(super) struct Owner {
    pub(super) id: OwnerId,
    pub(super) client: usize,
    pub(super) share: Share,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Hold {
    pub(super) who: usize,
    pub(super) count: u64,
    claimed: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    Void,
    Held {
        unclaimed: bool,
    },
    Busy,
    Queued {
        place: usize,
        missing: bool,
    },
    /// To a claim or a renewal.
    Ownership(bool),
    Released,
    NotHeld {
        queued: bool,
        before: bool,
        other: bool,
    },
    ChangeReply,
    TooMuch,
    Gone,
}

#[derive(Debug)]
pub(super) struct Told {
    pub(super) answer: Answer,
    /// Who has got something by this, in their order.
    pub(super) given: Vec<usize>,
    /// Other owners of the caller's client whose holds the answer mentions.
    pub(super) named: BTreeSet<usize>,
}

#[derive(Debug)]
pub(super) struct Model {
    kind: Kind,
    pub(super) owners: Vec<Owner>,
    pub(super) holds: Vec<Hold>,
    pub(super) set: Option<u64>,
    /// By ticket.
    pub(super) queue: BTreeMap<u64, usize>,
    wishes: BTreeSet<usize>,
    voids: BTreeSet<usize>,
    prev: Option<usize>,
    /// Somebody has waited or was buried, or a size was set, so that there is a place for facts.
    facts: bool,
    /// Clients that let a grant expire: what they are given next would be wasted too, while others wait.
    late: BTreeSet<usize>,
    /// The same, and nobody has noticed yet.
    overdue: BTreeSet<usize>,
}

impl Model {
    pub(super) fn new(kind: Kind) -> Self {
        Self {
            kind,
            owners: Vec::new(),
            holds: Vec::new(),
            set: None,
            queue: BTreeMap::new(),
            wishes: BTreeSet::new(),
            voids: BTreeSet::new(),
            prev: None,
            facts: false,
            late: BTreeSet::new(),
            overdue: BTreeSet::new(),
        }
    }

    /// Three times in four one that holds or waits, if there is any; else one that did anything before.
    pub(super) fn pick(&self, number: usize) -> Option<usize> {
        self.one_of(number, self.holds.iter().map(|hold| hold.who).chain(self.queue.values().copied()))
    }

    /// The same of those that hold; every other time one that has not claimed it, if there is any.
    pub(super) fn pick_holder(&self, number: usize) -> Option<usize> {
        let slow = self.holds.iter().rfind(|hold| !hold.claimed && number % 8 < 4);
        slow.map(|hold| hold.who).or_else(|| self.one_of(number, self.holds.iter().map(|hold| hold.who)))
    }

    fn one_of(&self, number: usize, likely: impl Iterator<Item = usize>) -> Option<usize> {
        let likely: Vec<usize> = likely.collect();
        if number.is_multiple_of(4) || likely.is_empty() {
            (!self.owners.is_empty()).then(|| number / 4 % self.owners.len())
        } else {
            Some(likely[number / 4 % likely.len()])
        }
    }

    pub(super) fn hold(&self, who: usize) -> Option<&Hold> {
        self.holds.iter().find(|hold| hold.who == who)
    }

    fn hold_mut(&mut self, who: usize) -> Option<&mut Hold> {
        self.holds.iter_mut().find(|hold| hold.who == who)
    }

    pub(super) fn used(&self) -> u64 {
        self.holds.iter().map(|hold| hold.count).sum()
    }

    fn is_lock(&self) -> bool {
        self.kind == Kind::Lock
    }

    /// A lock is handed over when it is free; of all else somebody may have room at any time.
    fn is_shut(&self) -> bool {
        self.is_lock() && !self.holds.is_empty()
    }

    fn client(&self, who: usize) -> usize {
        self.owners[who].client
    }

    fn size(&self, who: usize) -> u64 {
        self.set.unwrap_or(self.owners[who].share.of)
    }

    fn fits(&self, who: usize) -> bool {
        self.used() + self.owners[who].share.count <= self.size(who)
    }

    fn give(&mut self, who: usize, claimed: bool) {
        self.holds.push(Hold { who, count: self.owners[who].share.count, claimed });
    }

    /// Whoever looks notices whose grants have run out. The caller is spared: it is here.
    fn blame(&mut self, caller: usize) {
        self.late.extend(std::mem::take(&mut self.overdue).into_iter().filter(|client| *client != caller));
    }

    /// Serves the queue on behalf of a client. Also: whether somebody's turn has come, and it must wait.
    fn serve(&mut self, caller: usize) -> (Vec<usize>, bool) {
        let (mut given, mut late) = (Vec::new(), Vec::new());
        for (ticket, who) in self.queue.clone() {
            let client = self.client(who);
            if self.is_shut() {
                return (given, true);
            } else if !self.wishes.contains(&who) {
                self.queue.remove(&ticket);
            } else if client != caller && self.late.contains(&client) && client != DEAF {
                late.push(who);
            } else if (client == caller || client != DEAF) && !self.offer(who, &mut given) {
                return (given, true);
            }
        }
        let blocked = late.into_iter().any(|who| !self.offer(who, &mut given));
        (given, blocked)
    }

    /// False: there is not enough left. Who wants more than there is in all is in nobody's way.
    fn offer(&mut self, who: usize, given: &mut Vec<usize>) -> bool {
        if self.owners[who].share.count > self.size(who) {
            return true;
        } else if !self.fits(who) {
            return false;
        }
        self.leave(who);
        self.give(who, false);
        given.push(who);
        true
    }

    fn leave(&mut self, who: usize) -> bool {
        self.wishes.remove(&who);
        let before = self.queue.len();
        self.queue.retain(|_, waiting| *waiting != who);
        self.queue.len() < before
    }

    /// A lock's answers name the holder, the others' whatever is not claimed yet.
    fn tell(&self, answer: Answer, given: Vec<usize>, caller: usize, but: Option<usize>) -> Told {
        let named = self.holds.iter().filter(|hold| self.is_lock() || !hold.claimed).map(|hold| hold.who);
        let named = named.filter(|who| self.client(*who) == caller && Some(*who) != but).collect();
        Told { answer, given, named }
    }

    /// `ticket`: at which it was before. The real one of a newcomer is told by [`Self::placed`].
    pub(super) fn take(&mut self, who: usize, waits: bool, ticket: Option<u64>) -> Told {
        let caller = self.client(who);
        let alone = |answer, given| Told { answer, given, named: BTreeSet::new() };
        if self.voids.contains(&who) {
            return alone(Answer::Void, vec![]);
        }
        self.blame(caller);
        if let Some(hold) = self.hold(who) {
            let told = self.tell(Answer::Held { unclaimed: !hold.claimed }, vec![], caller, Some(who));
            return if self.is_lock() { alone(told.answer, told.given) } else { told };
        }
        if self.queue.is_empty() && self.fits(who) {
            self.give(who, true);
            return alone(Answer::Held { unclaimed: false }, vec![who]);
        }
        let before = self.queue.iter().find(|(_, waiting)| **waiting == who).map(|(ticket, _)| *ticket);
        if waits {
            self.queue.retain(|_, waiting| *waiting != who);
            self.queue.insert(ticket.or(before).unwrap_or(u64::MAX), who);
            self.wishes.insert(who);
        }
        let (mut given, blocked) = self.serve(caller);
        if given.contains(&who) {
            let told = self.tell(Answer::Held { unclaimed: true }, given, caller, Some(who));
            return if self.is_lock() { alone(told.answer, told.given) } else { told };
        }
        if waits {
            self.facts = true;
            self.late.remove(&caller);
            let place = self.queue.values().position(|waiting| *waiting == who).unwrap_or(usize::MAX);
            let missing = ticket.is_some() && before.is_none();
            return self.tell(Answer::Queued { place, missing }, given, caller, Some(who));
        }
        if !blocked && self.fits(who) {
            // Past those whom nobody can reach.
            let told = self.tell(Answer::Held { unclaimed: false }, vec![], caller, Some(who));
            self.give(who, true);
            given.push(who);
            return if self.is_lock() { alone(told.answer, given) } else { Told { given, ..told } };
        }
        self.tell(Answer::Busy, given, caller, Some(who))
    }

    /// The ticket that a waiter was told. False: somebody has a later one who came before.
    pub(super) fn placed(&mut self, who: usize, ticket: u64) -> bool {
        if self.queue.remove(&u64::MAX).is_none() {
            return self.queue.get(&ticket) == Some(&who);
        }
        let last = self.queue.last_key_value().is_none_or(|(last, _)| *last < ticket);
        self.queue.insert(ticket, who);
        last
    }

    pub(super) fn pass(&mut self, who: usize, buried: bool) -> Told {
        let caller = self.client(who);
        self.blame(caller);
        if self.hold(who).is_some() {
            return self.release(who, caller, buried);
        }
        let answer = Answer::NotHeld {
            queued: self.leave(who),
            before: self.prev == Some(who),
            other: self.is_shut(),
        };
        self.bury(who, buried);
        let (given, _) = self.serve(caller);
        self.tell(answer, given, caller, Some(who))
    }

    fn bury(&mut self, who: usize, buried: bool) {
        if buried {
            self.voids.insert(who);
            self.facts = true;
        }
    }

    fn release(&mut self, who: usize, caller: usize, buried: bool) -> Told {
        let unclaimed = self.is_lock() && self.holds.iter().any(|hold| !hold.claimed);
        if self.facts || unclaimed || !self.wishes.is_empty() {
            self.prev = Some(who);
            self.facts = true;
        }
        self.holds.retain(|hold| hold.who != who);
        self.bury(who, buried);
        let (given, _) = self.serve(caller);
        let named = given.iter().copied().filter(|who| self.client(*who) == caller).collect();
        Told { answer: Answer::Released, given, named }
    }

    /// By force. `seen`: it is the very hold that was shown.
    pub(super) fn evict(&mut self, who: usize, caller: usize, seen: bool) -> Told {
        let hit = seen && self.hold(who).is_some();
        if hit || !self.is_lock() {
            self.blame(caller);
        }
        if hit {
            // It did not release.
            let prev = self.prev;
            let told = self.release(who, caller, false);
            self.prev = prev;
            return told;
        }
        let answer = Answer::NotHeld { queued: false, before: false, other: self.is_shut() };
        Told { answer, given: vec![], named: BTreeSet::new() }
    }

    /// To claim and to renew are one, but that a lock's grant is only claimed by a claim.
    pub(super) fn lengthen(&mut self, who: usize, claims: bool) -> Answer {
        let claims = claims || !self.is_lock();
        let hold = self.hold_mut(who);
        let ours = hold.is_some();
        if let Some(hold) = hold {
            hold.claimed |= claims;
        }
        Answer::Ownership(ours)
    }

    pub(super) fn reshare(&mut self, who: usize, share: Share) -> Told {
        let caller = self.client(who);
        self.blame(caller);
        let (used, size) = (self.used(), self.set.unwrap_or(share.of));
        let alone = |answer| Told { answer, given: vec![], named: BTreeSet::new() };
        let Some(hold) = self.hold_mut(who) else { return alone(Answer::Gone) };
        if share.count > hold.count && used - hold.count + share.count > size {
            return alone(Answer::TooMuch);
        }
        (hold.count, hold.claimed) = (share.count, true);
        let (given, _) = self.serve(caller);
        self.tell(Answer::ChangeReply, given, caller, None)
    }

    pub(super) fn resize(&mut self, size: Option<u64>, caller: usize) -> Told {
        self.blame(caller);
        (self.set, self.facts) = (size, true);
        let (given, _) = self.serve(caller);
        self.tell(Answer::ChangeReply, given, caller, None)
    }

    /// A hold's time is over. Nobody is served before somebody looks.
    pub(super) fn run_out(&mut self, who: usize) {
        if self.hold(who).is_some_and(|hold| !hold.claimed) {
            self.overdue.insert(self.client(who));
        }
        self.holds.retain(|hold| hold.who != who);
    }

    /// One of the keys is gone: name, fence, queue, waiters, size.
    pub(super) fn lose(&mut self, key: usize) {
        match key {
            // A lock's grant is noted beside it.
            0 if self.is_lock() => self.holds.clone().iter().for_each(|hold| self.run_out(hold.who)),
            // With it goes what would have told of a grant that ran out.
            0 => {
                self.holds.clear();
                self.overdue.clear();
            }
            2 => self.queue.clear(),
            3 => {
                self.wishes.clear();
                self.voids.clear();
                self.late.clear();
                (self.prev, self.facts) = (None, false);
                if self.is_lock() {
                    self.overdue.clear();
                    self.holds.iter_mut().for_each(|hold| hold.claimed = true);
                }
            }
            4 => self.set = None,
            _ => {}
        }
    }
}

//! A model of the protocol. One rule covers all kinds: the first waiter that can be notified is granted its share as
//! soon as enough is available.

use std::collections::{BTreeMap, BTreeSet};

use crate::backend::api::Share;
use crate::base::key::Kind;
use crate::base::owner::OwnerId;

/// The client that never subscribes, and so learns of grants only from replies.
pub(super) const UNSUBSCRIBED: usize = 2;

#[derive(Debug, Clone, Copy)]
pub(super) struct Owner {
    pub(super) id: OwnerId,
    pub(super) client: usize,
    pub(super) share: Share,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Hold {
    /// An index into [`Model::owners`]. The model identifies every owner by this index.
    pub(super) owner: usize,
    pub(super) count: u64,
    claimed: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ModelReply {
    OwnerEnded,
    Held {
        unclaimed: bool,
    },
    Busy,
    Queued {
        position: usize,
        requeued: bool,
    },
    /// The reply to a claim or a renewal.
    Ownership(bool),
    Released,
    NotHeld {
        queued: bool,
        before: bool,
        other: bool,
    },
    Changed,
    TooMuch,
    ShareNotHeld,
}

#[derive(Debug)]
pub(super) struct Outcome {
    pub(super) reply: ModelReply,
    /// The owners that received a share in this call, in order.
    pub(super) granted: Vec<usize>,
    /// The calling client's other owners whose holds are listed in the reply.
    pub(super) reported: BTreeSet<usize>,
}

#[derive(Debug)]
pub(super) struct Model {
    kind: Kind,
    pub(super) owners: Vec<Owner>,
    pub(super) holds: Vec<Hold>,
    pub(super) stored_size: Option<u64>,
    /// Waiters, keyed by ticket.
    pub(super) queue: BTreeMap<u64, usize>,
    entries: BTreeSet<usize>,
    tombstones: BTreeSet<usize>,
    prev: Option<usize>,
    /// Whether the waiters hash exists: an owner has waited or has a tombstone, or a size was set.
    has_waiters_hash: bool,
    /// Clients that let a grant expire. They are skipped, because their next grant would probably expire too.
    late: BTreeSet<usize>,
    /// Clients with an expired grant that no script has detected yet.
    overdue: BTreeSet<usize>,
}

impl Model {
    pub(super) fn new(kind: Kind) -> Self {
        Self {
            kind,
            owners: Vec::new(),
            holds: Vec::new(),
            stored_size: None,
            queue: BTreeMap::new(),
            entries: BTreeSet::new(),
            tombstones: BTreeSet::new(),
            prev: None,
            has_waiters_hash: false,
            late: BTreeSet::new(),
            overdue: BTreeSet::new(),
        }
    }

    /// Picks a holder or waiter three times out of four, if there is one. Otherwise picks any owner.
    pub(super) fn pick(&self, number: usize) -> Option<usize> {
        self.one_of(number, self.holds.iter().map(|hold| hold.owner).chain(self.queue.values().copied()))
    }

    /// Like [`Self::pick`], but prefers holders. Half of the time it picks an unclaimed grant, if there is one.
    pub(super) fn pick_holder(&self, number: usize) -> Option<usize> {
        let slow = self.holds.iter().rfind(|hold| !hold.claimed && number % 8 < 4);
        slow.map(|hold| hold.owner).or_else(|| self.one_of(number, self.holds.iter().map(|hold| hold.owner)))
    }

    fn one_of(&self, number: usize, likely: impl Iterator<Item = usize>) -> Option<usize> {
        let likely: Vec<usize> = likely.collect();
        if number.is_multiple_of(4) || likely.is_empty() {
            (!self.owners.is_empty()).then(|| number / 4 % self.owners.len())
        } else {
            Some(likely[number / 4 % likely.len()])
        }
    }

    pub(super) fn hold(&self, owner: usize) -> Option<&Hold> {
        self.holds.iter().find(|hold| hold.owner == owner)
    }

    fn hold_mut(&mut self, owner: usize) -> Option<&mut Hold> {
        self.holds.iter_mut().find(|hold| hold.owner == owner)
    }

    pub(super) fn used(&self) -> u64 {
        self.holds.iter().map(|hold| hold.count).sum()
    }

    fn is_lock(&self) -> bool {
        self.kind == Kind::Lock
    }

    /// Whether this is a held exclusive lock. Other kinds may have room for a waiter even while held.
    fn is_locked(&self) -> bool {
        self.is_lock() && !self.holds.is_empty()
    }

    fn client(&self, owner: usize) -> usize {
        self.owners[owner].client
    }

    fn size(&self, owner: usize) -> u64 {
        self.stored_size.unwrap_or(self.owners[owner].share.capacity)
    }

    fn fits(&self, owner: usize) -> bool {
        self.used() + self.owners[owner].share.count <= self.size(owner)
    }

    /// Whether holds leave nothing free, both for `owner` and for the first waiter.
    fn is_exhausted(&self, owner: usize) -> bool {
        let is_full_for = |owner| self.used() >= self.size(owner);
        let has_one_size = self.kind != Kind::Semaphore || self.stored_size.is_some();
        let is_full_for_head =
            self.queue.values().next().is_none_or(|head| self.entries.contains(head) && is_full_for(*head));
        !self.holds.is_empty() && is_full_for(owner) && (has_one_size || is_full_for_head)
    }

    fn grant(&mut self, owner: usize, claimed: bool) {
        self.holds.push(Hold { owner, count: self.owners[owner].share.count, claimed });
    }

    /// Marks clients with expired grants as late, except the caller, which is evidently alive.
    fn mark_late(&mut self, caller: usize) {
        self.late.extend(std::mem::take(&mut self.overdue).into_iter().filter(|client| *client != caller));
    }

    /// Serves the queue during a call by `caller`. Returns the granted owners, and whether a waiter blocks the queue.
    fn serve(&mut self, caller: usize) -> (Vec<usize>, bool) {
        let mut granted = Vec::new();
        for (ticket, owner) in self.queue.clone() {
            let client = self.client(owner);
            if self.is_locked() {
                return (granted, true);
            } else if !self.entries.contains(&owner) {
                self.queue.remove(&ticket);
            } else if (client == caller || self.is_reachable(client)) && !self.offer(owner, &mut granted) {
                return (granted, true);
            }
        }
        (granted, false)
    }

    fn is_reachable(&self, client: usize) -> bool {
        client != UNSUBSCRIBED && !self.late.contains(&client)
    }

    /// Grants a waiter its share, or returns `false` if it blocks the queue. A waiter that requests more than the total
    /// size is skipped.
    fn offer(&mut self, owner: usize, granted: &mut Vec<usize>) -> bool {
        if self.owners[owner].share.count > self.size(owner) {
            return true;
        } else if !self.fits(owner) {
            return false;
        }
        self.dequeue(owner);
        self.grant(owner, false);
        granted.push(owner);
        true
    }

    fn dequeue(&mut self, owner: usize) -> bool {
        self.entries.remove(&owner);
        let before = self.queue.len();
        self.queue.retain(|_, waiting| *waiting != owner);
        self.queue.len() < before
    }

    /// Builds the expected outcome. A lock's reply reports the holder, and other kinds report all unclaimed grants.
    fn outcome(
        &self,
        reply: ModelReply,
        granted: Vec<usize>,
        caller: usize,
        except: Option<usize>,
    ) -> Outcome {
        let reported =
            self.holds.iter().filter(|hold| self.is_lock() || !hold.claimed).map(|hold| hold.owner);
        let reported =
            reported.filter(|owner| self.client(*owner) == caller && Some(*owner) != except).collect();
        Outcome { reply, granted, reported }
    }

    /// Models an acquire request. `ticket` is the owner's previous ticket. A new waiter has a placeholder ticket until
    /// [`Self::record_ticket`] is called.
    pub(super) fn acquire(&mut self, owner: usize, waits: bool, ticket: Option<u64>) -> Outcome {
        let caller = self.client(owner);
        let without_reports = |reply, granted| Outcome { reply, granted, reported: BTreeSet::new() };
        if self.tombstones.contains(&owner) {
            return without_reports(ModelReply::OwnerEnded, vec![]);
        }
        self.mark_late(caller);
        if let Some(hold) = self.hold(owner) {
            let outcome =
                self.outcome(ModelReply::Held { unclaimed: !hold.claimed }, vec![], caller, Some(owner));
            return if self.is_lock() { without_reports(outcome.reply, outcome.granted) } else { outcome };
        }
        if self.queue.is_empty() && self.fits(owner) {
            self.grant(owner, true);
            return without_reports(ModelReply::Held { unclaimed: false }, vec![owner]);
        }
        let before = self.queue.iter().find(|(_, waiting)| **waiting == owner).map(|(ticket, _)| *ticket);
        if waits {
            self.queue.retain(|_, waiting| *waiting != owner);
            self.queue.insert(ticket.or(before).unwrap_or(u64::MAX), owner);
            self.entries.insert(owner);
        }
        let skips_scan = before.is_none() && self.is_exhausted(owner);
        let (mut granted, blocked) = if skips_scan { (Vec::new(), true) } else { self.serve(caller) };
        if granted.contains(&owner) {
            let outcome = self.outcome(ModelReply::Held { unclaimed: true }, granted, caller, Some(owner));
            return if self.is_lock() { without_reports(outcome.reply, outcome.granted) } else { outcome };
        }
        if waits {
            self.has_waiters_hash = true;
            self.late.remove(&caller);
            let position = self.queue.values().position(|waiting| *waiting == owner).unwrap_or(usize::MAX);
            let requeued = ticket.is_some() && before.is_none();
            return self.outcome(ModelReply::Queued { position, requeued }, granted, caller, Some(owner));
        }
        if !blocked && self.fits(owner) {
            // The caller overtakes waiters that cannot be notified.
            let outcome = self.outcome(ModelReply::Held { unclaimed: false }, vec![], caller, Some(owner));
            self.grant(owner, true);
            granted.push(owner);
            return if self.is_lock() {
                without_reports(outcome.reply, granted)
            } else {
                Outcome { granted, ..outcome }
            };
        }
        self.outcome(ModelReply::Busy, granted, caller, Some(owner))
    }

    /// Records the ticket that the server returned. Returns `false` if it contradicts the order of the queue.
    pub(super) fn record_ticket(&mut self, owner: usize, ticket: u64) -> bool {
        if self.queue.remove(&u64::MAX).is_none() {
            return self.queue.get(&ticket) == Some(&owner);
        }
        let last = self.queue.last_key_value().is_none_or(|(last, _)| *last < ticket);
        self.queue.insert(ticket, owner);
        last
    }

    pub(super) fn release_or_cancel(&mut self, owner: usize, tombstone: bool) -> Outcome {
        let caller = self.client(owner);
        self.mark_late(caller);
        if self.hold(owner).is_some() {
            return self.release(owner, caller, tombstone);
        }
        let reply = ModelReply::NotHeld {
            queued: self.dequeue(owner),
            before: self.prev == Some(owner),
            other: self.is_locked(),
        };
        self.write_tombstone(owner, tombstone);
        let (granted, _) = self.serve(caller);
        self.outcome(reply, granted, caller, Some(owner))
    }

    fn write_tombstone(&mut self, owner: usize, tombstone: bool) {
        if tombstone {
            self.tombstones.insert(owner);
            self.has_waiters_hash = true;
        }
    }

    fn release(&mut self, owner: usize, caller: usize, tombstone: bool) -> Outcome {
        let unclaimed = self.is_lock() && self.holds.iter().any(|hold| !hold.claimed);
        if self.has_waiters_hash || unclaimed || !self.entries.is_empty() {
            self.prev = Some(owner);
            self.has_waiters_hash = true;
        }
        self.holds.retain(|hold| hold.owner != owner);
        self.write_tombstone(owner, tombstone);
        let (granted, _) = self.serve(caller);
        let reported = granted.iter().copied().filter(|owner| self.client(*owner) == caller).collect();
        Outcome { reply: ModelReply::Released, granted, reported }
    }

    /// Models a forced release. `seen` is `true` if the request carries the hold's token.
    pub(super) fn evict(&mut self, owner: usize, caller: usize, seen: bool) -> Outcome {
        let hit = seen && self.hold(owner).is_some();
        if hit || !self.is_lock() {
            self.mark_late(caller);
        }
        if hit {
            // A forced release is not recorded as the owner's own release.
            let prev = self.prev;
            let outcome = self.release(owner, caller, false);
            self.prev = prev;
            return outcome;
        }
        let reply = ModelReply::NotHeld { queued: false, before: false, other: self.is_locked() };
        Outcome { reply, granted: vec![], reported: BTreeSet::new() }
    }

    /// Models a claim or a renewal. They differ only for an exclusive lock, where a renewal does not claim a grant.
    pub(super) fn extend(&mut self, owner: usize, claims: bool) -> ModelReply {
        let claims = claims || !self.is_lock();
        let hold = self.hold_mut(owner);
        let held = hold.is_some();
        if let Some(hold) = hold {
            hold.claimed |= claims;
        }
        ModelReply::Ownership(held)
    }

    pub(super) fn change_share(&mut self, owner: usize, share: Share) -> Outcome {
        let caller = self.client(owner);
        self.mark_late(caller);
        let used = self.used();
        let size = self.stored_size.unwrap_or(share.capacity);
        let without_reports = |reply| Outcome { reply, granted: vec![], reported: BTreeSet::new() };
        let Some(hold) = self.hold_mut(owner) else { return without_reports(ModelReply::ShareNotHeld) };
        if share.count > hold.count && used - hold.count + share.count > size {
            return without_reports(ModelReply::TooMuch);
        }
        hold.count = share.count;
        hold.claimed = true;
        let (granted, _) = self.serve(caller);
        self.outcome(ModelReply::Changed, granted, caller, None)
    }

    pub(super) fn resize(&mut self, size: Option<u64>, caller: usize) -> Outcome {
        self.mark_late(caller);
        self.stored_size = size;
        self.has_waiters_hash = true;
        let (granted, _) = self.serve(caller);
        self.outcome(ModelReply::Changed, granted, caller, None)
    }

    /// Expires a hold. No waiter is served until the next script runs.
    pub(super) fn expire_hold(&mut self, owner: usize) {
        if self.hold(owner).is_some_and(|hold| !hold.claimed) {
            self.overdue.insert(self.client(owner));
        }
        self.holds.retain(|hold| hold.owner != owner);
    }

    /// Deletes a key. `key` is 0 for the name, 1 for the fence, 2 for the queue, 3 for the waiters and 4 for the size.
    pub(super) fn delete_key(&mut self, key: usize) {
        match key {
            // A lock's grant is recorded in the waiters hash, so its expiry is still noticed.
            0 if self.is_lock() => self.holds.clone().iter().for_each(|hold| self.expire_hold(hold.owner)),
            // Other kinds record grants in this key, so expired grants go unnoticed.
            0 => {
                self.holds.clear();
                self.overdue.clear();
            }
            2 => self.queue.clear(),
            3 => {
                self.entries.clear();
                self.tombstones.clear();
                self.late.clear();
                self.prev = None;
                self.has_waiters_hash = false;
                if self.is_lock() {
                    self.overdue.clear();
                    self.holds.iter_mut().for_each(|hold| hold.claimed = true);
                }
            }
            4 => self.stored_size = None,
            _ => {}
        }
    }
}

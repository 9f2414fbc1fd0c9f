//! The holds and the queue of one name. All times are on the store's clock.

use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use super::link::Link;
use super::numbers::Numbers;
use crate::backend::api::{BackendError, Found, HoldSummary, Ownership, Result, Share, Ticket};
use crate::base::{Kind, Moment, OwnerId, ServerTime};
use crate::types::{Busy, ClientHolder, Holder, Remaining, SeenHold};

/// How long a server remembers that a latch has opened.
const OPENING_TTL: Duration = Duration::from_secs(120);

pub(super) struct Hold {
    pub(super) owner: OwnerId,
    pub(super) share: u64,
    /// The sequence number of the last change of the share.
    pub(super) share_change: u64,
    pub(super) token: u64,
    pub(super) since: Moment,
    pub(super) end: Moment,
    pub(super) lease: Duration,
    pub(super) holder_info: String,
    pub(super) unclaimed: bool,
    /// The value that an election's leader has proclaimed.
    pub(super) value: Option<Arc<str>>,
    pub(super) number: Option<u16>,
    pub(super) stop_reason: Option<String>,
}

impl Hold {
    /// Extends the hold to `end`, and never shortens it.
    pub(super) fn extend(&mut self, end: Moment, now: Moment) -> Ownership {
        self.end = self.end.max(end);
        Ownership::Held { token: self.token, remaining: self.end.since(now), number: self.number }
    }

    pub(super) fn holder(&self, now: Moment) -> ClientHolder {
        ClientHolder {
            owner: self.owner.to_string(),
            token: self.token,
            since: Some(ServerTime(self.since.as_micros())),
            lease: Some(self.lease),
            observed_at: ServerTime(now.as_micros()),
            holder_info: self.holder_info.clone(),
        }
    }
}

/// An owner that requests a share.
pub(super) struct Waiter {
    pub(super) owner: OwnerId,
    pub(super) link: Arc<Link>,
    pub(super) share: Share,
    pub(super) lease: Duration,
    pub(super) claim_lease: Duration,
    pub(super) holder_info: String,
    pub(super) since: Moment,
}

/// A closed latch.
pub(super) struct Latch {
    pub(super) count: u64,
    /// Waiters with a lower ticket waited for an earlier latch.
    pub(super) closed_at: Ticket,
    pub(super) end: Moment,
}

/// The last token of a name, which is only stored if the store's own counter does not cover it.
#[derive(Default)]
pub(super) struct Counter {
    pub(super) last: u64,
    /// A client with plain tokens has used the counter, so it must never be dropped.
    pub(super) is_plain: bool,
}

pub(super) struct Entry {
    /// Only meaningful while the name is [in use](Self::is_in_use).
    pub(super) kind: Kind,
    pub(super) holds: Vec<Hold>,
    /// A hold that was released before its minimum time, and blocks the lock until its end.
    pub(super) resting: Option<Hold>,
    pub(super) latch: Option<Latch>,
    /// The highest ticket whose latch has opened, and until when that is remembered.
    opened: Option<(Ticket, Moment)>,
    /// Sorted by ticket.
    pub(super) queue: Vec<(Ticket, Waiter)>,
    /// A semaphore's size after `resize`.
    pub(super) size: Option<u64>,
    /// The capacity that the latest holder requested.
    pub(super) requested_size: u64,
    pub(super) counter: Counter,
    pub(super) numbers: Numbers,
    /// The clients to notify of the next change, and until when.
    pub(super) watchers: Vec<(Uuid, Moment)>,
}

impl Entry {
    pub(super) fn new() -> Self {
        Self {
            kind: Kind::Lock,
            holds: Vec::new(),
            resting: None,
            latch: None,
            opened: None,
            queue: Vec::new(),
            size: None,
            requested_size: 0,
            counter: Counter::default(),
            numbers: Numbers::default(),
            watchers: Vec::new(),
        }
    }

    /// Removes everything that has ended by `now`.
    pub(super) fn expire(&mut self, now: Moment) {
        for hold in self.holds.extract_if(.., |hold| hold.end <= now) {
            self.numbers.free(hold.number, hold.end);
        }
        self.numbers.expire(now);
        self.resting.take_if(|hold| hold.end <= now);
        self.opened.take_if(|(_, end)| *end <= now);
        if self.latch.as_ref().is_some_and(|latch| latch.end <= now) {
            self.open_latch(now);
        }
        self.watchers.retain(|(_, end)| *end > now);
    }

    /// Returns a value that changes whenever a watcher would see a different state.
    pub(super) fn version(&self) -> impl PartialEq + use<> {
        let holder = self.holds.first().map(|hold| (hold.token, hold.unclaimed, hold.value.clone()));
        (self.is_in_use().then_some(self.kind), self.has_record(), holder)
    }

    /// Returns whether a server would have a record for the name.
    pub(super) fn has_record(&self) -> bool {
        !self.holds.is_empty() || self.resting.is_some() || self.latch.is_some()
    }

    /// Removes the record, and returns its holds.
    pub(super) fn take_record(&mut self, now: Moment) -> Vec<Hold> {
        self.holds.iter().for_each(|hold| self.numbers.free(hold.number, now));
        self.resting = None;
        self.latch = None;
        std::mem::take(&mut self.holds)
    }

    pub(super) fn is_in_use(&self) -> bool {
        self.has_record() || !self.queue.is_empty()
    }

    /// Returns whether the entry has nothing to remember. Every later token exceeds `floor` anyway.
    pub(super) fn is_disposable(&self, floor: u64) -> bool {
        !self.is_in_use()
            && self.watchers.is_empty()
            && self.opened.is_none()
            && self.size.is_none()
            && self.numbers.is_unused()
            && !self.counter.is_plain
            && self.counter.last <= floor
    }

    /// Reserves the name for `kind`, or fails if another kind uses it.
    pub(super) fn use_as(&mut self, kind: Kind) -> Result<()> {
        if self.kind != kind && self.is_in_use() {
            return Err(BackendError::other_kind(self.kind, kind));
        }
        self.kind = kind;
        Ok(())
    }

    pub(super) fn hold(&mut self, owner: OwnerId) -> Option<&mut Hold> {
        self.holds.iter_mut().find(|hold| hold.owner == owner)
    }

    /// Returns what an owner of `kind` finds in place of its hold.
    pub(super) fn found(&self, kind: Kind) -> Found {
        match self.kind {
            _ if !self.has_record() => Found::Absent,
            other if other != kind || self.resting.is_some() => Found::Foreign,
            Kind::Lock => Found::Other,
            _ => Found::Absent,
        }
    }

    /// Returns the sum of the shares, or a latch's count.
    pub(super) fn used(&self) -> u64 {
        let shares = self.holds.iter().chain(&self.resting).map(|hold| hold.share);
        shares.chain(self.latch.iter().map(|latch| latch.count)).sum()
    }

    pub(super) fn capacity(&self, share: Share) -> u64 {
        self.size.filter(|_| self.kind == Kind::Semaphore).unwrap_or(share.capacity)
    }

    pub(super) fn fits(&self, share: Share) -> bool {
        if self.kind == Kind::NumberedPermits {
            return self.numbers.has_free(share.capacity);
        }
        self.used() + self.room_for(share) <= self.capacity(share)
    }

    /// Returns how much must be free for a waiter to proceed. One that waits until a lock is free needs all of it,
    /// although it takes nothing.
    fn room_for(&self, share: Share) -> u64 {
        if self.kind == Kind::Lock { Share::LOCK.count } else { share.count }
    }

    /// Opens the latch, if there is one, for the waiters in the queue.
    pub(super) fn open_latch(&mut self, now: Moment) {
        if self.latch.take().is_some()
            && let Some(&(last, _)) = self.queue.last()
        {
            self.mark_opened(last, now);
        }
    }

    /// Lets the waiters of a latch pass, up to `ticket`.
    pub(super) fn mark_opened(&mut self, ticket: Ticket, now: Moment) {
        let highest = self.opened.map_or(ticket, |(earlier, _)| earlier.max(ticket));
        self.opened = Some((highest, now + OPENING_TTL));
    }

    fn has_opened_for(&self, ticket: Ticket) -> bool {
        self.opened.is_some_and(|(highest, _)| ticket <= highest)
    }

    /// Returns whether the latch at which `ticket` was issued is gone, and is not known to have opened.
    pub(super) fn has_vanished_for(&self, ticket: Ticket) -> bool {
        self.latch.as_ref().is_none_or(|latch| ticket < latch.closed_at) && !self.has_opened_for(ticket)
    }

    pub(super) fn position(&self, owner: OwnerId) -> Option<usize> {
        self.queue.iter().position(|(_, waiter)| waiter.owner == owner)
    }

    /// Removes an owner from the queue, and returns its ticket.
    pub(super) fn dequeue(&mut self, owner: OwnerId) -> Option<Ticket> {
        self.position(owner).map(|position| self.queue.remove(position).0)
    }

    /// Removes the waiters that can proceed, in queue order. The first share that does not fit blocks those behind
    /// it, which the second result reports. Waiters of disconnected clients are skipped and keep their tickets.
    pub(super) fn admit(&mut self) -> (Vec<Waiter>, bool) {
        let mut used = self.used();
        let mut admitted = Vec::new();
        let mut blocked = false;
        let mut complete = 0;
        let mut parties = 0;
        for (position, (ticket, waiter)) in self.queue.iter().enumerate() {
            let count = waiter.share.count;
            let capacity = self.capacity(waiter.share);
            // A share that needs a resize does not block the others.
            if !waiter.link.is_connected() || count > capacity {
                continue;
            }
            let may_proceed = match self.kind {
                Kind::Latch => self.has_opened_for(*ticket),
                _ => used + self.room_for(waiter.share) <= capacity,
            };
            if !may_proceed {
                blocked = true;
                break;
            }
            used += count;
            // A barrier lets only complete groups through. The first party of each group decides its size.
            if parties == 0 {
                parties = if self.kind == Kind::Barrier { capacity } else { 1 };
            }
            admitted.push(position);
            parties -= 1;
            if parties == 0 {
                complete = admitted.len();
            }
        }
        let positions = admitted[..complete].iter().enumerate();
        (positions.map(|(removed, position)| self.queue.remove(position - removed).1).collect(), blocked)
    }

    /// Removes the first connected waiter for a numbered permit, if a number is free for it. Otherwise returns whether
    /// there is such a waiter.
    pub(super) fn admit_one(&mut self) -> Result<Waiter, bool> {
        let position = self.queue.iter().position(|(_, waiter)| waiter.link.is_connected()).ok_or(false)?;
        if self.fits(self.queue[position].1.share) { Ok(self.queue.remove(position).1) } else { Err(true) }
    }

    /// Describes the hold that ends first. If nothing has an expiry, the waiter should recheck after `otherwise`.
    pub(super) fn busy(&self, now: Moment, otherwise: Duration) -> Busy {
        let first = self.holds.iter().min_by_key(|hold| hold.end);
        let (end, holder) = match (first, &self.resting, &self.latch) {
            (Some(hold), ..) => (hold.end, Some(Holder::Client(hold.holder(now)))),
            (_, Some(hold), _) => (hold.end, Some(Holder::Resting(hold.holder(now)))),
            (.., Some(latch)) => (latch.end, Some(Holder::Several)),
            _ if self.kind == Kind::Lock => return Busy::new(Remaining::Undecided, None),
            _ => (Moment::NEVER, None),
        };
        Busy::new(Remaining::For(if end == Moment::NEVER { otherwise } else { end.since(now) }), holder)
    }

    /// Returns `None` unless there are several holds.
    pub(super) fn hold_summary(&self, now: Moment) -> Option<HoldSummary> {
        let oldest = self.holds.iter().min_by_key(|hold| hold.token).filter(|_| self.holds.len() > 1)?;
        let newest_token = self.holds.iter().map(|hold| hold.token).max()?;
        Some(HoldSummary { count: self.holds.len(), newest_token, oldest: oldest.holder(now) })
    }

    /// Describes what blocks a request for `share` that has left `position` in the queue, unless it could proceed now.
    pub(super) fn blocker_of(&self, share: Share, position: usize, now: Moment) -> Option<Busy> {
        let is_blocked = position > 0 && !self.queue.is_empty() || !self.fits(share);
        let has_smaller_holders = self.used() < share.count.saturating_mul(self.holds.len() as u64);
        let mut busy = self.busy(now, Duration::ZERO);
        if self.kind != Kind::Lock && self.holds.is_empty() {
            // A paused semaphore has no hold that could expire.
            busy.remaining = Remaining::NoExpiry;
        }
        is_blocked.then(|| Busy { place: Some(position as u64 + 1), has_smaller_holders, ..busy })
    }

    pub(super) fn seen(&self, hold: &Hold, now: Moment) -> SeenHold {
        SeenHold {
            holder: hold.holder(now),
            remaining: Remaining::For(hold.end.since(now)),
            waiters: self.queue.len() as u64,
            share: hold.share,
            number: hold.number,
            stop_reason: hold.stop_reason.clone(),
        }
    }
}

//! The state of a store: its clock, clients and names.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use uuid::Uuid;

use super::entry::{Entry, Hold, Waiter};
use super::jobs::Jobs;
use super::link::Link;
use crate::backend::api::{Grant, Push, TOMBSTONE_TTL, Ticket};
use crate::base::{Clock, Keys, Kind, Moment, OwnerId, ServerTime};

/// The time at which a store's clock starts: 2026-01-01T00:00:00Z.
const EPOCH: Moment = Moment::from_micros(1_767_225_600_000_000);

/// The size below which no sweep runs.
const MIN_SWEEP: usize = 64;

/// A store. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Memory(Arc<Mutex<State>>);

impl Memory {
    /// Runs one atomic step, and then delivers its pushes. Their handlers may call back into the store.
    pub(super) fn step<T>(&self, step: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.0.lock();
        state.shared.tick();
        let result = step(&mut state);
        if state.size() > state.sweep_above.max(MIN_SWEEP) {
            state.sweep();
        }
        let pushes = std::mem::take(&mut state.shared.pushes);
        drop(state);
        for (link, push) in pushes {
            link.pushes.notify(push);
        }
        result
    }
}

#[derive(Default)]
pub(super) struct State {
    pub(super) entries: HashMap<Arc<str>, Entry>,
    pub(super) shared: Shared,
    sweep_above: usize,
}

impl State {
    /// Runs `step` on the entry of a name. An entry exists only while it has something to remember.
    pub(super) fn with_entry<T>(
        &mut self,
        keys: &Keys,
        step: impl FnOnce(&mut Entry, &mut Shared) -> T,
    ) -> T {
        let entry = self.entries.entry(keys.shared_name()).or_insert_with(Entry::new);
        entry.expire(self.shared.now);
        let watched = (!entry.watchers.is_empty()).then(|| entry.version());
        let result = step(entry, &mut self.shared);
        if watched.is_some_and(|version| version != entry.version()) {
            for (client, _) in entry.watchers.drain(..) {
                self.shared.push(client, Push::Changed(vec![keys.name().to_owned()]));
            }
        }
        if entry.is_disposable(self.shared.token_floor()) {
            self.entries.remove(keys.name());
        }
        result
    }

    /// Drops what has expired under names that are no longer used. The next sweep follows when the store has doubled.
    pub(super) fn sweep(&mut self) {
        let now = self.shared.now;
        let floor = self.shared.token_floor();
        self.entries.retain(|_, entry| {
            entry.expire(now);
            !entry.is_disposable(floor)
        });
        self.shared.finished.retain(|_, (_, end)| *end > now);
        self.shared.jobs.sweep(ServerTime(now.as_micros()));
        self.sweep_above = 2 * self.size();
    }

    /// Returns the number of items that a sweep examines.
    pub(super) fn size(&self) -> usize {
        self.entries.len() + self.shared.finished.len() + self.shared.jobs.len()
    }

    /// Removes a client from every queue.
    pub(super) fn remove_waiters_of(&mut self, client: Uuid) {
        for entry in self.entries.values_mut() {
            entry.queue.retain(|(_, waiter)| waiter.owner.client != client);
        }
    }
}

pub(super) struct Client {
    pub(super) link: Arc<Link>,
    /// This client was disconnected individually.
    pub(super) disconnected: bool,
    pub(super) unreachable_since: Moment,
}

/// Why an owner's late acquire request must not join a queue.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Finished {
    Tombstone,
    PassedBarrier,
}

/// The state that does not belong to one name.
pub(super) struct Shared {
    /// The time of the current step.
    pub(super) now: Moment,
    /// The clock that the store follows, and its reading at the last step.
    clock: Option<(Clock, Moment)>,
    pub(super) clients: HashMap<Uuid, Client>,
    /// The whole store is disconnected.
    pub(super) is_down: bool,
    pub(super) requests: u64,
    pub(super) finished: HashMap<OwnerId, (Finished, Moment)>,
    pub(super) jobs: Jobs,
    /// One counter serves all names, so that an unused name needs no memory even while the clock is paused.
    last_token: u64,
    last_ticket: u64,
    pushes: Vec<(Arc<Link>, Push)>,
}

impl Default for Shared {
    fn default() -> Self {
        Self {
            now: EPOCH,
            clock: None,
            clients: HashMap::new(),
            is_down: false,
            requests: 0,
            finished: HashMap::new(),
            jobs: Jobs::default(),
            last_token: 0,
            last_ticket: 0,
            pushes: Vec::new(),
        }
    }
}

impl Shared {
    fn tick(&mut self) {
        if let Some((clock, last)) = &mut self.clock {
            let reading = clock.now();
            self.now = self.now + reading.since(*last);
            *last = reading;
        }
    }

    /// Continues the store's time on another clock.
    pub(super) fn follow(&mut self, clock: &Clock) {
        self.clock = Some((clock.clone(), clock.now()));
    }

    /// Queues a push for the end of the step. It is lost if the client is not connected.
    pub(super) fn push(&mut self, client: Uuid, push: Push) {
        if let Some(Client { link, .. }) = self.clients.get(&client).filter(|to| to.link.is_connected()) {
            self.pushes.push((link.clone(), push));
        }
    }

    /// Sends `push` once to each client that has a waiter in `entry`.
    pub(super) fn push_to_waiters(&mut self, entry: &Entry, push: &Push) {
        let mut clients: Vec<_> = entry.queue.iter().map(|(_, waiter)| waiter.owner.client).collect();
        clients.sort_unstable();
        clients.dedup();
        for client in clients {
            self.push(client, push.clone());
        }
    }

    pub(super) fn finish(&mut self, owner: OwnerId, how: Finished, remember_for: Duration) {
        self.finished.insert(owner, (how, self.now + remember_for));
    }

    pub(super) fn finished(&self, owner: OwnerId) -> Option<Finished> {
        self.finished.get(&owner).filter(|(_, end)| *end > self.now).map(|(how, _)| *how)
    }

    pub(super) fn new_ticket(&mut self) -> Ticket {
        self.last_ticket += 1;
        Ticket(self.last_ticket)
    }

    /// Returns a number that every later clock-based token exceeds.
    pub(super) fn token_floor(&self) -> u64 {
        self.last_token.max(self.now.as_micros())
    }

    /// Issues a token that exceeds `above` and every earlier token of the name.
    pub(super) fn new_token(&mut self, entry: &mut Entry, plain: bool, above: u64) -> u64 {
        let counter = &mut entry.counter;
        counter.last = counter.last.max(above) + 1;
        counter.is_plain |= plain;
        if !plain {
            self.last_token = self.token_floor() + 1;
            counter.last = counter.last.max(self.last_token);
        }
        counter.last
    }

    /// Gives `waiter` a hold and returns its token and length. Without `holder_info`, the hold is an unclaimed grant.
    /// A waiter that only passes gets no hold, and the token 0.
    pub(super) fn start_hold(
        &mut self,
        entry: &mut Entry,
        waiter: &Waiter,
        holder_info: Option<&str>,
    ) -> (u64, Duration) {
        let length = if holder_info.is_some() { waiter.lease } else { waiter.claim_lease.min(waiter.lease) };
        if entry.kind == Kind::Barrier {
            self.finish(waiter.owner, Finished::PassedBarrier, TOMBSTONE_TTL);
        }
        if !waiter.share.is_hold() {
            return (0, length);
        }
        let token = self.new_token(entry, waiter.link.plain_tokens, 0);
        entry.requested_size = waiter.share.capacity;
        let number = if entry.kind == Kind::NumberedPermits {
            entry.numbers.take(waiter.share.capacity)
        } else {
            None
        };
        entry.holds.push(Hold {
            owner: waiter.owner,
            share: waiter.share.count,
            share_change: 0,
            token,
            since: self.now,
            end: self.now + length,
            lease: waiter.lease,
            holder_info: holder_info.unwrap_or_default().to_owned(),
            unclaimed: holder_info.is_none(),
            value: None,
            number,
            stop_reason: None,
        });
        (token, length)
    }

    /// Grants the waiters that fit, and notifies all except `caller`.
    pub(super) fn hand_over(&mut self, entry: &mut Entry, keys: &Keys, caller: Option<OwnerId>) -> HandOver {
        let mut to_caller = None;
        let mut grant = |entry: &mut Entry, waiter: Waiter| {
            let (token, remaining) = self.start_hold(entry, &waiter, None);
            let owner = waiter.owner;
            if Some(owner) == caller {
                to_caller = Some((token, remaining));
            } else {
                let lock = keys.name().to_owned();
                let grant = Grant { lock, kind: entry.kind, owner, token, remaining, stamp: None };
                self.push(owner.client, Push::Grants(vec![grant]));
            }
        };
        let blocked = if entry.kind == Kind::NumberedPermits {
            loop {
                match entry.admit_one() {
                    Ok(waiter) => grant(entry, waiter),
                    Err(blocked) => break blocked,
                }
            }
        } else {
            let (admitted, blocked) = entry.admit();
            for waiter in admitted {
                grant(entry, waiter);
            }
            blocked
        };
        HandOver { to_caller, blocked }
    }
}

pub(super) struct HandOver {
    /// The token and length of the caller's grant.
    pub(super) to_caller: Option<(u64, Duration)>,
    /// A connected waiter's share does not fit.
    pub(super) blocked: bool,
}

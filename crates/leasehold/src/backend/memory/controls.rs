//! What a test can do to a store, and read from it, without a client.

use std::sync::atomic::Ordering;
use std::time::Duration;

use leasehold_fencing::{Token, layout};
use uuid::Uuid;

use super::entry::{Entry, Hold};
use super::jobs::Jobs;
use super::state::{Memory, Shared, State};
use crate::backend::api::{Locks, Push};
use crate::base::{Keys, Kind, OwnerId, holder_info};
use crate::types::SeenHold;
use crate::types::limits::RW_CAPACITY;

/// How long the waiters of a disconnected client stay queued. They can queue again with their tickets.
const WAITER_GRACE: Duration = Duration::from_secs(60);

impl Memory {
    /// Runs `step` on the entry of a full name. An invalid name yields the default result.
    fn with_name<T: Default>(&self, name: &str, step: impl FnOnce(&mut Entry, &mut Shared, &Keys) -> T) -> T {
        let Ok(keys) = Keys::new("", name) else { return T::default() };
        self.step(|state| state.with_entry(&keys, |entry, shared| step(entry, shared, &keys)))
    }

    pub(crate) fn expire(&self, name: &str) -> bool {
        self.with_name(name, |entry, shared, keys| {
            let existed = entry.has_record();
            entry.open_latch(shared.now);
            for Hold { owner, .. } in entry.take_record(shared.now) {
                shared.push(owner.client, Push::Expired(owner));
            }
            shared.hand_over(entry, keys, None);
            existed
        })
    }

    pub(crate) fn steal(&self, name: &str, lease: Duration) -> Option<Token> {
        self.with_name(name, |entry, shared, keys| {
            let share = match entry.kind {
                _ if entry.holds.is_empty() => return None,
                Kind::RwLock => RW_CAPACITY,
                Kind::Semaphore => entry.size.unwrap_or(entry.requested_size),
                _ => 1,
            };
            let evicted = if entry.kind == Kind::NumberedPermits {
                vec![entry.holds.remove(0)]
            } else {
                entry.take_record(shared.now)
            };
            let number = evicted.first().and_then(|hold| hold.number);
            for Hold { owner, token, .. } in evicted {
                shared.push(owner.client, Push::Evicted { lock: keys.name().to_owned(), owner, token });
            }
            let owner = OwnerId { client: Uuid::new_v4(), count: 1 };
            let token = shared.new_token(entry, entry.counter.is_plain, 0);
            entry.holds.push(Hold {
                owner,
                share,
                share_change: 0,
                token,
                since: shared.now,
                end: shared.now + lease,
                lease,
                holder_info: holder_info::encode("thief"),
                unclaimed: false,
                value: None,
                number,
                stop_reason: None,
            });
            // The new hold may end before the time at which the waiters plan to recheck.
            let stolen = keys.shared_name();
            shared.push_to_waiters(entry, &Push::MissedFor(Locks::new(move |keys| keys.name() == &*stolen)));
            let resource = number.map_or_else(|| keys.resource(), |number| keys.numbered_resource(number));
            Some(Token::known(resource, token, owner.holder()))
        })
    }

    pub(crate) fn delete(&self, name: &str) -> bool {
        self.with_name(name, |entry, shared, keys| {
            let existed = entry.has_record();
            for hold in entry.take_record(shared.now) {
                shared.push(hold.owner.client, Push::Changed(vec![keys.name().to_owned()]));
            }
            existed
        })
    }

    pub(crate) fn clear(&self) {
        self.step(|State { entries, shared, .. }| {
            entries.clear();
            shared.finished.clear();
            shared.jobs = Jobs::default();
            for client in shared.clients.keys().copied().collect::<Vec<_>>() {
                shared.push(client, Push::Missed);
            }
        });
    }

    /// Connects or disconnects one client. Returns `false` if it is closed or belongs to another store.
    pub(crate) fn set_connected(&self, client: Uuid, connected: bool) -> bool {
        self.step(|state| {
            let known = state.shared.clients.get_mut(&client).map(|client| client.disconnected = !connected);
            update_links(state);
            known.is_some()
        })
    }

    pub(crate) fn set_down(&self, is_down: bool) {
        self.step(|state| {
            state.shared.is_down = is_down;
            update_links(state);
        });
    }

    pub(crate) fn holds(&self, name: &str) -> Vec<SeenHold> {
        self.with_name(name, |entry, shared, _| {
            entry.holds.iter().map(|hold| entry.seen(hold, shared.now)).collect()
        })
    }

    pub(crate) fn waiters(&self, name: &str) -> usize {
        self.with_name(name, |entry, _, _| entry.queue.len())
    }

    pub(crate) fn requests(&self) -> u64 {
        self.step(|state| state.shared.requests)
    }

    pub(crate) fn names(&self) -> Vec<String> {
        let mut names: Vec<_> = self.step(|state| {
            state.sweep();
            let used = state.entries.iter().filter(|(_, entry)| entry.is_in_use());
            used.filter_map(|(key, _)| layout::name_of(key).map(str::to_owned)).collect()
        });
        names.sort_unstable();
        names
    }
}

/// Applies a change of the store's or a client's connection.
fn update_links(state: &mut State) {
    let Shared { now, is_down, .. } = state.shared;
    let mut reconnected = Vec::new();
    for (id, client) in &mut state.shared.clients {
        let unreachable = is_down || client.disconnected;
        match (client.link.unreachable.swap(unreachable, Ordering::SeqCst), unreachable) {
            (false, true) => client.unreachable_since = now,
            (true, false) => {
                reconnected.push((*id, client.link.clone(), now.since(client.unreachable_since)));
            }
            _ => {}
        }
    }
    for (id, link, outage) in reconnected {
        if outage >= WAITER_GRACE {
            state.remove_waiters_of(id);
        }
        state.shared.push(id, Push::Missed);
        link.changed.notify_waiters();
    }
}

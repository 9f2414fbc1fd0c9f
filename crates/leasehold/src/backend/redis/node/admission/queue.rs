//! The requests that wait for room in one window, and their order.
//!
//! Continuations go first. New calls are queued by name, as FQ-CoDel queues packets by flow. A name that
//! still has calls after its turn is *hot*, and the hot names take turns. While other names wait too, each of the two
//! classes gets every second turn.

use std::collections::HashMap;

use crate::backend::api::{Admit, Priority};
use crate::base::{Arrival, Keys, LocalQueue, Moment};

pub(super) struct Queue<T> {
    continuations: LocalQueue<T>,
    new_calls: HashMap<Keys, Name<T>>,
    /// The names that have not had a turn, by the arrival of their first call.
    cold_names: LocalQueue<Keys>,
    /// The other names, by their latest turn.
    hot_names: LocalQueue<Keys>,
    /// The number of new calls that have been taken. Cold and hot names alternate.
    taken: u64,
}

struct Name<T> {
    calls: LocalQueue<T>,
    is_hot: bool,
    /// The name's position in `cold_names` or `hot_names`.
    position: Arrival,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Self {
            continuations: LocalQueue::default(),
            new_calls: HashMap::new(),
            cold_names: LocalQueue::default(),
            hot_names: LocalQueue::default(),
            taken: 0,
        }
    }
}

impl<T> Queue<T> {
    pub(super) fn is_empty(&self) -> bool {
        self.continuations.is_empty() && self.new_calls.is_empty()
    }

    pub(super) fn has_continuations(&self) -> bool {
        !self.continuations.is_empty()
    }

    pub(super) fn push(&mut self, Admit { keys, priority, arrival }: Admit<'_>, request: T) {
        if priority == Priority::Continuation {
            return self.continuations.push(arrival, request);
        }
        let name = self.new_calls.entry(keys.clone()).or_insert_with(|| {
            self.cold_names.push(arrival, keys.clone());
            Name { calls: LocalQueue::default(), is_hot: false, position: arrival }
        });
        name.calls.push(arrival, request);
    }

    /// Removes a request whose call has ended, if it is still queued.
    pub(super) fn give_up(&mut self, Admit { keys, priority, arrival }: Admit<'_>, now: Moment) -> Option<T> {
        if priority == Priority::Continuation {
            // Some of these belong to background tasks, which never give up, so they stay in order.
            return self.continuations.remove(arrival);
        }
        let name = self.new_calls.get_mut(keys)?;
        let request = name.calls.give_up(arrival, now);
        if name.calls.is_empty() {
            if name.is_hot {
                self.hot_names.remove(name.position);
            } else {
                self.cold_names.give_up(name.position, now);
            }
            self.new_calls.remove(keys);
        }
        request
    }

    pub(super) fn pop_continuation(&mut self, now: Moment) -> Option<T> {
        self.continuations.pop(now)
    }

    pub(super) fn pop(&mut self, now: Moment) -> Option<T> {
        self.pop_continuation(now).or_else(|| self.pop_new(now))
    }

    fn pop_new(&mut self, now: Moment) -> Option<T> {
        let takes_hot_name =
            self.cold_names.is_empty() || (self.taken % 2 == 1 && !self.hot_names.is_empty());
        let keys = if takes_hot_name { self.hot_names.pop(now) } else { self.cold_names.pop(now) }?;
        self.taken += 1;
        let name = self.new_calls.get_mut(&keys)?;
        let request = name.calls.pop(now);
        if name.calls.is_empty() {
            self.new_calls.remove(&keys);
        } else {
            name.is_hot = true;
            name.position = Arrival::at(now);
            self.hot_names.push(name.position, keys);
        }
        request
    }
}

//! Lets a client's concurrent tries for one exclusive lock share a request. At most one of them could win.
//!
//! A try that meets no other is a *sender* at once. Tries that begin during its request are *followers*, and form the next *group*.
//! They cannot use the reply to that request, which may describe a hold that had ended before they began. One of them therefore becomes
//! the sender of the group. That closes the group, so later tries form a new one.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::base::{Clock, Keys, Moment};
use crate::types::{Busy, Error};

/// How long a group waits for a sender, which may be slow or no longer polled, before one more of its followers sends.
///
/// The time doubles with each further sender, so that a stalled server gets few requests.
const TAKEOVER_DELAY: Duration = Duration::from_millis(100);

/// The groups that a try can still join.
#[derive(Default, Clone)]
pub(crate) struct SharedTries(Arc<Mutex<HashMap<TryTerms, Weak<Group>>>>);

/// What the tries of a group have in common, so that the result and the duration of one request suit all of them.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct TryTerms {
    pub(crate) keys: Keys,
    pub(crate) has_time_limit: bool,
    /// The request precedes new calls on an overloaded server.
    pub(crate) has_priority: bool,
}

/// The result of all followers in a group.
#[derive(Clone)]
pub(crate) struct Answer {
    pub(crate) result: Result<Busy, Error>,
    /// `false` if the sender has failed while it waited for a connection or for room.
    pub(crate) was_sent: bool,
}

pub(crate) enum Role {
    Sender(Sender),
    Follower(Follower),
}

/// How the wait of a follower ends.
pub(crate) enum Followed {
    Answered(Answer),
    Promoted(Sender),
}

/// A try that sends its request. Dropping it lets the next tries send, unless they have an answer. The default has no followers.
#[derive(Default)]
pub(crate) struct Sender {
    own: Option<Arc<Group>>,
    next: Option<Arc<Group>>,
}

pub(crate) struct Follower(Arc<Group>);

struct Group {
    tries: SharedTries,
    terms: TryTerms,
    state: Mutex<State>,
    changed: Notify,
}

struct State {
    /// From this time, the next follower that is polled becomes a sender.
    send_at: Moment,
    /// How long the group waits for that sender.
    takeover_delay: Duration,
    has_winner: bool,
    answer: Option<Answer>,
}

impl SharedTries {
    pub(crate) fn join(&self, terms: TryTerms, now: Moment) -> Role {
        let mut groups = self.0.lock();
        let open = groups.entry(terms.clone()).or_default();
        if let Some(group) = open.upgrade() {
            return Role::Follower(Follower(group));
        }
        let next = self.new_group(terms, now);
        *open = Arc::downgrade(&next);
        Role::Sender(Sender { own: None, next: Some(next) })
    }

    /// Closes `group` and returns the next one, unless another sender has done so.
    fn close(&self, group: &Arc<Group>, now: Moment) -> Option<Arc<Group>> {
        let mut groups = self.0.lock();
        let open = groups.get_mut(&group.terms).filter(|open| open.as_ptr() == Arc::as_ptr(group))?;
        let next = self.new_group(group.terms.clone(), now);
        *open = Arc::downgrade(&next);
        Some(next)
    }

    fn new_group(&self, terms: TryTerms, now: Moment) -> Arc<Group> {
        let send_at = now + TAKEOVER_DELAY;
        let state = State { send_at, takeover_delay: TAKEOVER_DELAY, has_winner: false, answer: None };
        Arc::new(Group { tries: self.clone(), terms, state: Mutex::new(state), changed: Notify::new() })
    }
}

impl Follower {
    pub(crate) async fn wait(self, clock: &Clock) -> Followed {
        let group = &self.0;
        loop {
            // Created before the state is read, so that a change in between is not missed.
            let changed = group.changed.notified();
            let now = clock.now();
            let send_at = {
                let mut state = group.state.lock();
                if let Some(answer) = &state.answer {
                    return Followed::Answered(answer.clone());
                }
                if now >= state.send_at {
                    state.send_at = now + state.takeover_delay;
                    state.takeover_delay = state.takeover_delay.saturating_mul(2);
                    break;
                }
                state.send_at
            };
            tokio::select! {
                biased;
                () = changed => {}
                () = clock.sleep_until(send_at) => {}
            }
        }
        Followed::Promoted(Sender { own: Some(group.clone()), next: group.tries.close(group, clock.now()) })
    }
}

impl Sender {
    /// Stores the result of this sender's followers, which wake when it is dropped.
    pub(crate) fn answer(&self, answer: impl FnOnce() -> Answer) {
        if let Some(group) = &self.own {
            group.state.lock().answer.get_or_insert_with(answer);
        }
    }

    /// Records that this sender has the lock. The next follower then asks the server, whose reply has more details than `hold`.
    ///
    /// A second winner refuses the rest with `hold`. Otherwise, holds that end at once would keep the last follower waiting for one
    /// round trip for each try before it.
    pub(crate) fn win(&self, hold: impl FnOnce() -> Busy) {
        let Some(group) = &self.own else { return };
        let is_second_winner = std::mem::replace(&mut group.state.lock().has_winner, true);
        if is_second_winner {
            self.answer(|| Answer { result: Ok(hold()), was_sent: true });
        }
    }
}

impl Drop for Sender {
    fn drop(&mut self) {
        for group in self.own.iter().chain(&self.next) {
            let mut state = group.state.lock();
            state.send_at = Moment::default();
            state.takeover_delay = TAKEOVER_DELAY;
            drop(state);
            group.changed.notify_waiters();
        }
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        let mut groups = self.tries.0.lock();
        // A later group may have replaced this one.
        if groups.get(&self.terms).is_some_and(|open| open.strong_count() == 0) {
            groups.remove(&self.terms);
        }
    }
}

#[cfg(test)]
impl SharedTries {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }
}

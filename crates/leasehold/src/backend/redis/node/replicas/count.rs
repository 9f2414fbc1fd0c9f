//! The number of replicas that a default client waits for on one primary.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::backend::api::BackendError;
use crate::base::{Keys, Moment, Observable};
use crate::lease::RunId;

/// How long the count stays down after a fall. Each relapse doubles it.
const MIN_RISE_DELAY: Duration = Duration::from_secs(5);
const MAX_RISE_DELAY: Duration = Duration::from_secs(300);

/// A fall within this time after a rise is a relapse.
const RELAPSE_WITHIN: Duration = Duration::from_secs(60);

/// Each method takes the server process that its caller means, and ignores the count of any other.
#[derive(Default)]
pub(crate) struct Replicas {
    state: Observable<State>,
    /// A lock that the client has used on this server. The user may write to it, and it is in one of the server's slots.
    sample: Observable<Option<Keys>>,
    is_overdue: AtomicBool,
}

#[derive(Default)]
struct State {
    count: Option<Count>,
    /// Why the latest attempt at a first count has failed.
    failure: Option<BackendError>,
}

struct Count {
    server: Option<RunId>,
    replicas: u32,
    /// The process is known to have had replicas.
    is_replicated: bool,
    /// Until then, a fall is a relapse.
    relapses_until: Moment,
    rise_delay: Duration,
    may_rise_at: Moment,
}

impl Replicas {
    fn read<T>(&self, server: Option<RunId>, read: impl FnOnce(&Count) -> T) -> Option<T> {
        self.state.borrow().count.as_ref().filter(|count| count.server == server).map(read)
    }

    fn update(&self, server: Option<RunId>, change: impl FnOnce(&mut Count)) {
        self.state.update(|state| state.count.as_mut().filter(|count| count.server == server).map(change));
    }

    pub(crate) fn count(&self, server: Option<RunId>) -> Option<u32> {
        self.read(server, |count| count.replicas)
    }

    pub(crate) fn is_replicated(&self, server: Option<RunId>) -> bool {
        self.read(server, |count| count.is_replicated) == Some(true)
    }

    /// Returns `true` from a `WAIT` that has found too few replicas until one finds enough, or the count falls.
    pub(crate) fn is_overdue(&self) -> bool {
        self.is_overdue.load(Ordering::Relaxed)
    }

    pub(super) fn set_overdue(&self, is_overdue: bool) {
        self.is_overdue.store(is_overdue, Ordering::Relaxed);
    }

    pub(super) fn failure(&self) -> Option<BackendError> {
        self.state.borrow().failure.clone()
    }

    /// Waits until the process that `current` returns has a count, and returns both.
    pub(super) async fn until_counted(&self, current: impl Fn() -> Option<RunId>) -> (Option<RunId>, u32) {
        loop {
            let changed = self.state.changed();
            let server = current();
            if let Some(count) = self.count(server) {
                return (server, count);
            }
            changed.await;
        }
    }

    /// Records that a call for `keys` needs the count.
    pub(super) fn note_call(&self, keys: &Keys) {
        if self.sample.borrow().is_none() {
            self.sample.replace(Some(keys.clone()));
        }
    }

    pub(crate) fn sample(&self) -> Option<Keys> {
        self.sample.borrow().clone()
    }

    /// Waits until a call needs the count, and returns its lock.
    pub(super) async fn until_needed(&self) -> Keys {
        loop {
            let changed = self.sample.changed();
            if let Some(keys) = self.sample() {
                return keys;
            }
            changed.await;
        }
    }

    /// Forgets the lock that [`until_needed`](Self::until_needed) returns, so that the next call supplies another.
    pub(super) fn forget_sample(&self) {
        self.sample.replace(None);
    }

    pub(super) fn note_failure(&self, error: BackendError) {
        self.state.update(|state| state.failure = Some(error));
    }

    /// Sets the first count of a process.
    pub(super) fn start(&self, server: Option<RunId>, replicas: u32, is_replicated: bool) {
        let count = Count {
            server,
            replicas,
            is_replicated,
            relapses_until: Moment::default(),
            rise_delay: MIN_RISE_DELAY,
            may_rise_at: Moment::default(),
        };
        self.set_overdue(false);
        self.state.replace(State { count: Some(count), failure: None });
    }

    /// Returns the count, if it may rise now.
    pub(super) fn count_to_raise(&self, server: Option<RunId>, now: Moment) -> Option<u32> {
        self.read(server, |count| (now >= count.may_rise_at).then_some(count.replicas))?
    }

    pub(super) fn raise(&self, server: Option<RunId>, replicas: u32, now: Moment) {
        self.update(server, |count| {
            count.replicas = replicas;
            count.is_replicated = true;
            count.relapses_until = now + RELAPSE_WITHIN;
        });
    }

    pub(super) fn lower(&self, server: Option<RunId>, replicas: u32, now: Moment) {
        self.update(server, |count| {
            let is_relapse = now < std::mem::take(&mut count.relapses_until);
            count.replicas = replicas;
            count.rise_delay =
                if is_relapse { MAX_RISE_DELAY.min(count.rise_delay * 2) } else { MIN_RISE_DELAY };
            count.may_rise_at = now + count.rise_delay;
        });
        self.set_overdue(false);
    }

    /// Sets the count to 0 for a long time, because the server refuses `WAIT`.
    pub(super) fn suspend(&self, server: Option<RunId>, now: Moment) {
        self.update(server, |count| {
            count.replicas = 0;
            count.may_rise_at = now + MAX_RISE_DELAY;
        });
        self.set_overdue(false);
    }
}

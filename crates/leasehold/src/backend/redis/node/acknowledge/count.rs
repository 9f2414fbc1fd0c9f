//! The number of replicas that a default client waits for on one server process.

use std::time::Duration;

use crate::backend::api::BackendError;
use crate::base::{Moment, Observable};

/// How long the count stays down after a fall. Each relapse doubles it.
const MIN_RISE_DELAY: Duration = Duration::from_secs(5);
const MAX_RISE_DELAY: Duration = Duration::from_secs(300);

/// A fall within this time after a rise is a relapse.
const RELAPSE_WITHIN: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(crate) struct Replicas(Observable<State>);

#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
struct State {
    /// `None` until the first count.
    count: Option<u32>,
    /// The client has not looked for more replicas while it was idle.
    is_outdated: bool,
    /// The process is known to have had replicas.
    is_replicated: bool,
    is_overdue: bool,
    has_wait_worked: bool,
    /// Why the latest attempt at a count has failed.
    failure: Option<BackendError>,
    /// Until then, a fall is a relapse.
    relapses_until: Moment,
    rise_delay: Duration,
    may_rise_at: Moment,
}

impl Replicas {
    /// Returns the count, unless calls must wait for a new one.
    pub(crate) fn count(&self) -> Option<u32> {
        let state = self.0.borrow();
        state.count.filter(|_| !state.is_outdated)
    }

    /// Returns the count, even if it is outdated.
    pub(crate) fn latest_count(&self) -> Option<u32> {
        self.0.borrow().count
    }

    pub(super) async fn until_counted(&self) -> u32 {
        self.0.wait_for(|state| state.count.is_some() && !state.is_outdated).await;
        self.latest_count().unwrap_or(0)
    }

    pub(crate) fn is_replicated(&self) -> bool {
        self.0.borrow().is_replicated
    }

    /// Returns `true` from a `WAIT` that has found too few replicas until one finds enough, or the count falls.
    pub(crate) fn is_overdue(&self) -> bool {
        self.0.borrow().is_overdue
    }

    pub(super) fn set_overdue(&self, is_overdue: bool) {
        self.0.update(|state| state.is_overdue = is_overdue);
    }

    pub(super) fn has_wait_worked(&self) -> bool {
        self.0.borrow().has_wait_worked
    }

    pub(super) fn note_wait_worked(&self) {
        self.0.update(|state| state.has_wait_worked = true);
    }

    pub(super) fn failure(&self) -> Option<BackendError> {
        self.0.borrow().failure.clone()
    }

    pub(crate) fn note_failure(&self, error: BackendError) {
        self.0.update(|state| state.failure = Some(error));
    }

    /// Sets the first count.
    pub(super) fn start(&self, count: u32, is_replicated: bool) {
        self.0.update(|state| {
            state.count = Some(count);
            state.is_replicated = is_replicated;
        });
    }

    pub(super) fn set_outdated(&self, is_outdated: bool) {
        self.0.update(|state| {
            state.is_outdated = is_outdated;
            state.failure = None;
        });
    }

    /// Returns the count, if it may rise now.
    pub(super) fn count_to_raise(&self, now: Moment) -> Option<u32> {
        let state = self.0.borrow();
        state.count.filter(|_| now >= state.may_rise_at)
    }

    pub(super) fn raise(&self, count: u32, now: Moment) {
        self.0.update(|state| {
            state.count = Some(count);
            state.is_replicated = true;
            state.relapses_until = now + RELAPSE_WITHIN;
        });
    }

    pub(super) fn lower(&self, count: u32, now: Moment) {
        self.0.update(|state| {
            let is_relapse = now < std::mem::take(&mut state.relapses_until);
            let doubled = MAX_RISE_DELAY.min(state.rise_delay.max(MIN_RISE_DELAY) * 2);
            state.rise_delay = if is_relapse { doubled } else { MIN_RISE_DELAY };
            state.may_rise_at = now + state.rise_delay;
            state.count = Some(count);
            state.is_overdue = false;
        });
    }

    /// Sets the count to 0 for a long time, because the server refuses `WAIT`.
    pub(super) fn suspend(&self, now: Moment) {
        self.0.update(|state| {
            state.may_rise_at = now + MAX_RISE_DELAY;
            state.count = Some(0);
            state.is_overdue = false;
        });
    }
}

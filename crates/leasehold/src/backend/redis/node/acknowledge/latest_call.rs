//! The calls that may have to wait for replicas, as the monitor sees them.

use crate::base::{Keys, Observable};

#[derive(Default)]
pub(crate) struct LatestCall(Observable<State>);

#[derive(Default)]
struct State {
    keys: Option<Keys>,
    /// The monitor has not seen the call yet.
    is_new: bool,
}

impl LatestCall {
    pub(super) fn note(&self, keys: &Keys) {
        if !self.0.borrow().is_new {
            self.0.replace(State { keys: Some(keys.clone()), is_new: true });
        }
    }

    /// Returns the lock of a recent call. The user may write to it, and it is in one of the server's hash slots.
    pub(super) fn keys(&self) -> Option<Keys> {
        self.0.borrow().keys.clone()
    }

    /// Returns `true` if there has been a call since this method last ran.
    pub(super) fn take_is_new(&self) -> bool {
        self.0.update(|state| std::mem::take(&mut state.is_new))
    }

    pub(crate) async fn until_new(&self) {
        self.0.wait_for(|state| state.is_new).await;
    }
}

//! The calls that may have to wait for replicas, as the monitor sees them.

use super::job::Touch;
use crate::backend::redis::conn::transport::Command;
use crate::base::Observable;

#[derive(Default)]
pub(crate) struct LatestCall(Observable<State>);

#[derive(Default)]
struct State {
    touch: Option<Touch>,
    /// The monitor has not seen the call yet.
    is_new: bool,
}

impl LatestCall {
    pub(crate) fn note(&self, touch: impl FnOnce() -> Touch) {
        if !self.0.borrow().is_new {
            self.0.replace(State { touch: Some(touch()), is_new: true });
        }
    }

    /// Returns a write that changes nothing, beside the key of a recent call.
    pub(super) fn touch(&self) -> Option<Command> {
        self.0.borrow().touch.as_ref().map(|touch| touch.command(true))
    }

    /// Returns `true` if there has been a call since this method last ran.
    pub(super) fn take_is_new(&self) -> bool {
        self.0.update(|state| std::mem::take(&mut state.is_new))
    }

    pub(crate) async fn until_new(&self) {
        self.0.wait_for(|state| state.is_new).await;
    }
}

//! The calls that may have to wait for replicas, as the monitor sees them.

use crate::backend::redis::codec::Args;
use crate::backend::redis::conn::transport::Command;
use crate::backend::redis::scripts::SCRIPTS;
use crate::base::Observable;

#[derive(Default)]
pub(crate) struct LatestCall(Observable<State>);

#[derive(Default)]
struct State {
    touch: Option<Command>,
    /// The monitor has not seen the call yet.
    is_new: bool,
}

impl LatestCall {
    /// `touch` returns the arguments with which `touch.lua` writes beside the call's own key.
    pub(super) fn note(&self, touch: impl FnOnce() -> Args) {
        if !self.0.borrow().is_new {
            self.0.replace(State { touch: Some(touch().into_command(&SCRIPTS.touch, true)), is_new: true });
        }
    }

    /// Returns a write that changes nothing. Its key is one that the user may write, and is in one of the server's hash slots.
    pub(super) fn touch(&self) -> Option<Command> {
        self.0.borrow().touch.clone()
    }

    /// Returns `true` if there has been a call since this method last ran.
    pub(super) fn take_is_new(&self) -> bool {
        self.0.update(|state| std::mem::take(&mut state.is_new))
    }

    pub(crate) async fn until_new(&self) {
        self.0.wait_for(|state| state.is_new).await;
    }
}

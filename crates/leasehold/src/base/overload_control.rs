//! Lets the simulation run a load without crowds and without the window, to compare the results.

use std::cell::Cell;

thread_local! {
    static IS_DISABLED: Cell<bool> = const { Cell::new(false) };
}

pub(crate) fn is_disabled() -> bool {
    IS_DISABLED.get()
}

/// Runs a simulation, all of whose clients are on this thread.
pub(crate) fn without<T>(simulation: impl FnOnce() -> T) -> T {
    IS_DISABLED.set(true);
    let output = simulation();
    IS_DISABLED.set(false);
    output
}

//! Reports the failures of loops, which no caller receives as an error.

use std::cell::Cell;
use std::io::{self, Write as _};

use tracing::subscriber::NoSubscriber;
use tracing::{Dispatch, dispatcher};

/// Calls `log` with a function that returns `message`, for use in the arguments of an event. In a program without a log, the
/// message goes to standard error instead.
pub(crate) fn log_or_print<'a>(message: &'a str, log: impl FnOnce(&dyn Fn() -> &'a str)) {
    // `tracing` evaluates the arguments only for a subscriber, or a logger of the `log` crate, that wants the event.
    let is_logged = Cell::new(false);
    log(&|| {
        is_logged.set(true);
        message
    });
    if !is_logged.get() && dispatcher::get_default(Dispatch::is::<NoSubscriber>) {
        // `eprintln!` would panic if standard error is closed.
        let _ = io::stderr().write_all(format!("leasehold: {message}\n").as_bytes());
    }
}

//! Reports failed and missed runs, which no caller receives as an error.

use std::cell::Cell;
use std::io::{self, Write as _};

use tracing::subscriber::NoSubscriber;
use tracing::{Dispatch, Level, dispatcher, error, warn};

use super::read::SCHEDULE_LOG;
use crate::primitives::Lock;

impl Lock {
    /// Logs `message` as an error or a warning. In a program without a log, it goes to standard error instead.
    pub(super) fn alert(&self, level: Level, message: &str) {
        // `tracing` evaluates the arguments only for a subscriber, or a logger of the `log` crate, that wants the event.
        let is_logged = Cell::new(false);
        let logged = || {
            is_logged.set(true);
            message
        };
        if level == Level::ERROR {
            error!(target: SCHEDULE_LOG, lock = self.name(), "{}", logged());
        } else {
            warn!(target: SCHEDULE_LOG, lock = self.name(), "{}", logged());
        }
        if !is_logged.get() && dispatcher::get_default(Dispatch::is::<NoSubscriber>) {
            // `eprintln!` would panic if standard error is closed.
            let _ = io::stderr().write_all(format!("leasehold: {message}\n").as_bytes());
        }
    }
}

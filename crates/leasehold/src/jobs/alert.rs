//! Reports failed and missed runs, which no caller receives as an error.

use tracing::{Level, error, warn};

use super::read::SCHEDULE_LOG;
use crate::base::alert::log_or_print;
use crate::primitives::Lock;

impl Lock {
    /// Logs `message` as an error or a warning. In a program without a log, it goes to standard error instead.
    pub(super) fn alert(&self, level: Level, message: &str) {
        log_or_print(message, |message| {
            if level == Level::ERROR {
                error!(target: SCHEDULE_LOG, lock = self.name(), "{}", message());
            } else {
                warn!(target: SCHEDULE_LOG, lock = self.name(), "{}", message());
            }
        });
    }
}

//! Detects a command line that is valid for `flock` too, but means something else there.

use std::sync::Once;

use crate::log::SCHEDULE;
use crate::settings::Settings;

/// Warns, once, if `--timeout` may have been meant to limit the wait for the lock, as it does in `flock`.
///
/// Call this when the command has found the lock busy, and has no `--wait`.
pub(crate) fn warn_of_timeout(settings: &Settings) {
    static WARNING: Once = Once::new();
    if settings.has_timeout_option {
        // Such lines are usually in a crontab, so the warning must pass `--quiet`.
        WARNING.call_once(|| {
            tracing::warn!(
                target: SCHEDULE,
                "--timeout limits only requests to the server, so the wait for the lock has no limit; use --wait TIME \
                 to limit it, or set LEASEHOLD_TIMEOUT instead to silence this warning"
            );
        });
    }
}

//! Detects a command line that is valid for `flock` too, but means something else there.

use clap::ArgMatches;
use clap::parser::ValueSource;

use crate::args::Command;
use crate::log::SCHEDULE;

/// Warns if `--timeout` may have been meant to limit the wait for the lock, as it does in `flock`.
pub(crate) fn warn_of_timeout(command: &Command, matches: &ArgMatches) {
    let wait = match command {
        Command::Run(run) => run.lock_options.wait_limit(),
        Command::Acquire(acquire) => acquire.lock_options.wait_limit(),
        Command::Wait(wait) => wait.wait,
        _ => return,
    };
    if wait.is_none() && matches.value_source("timeout") == Some(ValueSource::CommandLine) {
        // Such lines are usually in a crontab, so the warning must pass `--quiet`.
        tracing::warn!(
            target: SCHEDULE,
            "--timeout limits only requests to the server, so the wait for the lock has no limit; use --wait TIME to \
             limit it, or set LEASEHOLD_TIMEOUT instead to silence this warning"
        );
    }
}

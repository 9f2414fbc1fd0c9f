//! Detects a systemd unit that expects the job to be its main process.
//!
//! Passing the job off as the main process would not help, because no job exists while `run` waits for the lock.

use std::env;

/// Warns if the unit has a watchdog, socket activation or notifications, which the job cannot use.
pub(super) fn warn_of_main_process_features() {
    if let Some(variable) = variable_for_this_process() {
        tracing::warn!(
            "systemd has set {variable} for leasehold, but the job is not the unit's main process; use Type=exec, \
             without WatchdogSec=, NotifyAccess= or socket activation"
        );
    }
}

/// Returns a variable of such a feature, unless it was inherited from a service that has started this process.
fn variable_for_this_process() -> Option<&'static str> {
    // `NOTIFY_SOCKET` names no process. `SYSTEMD_EXEC_PID` does, but every unit has it.
    let expects_notification = env::var_os("NOTIFY_SOCKET").is_some() && is_own_pid("SYSTEMD_EXEC_PID");
    let with_own_pid = ["WATCHDOG_PID", "LISTEN_PID"].into_iter().find(|variable| is_own_pid(variable));
    with_own_pid.or(expects_notification.then_some("NOTIFY_SOCKET"))
}

fn is_own_pid(variable: &str) -> bool {
    env::var(variable).is_ok_and(|pid| pid.parse() == Ok(std::process::id()))
}

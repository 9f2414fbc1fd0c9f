//! The processes that outlive the job's main process, such as the rest of a pipeline or a script's worker.
//!
//! They may keep running under the lock for as long as [`Linger`] allows. If a forwarded signal killed the main process,
//! it could not pass the signal on, so each of them receives it once, when it becomes a child of the watchdog.

use std::collections::HashSet;
use std::time::Duration;

use nix::libc;
use nix::unistd::{Pid, getpgid};

use super::deadlines::Cause;
use super::ipc::Status;
use super::{process_tree, sys};
use crate::clock::BootTime;
use crate::redact;
use crate::text::format_duration;

/// How long leftover processes run before a message explains why the command has not exited.
const NOTICE_DELAY: Duration = Duration::from_secs(1);

/// How long they run without `--linger` before a warning names them.
pub(super) const WARNING_DELAY: Duration = Duration::from_secs(60);

/// How long they may run without `--linger` and `--max-hold`.
const DEFAULT_LIMIT: Duration = Duration::from_secs(3600);

/// How long leftover processes may run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Linger {
    /// For the time of `--linger`. The user expects them to be terminated then, so that does not fail the job.
    Chosen(Duration),
    UntilMaxHold,
    Default,
}

impl Linger {
    pub(super) fn new(linger: Option<Duration>, max_hold: Option<Duration>) -> Self {
        match (linger, max_hold) {
            (Some(time), _) => Self::Chosen(time),
            (None, Some(_)) => Self::UntilMaxHold,
            (None, None) => Self::Default,
        }
    }

    /// Returns the limit that counts from the exit of the main process. The supervisor enforces `--max-hold`.
    fn limit(self) -> Option<Duration> {
        match self {
            Self::Chosen(time) => Some(time),
            Self::UntilMaxHold => None,
            Self::Default => Some(DEFAULT_LIMIT),
        }
    }

    /// Describes the limit, as in "up to 10 s".
    pub(super) fn describe(self) -> String {
        self.limit()
            .map_or_else(|| "until --max-hold".to_owned(), |time| format!("up to {}", format_duration(time)))
    }

    fn is_chosen(self) -> bool {
        matches!(self, Self::Chosen(_))
    }
}

pub(super) struct Leftovers {
    /// `None` if there is no limit.
    linger: Option<Linger>,
    main_has_exited: bool,
    notice_at: BootTime,
    warning_at: BootTime,
    timeout_at: BootTime,
    timeout_cause: Cause,
    /// The signals that were forwarded to the main process.
    forwarded: HashSet<i32>,
    /// The signal that every leftover process should receive, and the processes that have.
    signal: Option<(i32, HashSet<Pid>)>,
}

impl Leftovers {
    pub(super) fn new(linger: Linger) -> Self {
        Self {
            linger: Some(linger),
            main_has_exited: false,
            notice_at: BootTime::NEVER,
            warning_at: BootTime::NEVER,
            timeout_at: BootTime::NEVER,
            timeout_cause: if linger.is_chosen() {
                Cause::LeftoverProcesses
            } else {
                Cause::LeftoversTimedOut
            },
            forwarded: HashSet::new(),
            signal: None,
        }
    }

    /// Records that the main process has received a signal.
    pub(super) fn note_forwarded(&mut self, number: i32) {
        self.forwarded.insert(number);
    }

    /// Turns off the limit, unless its time has begun. A job that is asked to stop may be cleaning up behind a shell
    /// that has died of the signal.
    pub(super) fn remove_limit(&mut self) {
        self.linger = None;
    }

    /// Starts their time. Only the first call has an effect.
    pub(super) fn main_exited(&mut self, status: Status, now: BootTime) {
        if std::mem::replace(&mut self.main_has_exited, true) {
            return;
        }
        if let Some(linger) = self.linger {
            self.timeout_at = linger.limit().map_or(BootTime::NEVER, |limit| now + limit);
            if linger.limit().is_none_or(|limit| limit > NOTICE_DELAY) {
                self.notice_at = now + NOTICE_DELAY;
            }
            if !linger.is_chosen() {
                self.warning_at = now + WARNING_DELAY;
            }
        }
        let number = match status {
            Status::Signal(number) => number,
            // By convention, a program that catches signal N only to clean up exits with 128 + N.
            Status::Code(code) => code - 128,
        };
        if self.forwarded.contains(&number) {
            self.signal.get_or_insert_with(|| (number, HashSet::new()));
        }
    }

    /// Forwards a signal that arrived after the main process exited. `group` has already received it.
    pub(super) fn forward(&mut self, number: i32, main: Pid, group: Option<Pid>) {
        let mut signalled = HashSet::new();
        signal_children(number, &mut signalled, main, group);
        // A request to exit also applies to the processes that these leave behind.
        if matches!(number, libc::SIGTERM | libc::SIGHUP | libc::SIGINT | libc::SIGQUIT) {
            self.signal = Some((number, signalled));
        }
    }

    /// Sends [`signal`](Self::signal) to the processes that have not received it, except those in `group`.
    pub(super) fn pass_on_signal(&mut self, main: Pid, group: Option<Pid>) {
        if let Some((number, signalled)) = &mut self.signal {
            signal_children(*number, signalled, main, group);
        }
    }

    /// Returns the signal that every leftover process receives, if there is one.
    pub(super) fn signal(&self) -> Option<i32> {
        self.signal.as_ref().map(|(number, _)| *number)
    }

    /// Returns the next time at which the notice, the warning or the timeout is due.
    pub(super) fn next(&self) -> BootTime {
        self.notice_at.min(self.warning_at).min(self.timeout_at)
    }

    /// Returns `true`, once, when the wait should be logged.
    pub(super) fn take_notice(&mut self, now: BootTime) -> bool {
        take_if_due(&mut self.notice_at, now)
    }

    /// Returns `true`, once, when a warning should name the processes.
    pub(super) fn take_warning(&mut self, now: BootTime) -> bool {
        take_if_due(&mut self.warning_at, now)
    }

    /// Returns the cause of the termination, once, when their time has ended.
    pub(super) fn take_timeout(&mut self, now: BootTime) -> Option<Cause> {
        take_if_due(&mut self.timeout_at, now).then_some(self.timeout_cause)
    }
}

/// Lists the first few leftover processes. Their arguments are left out, because those can have secrets.
pub(super) fn describe(main: Pid) -> String {
    const LISTED: usize = 5;
    let others = process_tree::named_children().into_iter().filter(|(pid, _)| *pid != main);
    let names: Vec<_> = others
        .take(LISTED)
        .map(|(pid, name)| format!("{} (process {pid})", redact::program_name(&name, true)))
        .collect();
    names.join(", ")
}

fn take_if_due(deadline: &mut BootTime, now: BootTime) -> bool {
    let due = now >= *deadline;
    if due {
        *deadline = BootTime::NEVER;
    }
    due
}

fn signal_children(number: i32, signalled: &mut HashSet<Pid>, main: Pid, group: Option<Pid>) {
    for child in process_tree::children() {
        if child != main && signalled.insert(child) && (group.is_none() || getpgid(Some(child)).ok() != group)
        {
            sys::send_signal(child, number);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the seconds after the exit of the main process at which the warning and the timeout occur.
    fn events(linger: Option<u64>, max_hold: Option<u64>) -> (Option<u64>, Option<(u64, Cause)>) {
        let at = |seconds| BootTime(0) + Duration::from_secs(seconds);
        let linger = Linger::new(linger.map(Duration::from_secs), max_hold.map(Duration::from_secs));
        let mut leftovers = Leftovers::new(linger);
        leftovers.main_exited(Status::Code(0), at(0));
        let warning = (0..10_000).find(|seconds| leftovers.take_warning(at(*seconds)));
        (warning, (0..10_000).find_map(|seconds| Some((seconds, leftovers.take_timeout(at(seconds))?))))
    }

    #[test]
    fn leftovers_are_named_after_a_minute_and_run_until_max_hold_or_for_an_hour() {
        assert_eq!(events(None, None), (Some(60), Some((3600, Cause::LeftoversTimedOut))));
        assert_eq!(events(None, Some(7200)), (Some(60), None));
        assert_eq!(events(Some(90), Some(7200)), (None, Some((90, Cause::LeftoverProcesses))));
    }
}

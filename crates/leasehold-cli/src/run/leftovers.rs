//! The processes that outlive the job's main process, such as the rest of a pipeline or a script's worker.
//!
//! They may keep running under the lock for the `--linger` time. If a forwarded signal killed the main process,
//! it could not pass the signal on, so each of them receives it once, when it becomes a child of the watchdog.

use std::collections::HashSet;
use std::time::Duration;

use nix::libc;
use nix::unistd::{Pid, getpgid};

use super::ipc::Status;
use super::{process_tree, sys};
use crate::clock::BootTime;

/// How long leftover processes run before a message explains why the command has not exited.
const NOTICE_DELAY: Duration = Duration::from_secs(1);

pub(super) struct Leftovers {
    /// `None` if there is no limit.
    linger: Option<Duration>,
    main_has_exited: bool,
    notice_at: BootTime,
    timeout_at: BootTime,
    /// The signals that were forwarded to the main process.
    forwarded: HashSet<i32>,
    /// The signal that every leftover process should receive, and the processes that have.
    signal: Option<(i32, HashSet<Pid>)>,
}

impl Leftovers {
    pub(super) fn new(linger: Duration) -> Self {
        Self {
            linger: Some(linger),
            main_has_exited: false,
            notice_at: BootTime::NEVER,
            timeout_at: BootTime::NEVER,
            forwarded: HashSet::new(),
            signal: None,
        }
    }

    /// Records that the main process has received a signal.
    pub(super) fn note_forwarded(&mut self, number: i32) {
        self.forwarded.insert(number);
    }

    /// Turns off `--linger`, unless its time has begun. A job that is asked to stop may be cleaning up behind a shell
    /// that has died of the signal.
    pub(super) fn remove_limit(&mut self) {
        self.linger = None;
    }

    /// Starts the `--linger` time. Only the first call has an effect.
    pub(super) fn main_exited(&mut self, status: Status, now: BootTime) {
        if std::mem::replace(&mut self.main_has_exited, true) {
            return;
        }
        if let Some(linger) = self.linger {
            self.timeout_at = now + linger;
            if linger > NOTICE_DELAY {
                self.notice_at = now + NOTICE_DELAY;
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

    /// Returns the next time at which a notice or the timeout is due.
    pub(super) fn next(&self) -> BootTime {
        self.notice_at.min(self.timeout_at)
    }

    /// Returns `true`, once, when the wait should be logged.
    pub(super) fn take_notice(&mut self, now: BootTime) -> bool {
        take_if_due(&mut self.notice_at, now)
    }

    /// Returns `true`, once, when the `--linger` time has ended.
    pub(super) fn take_timeout(&mut self, now: BootTime) -> bool {
        take_if_due(&mut self.timeout_at, now)
    }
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

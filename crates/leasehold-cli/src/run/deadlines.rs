//! Computes when the job is sent the termination signal and when it is killed. Reads no clock.
//!
//! ```text
//!   lease starts                           signal         SIGKILL     valid_until       lease expires
//!   |--------------------------------------|--- grace ----|-- slack --|-- lease / 10 ---|
//! ```

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::clock::BootTime;

/// Why a job is terminated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Cause {
    /// The lease is about to expire and has not been renewed.
    Expiring,
    /// The lock was lost.
    Lost,
    /// `--max-hold` was reached.
    MaxHold,
    /// The supervisor has exited.
    Orphaned,
    /// The job's main process has exited, and the user has asked to end the others, with `--linger` or Ctrl-C.
    LeftoverProcesses,
    /// The job's main process has exited, and the others have reached `--max-hold`, `--shutdown-grace` or their default limit.
    LeftoversTimedOut,
}

impl Cause {
    /// Whether the lock is lost or about to be.
    pub(super) fn is_loss(self) -> bool {
        matches!(self, Self::Expiring | Self::Lost)
    }

    /// Whether the main process had already exited.
    pub(super) fn ends_only_leftovers(self) -> bool {
        matches!(self, Self::LeftoverProcesses | Self::LeftoversTimedOut)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    Wait,
    /// Send the termination signal.
    Terminate(Cause),
    /// Kill the remaining processes.
    Kill,
}

fn slack(lease: Duration) -> Duration {
    (lease / 50).clamp(Duration::from_millis(5), Duration::from_millis(500))
}

/// Returns when the supervisor kills the job itself: after the watchdog should have, but before the lock can
/// be lost.
pub(super) fn fallback_kill_time(valid_until: BootTime, lease: Duration) -> BootTime {
    valid_until - slack(lease) / 2
}

/// Returns the last time at which the supervisor can report a renewal before the watchdog signals the job.
pub(super) fn last_renewal_report(valid_until: BootTime, lease: Duration, grace: Duration) -> BootTime {
    valid_until - grace - slack(lease) * 2
}

/// The deadlines of one job.
///
/// Invariant: a termination is never cancelled, and its kill time only moves earlier.
#[derive(Debug, Clone)]
pub(super) struct Deadlines {
    valid_until: BootTime,
    /// The time between the termination signal and `SIGKILL`.
    grace: Duration,
    /// A margin for late wake-ups and for the kernel to kill the processes.
    slack: Duration,
    /// If set, a lost lock is reported to the job but does not get it killed.
    may_outlive_lock: bool,
    /// The cause and the kill time, once termination has begun.
    termination: Option<(Cause, BootTime)>,
}

impl Deadlines {
    pub(super) fn new(lease: Duration, grace: Duration, may_outlive_lock: bool) -> Self {
        Self { valid_until: BootTime::NEVER, grace, slack: slack(lease), may_outlive_lock, termination: None }
    }

    /// Sets the time until which the lock is certain to be held.
    pub(super) fn set_valid_until(&mut self, valid_until: BootTime) {
        self.valid_until = valid_until;
    }

    /// Begins terminating the job. Returns whether to send the termination signal: on the first call, and
    /// again when a job that was allowed to outlive its lock gets a kill time.
    pub(super) fn begin_termination(&mut self, cause: Cause, now: BootTime) -> bool {
        let no_kill = self.may_outlive_lock && cause.is_loss();
        let kill_at = if no_kill { BootTime::NEVER } else { now + self.grace };
        match &mut self.termination {
            Some((_, kill_time)) if *kill_time != BootTime::NEVER || no_kill => {
                *kill_time = kill_at.min(*kill_time);
                false
            }
            termination => {
                *termination = Some((cause, kill_at));
                true
            }
        }
    }

    pub(super) fn cause(&self) -> Option<Cause> {
        self.termination.map(|(cause, _)| cause)
    }

    /// Returns the next time at which [`step`](Self::step) has an action.
    pub(super) fn next(&self) -> BootTime {
        let end = self.valid_until - self.slack;
        match self.termination {
            Some((_, kill_at)) if self.may_outlive_lock => kill_at,
            Some((_, kill_at)) => kill_at.min(end),
            None if self.may_outlive_lock => end,
            None => end - self.grace,
        }
    }

    pub(super) fn step(&mut self, now: BootTime) -> Step {
        if now < self.next() {
            Step::Wait
        } else if self.termination.is_some() {
            Step::Kill
        } else {
            self.begin_termination(Cause::Expiring, now);
            Step::Terminate(Cause::Expiring)
        }
    }

    /// Whether a stopped job may be resumed.
    pub(super) fn may_resume(&self, now: BootTime) -> bool {
        self.termination.is_none() && (self.may_outlive_lock || now < self.valid_until - self.slack)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> BootTime {
        BootTime(ms * 1_000)
    }

    /// Returns deadlines for a 10 s lease, which has 200 ms of slack.
    fn deadlines(may_outlive_lock: bool) -> Deadlines {
        let mut deadlines = Deadlines::new(Duration::from_secs(10), Duration::from_secs(2), may_outlive_lock);
        deadlines.set_valid_until(at(9_000));
        deadlines
    }

    #[test]
    fn kills_the_job_before_an_unrenewed_lease_expires() {
        let mut deadlines = deadlines(false);
        assert_eq!((deadlines.next(), deadlines.step(at(6_799))), (at(6_800), Step::Wait));
        assert_eq!(deadlines.step(at(6_800)), Step::Terminate(Cause::Expiring));
        assert_eq!((deadlines.next(), deadlines.step(at(8_799))), (at(8_800), Step::Wait));
        deadlines.set_valid_until(at(20_000));
        assert_eq!(deadlines.step(at(8_800)), Step::Kill, "a late renewal does not cancel the termination");
    }

    #[test]
    fn fallback_kill_is_between_the_watchdog_kill_and_expiry() {
        for ms in [200, 6_000, 30_000, 3_600_000] {
            let lease = Duration::from_millis(ms);
            let mut deadlines = Deadlines::new(lease, Duration::ZERO, false);
            deadlines.set_valid_until(at(ms));
            assert!(
                deadlines.next() < fallback_kill_time(at(ms), lease)
                    && fallback_kill_time(at(ms), lease) < at(ms)
            );
        }
    }

    #[test]
    fn renewal_extends_the_deadlines() {
        let mut deadlines = deadlines(false);
        deadlines.set_valid_until(at(12_000));
        assert_eq!((deadlines.next(), deadlines.step(at(9_000))), (at(9_800), Step::Wait));
        assert!(deadlines.may_resume(at(11_799)) && !deadlines.may_resume(at(11_800)));
    }

    #[test]
    fn late_wake_up_signals_and_kills_at_once() {
        let mut deadlines = deadlines(false);
        assert_eq!(deadlines.step(at(9_500)), Step::Terminate(Cause::Expiring));
        assert_eq!(deadlines.step(at(9_500)), Step::Kill);
        assert!(!deadlines.may_resume(at(9_500)));
    }

    #[test]
    fn lease_expiry_shortens_the_grace_period() {
        let mut deadlines = deadlines(false);
        assert!(deadlines.begin_termination(Cause::MaxHold, at(8_000)));
        assert!(!deadlines.begin_termination(Cause::Orphaned, at(8_100)), "the job is signalled only once");
        assert_eq!(deadlines.next(), at(8_800));
        assert_eq!(deadlines.cause(), Some(Cause::MaxHold));
    }

    #[test]
    fn job_may_outlive_its_lock_but_not_its_supervisor() {
        let mut deadlines = deadlines(true);
        assert_eq!(deadlines.next(), at(8_800));
        assert_eq!(deadlines.step(at(8_800)), Step::Terminate(Cause::Expiring));
        assert_eq!(deadlines.step(at(99_000)), Step::Wait);
        assert!(!deadlines.begin_termination(Cause::Lost, at(99_000)));
        assert!(deadlines.begin_termination(Cause::Orphaned, at(99_000)));
        assert_eq!(deadlines.next(), at(101_000));
    }
}

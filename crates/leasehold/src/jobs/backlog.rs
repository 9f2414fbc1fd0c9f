//! Finds the occurrences of a job's previous schedule that no instance has started, when a loop brings a new schedule.

use std::iter::successors;
use std::time::{Duration, SystemTime};

use crate::base::ServerTime;
use crate::calendar::Schedule;
use crate::job_records::{FailedAttempt, JobStatus, Missed, SlotAttempt, zone_rules};

/// How long after an occurrence an instance with the previous schedule may still be about to start it.
const START_TIME: Duration = Duration::from_secs(2);

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Backlog {
    /// The time until the other fields can be trusted.
    pub(super) settles_in: Duration,
    /// The first occurrence that the new schedule has too. The job stays due from then.
    pub(super) first_kept: Option<SystemTime>,
    /// The occurrences that the new schedule lacks.
    pub(super) missed: Option<Missed>,
}

impl Backlog {
    /// Returns `None` unless `job` is late for a schedule other than `own`.
    pub(super) fn new(own: &Schedule, job: &JobStatus) -> Option<Self> {
        let known = job.next_run.as_ref().filter(|known| known.fingerprint != own.fingerprint())?;
        let due = SystemTime::from(known.due);
        let lateness = job.read_at().duration_since(due).ok()?;
        // An attempt with a third schedule, or a forced one, can leave the due time behind.
        let attempts = [job.running(), job.last_failure().map(FailedAttempt::attempt)];
        let started = attempts.into_iter().flatten().filter_map(SlotAttempt::scheduled_at);
        let succeeded = job.last_success().and_then(|success| success.slot.scheduled_at());
        let last_started = started.chain(succeeded).max();

        let previous = job.cron_schedule()?;
        let (kept, missed): (Vec<_>, Vec<_>) = successors(Some(due), |time| previous.next_after(*time))
            .take_while(|time| *time <= job.read_at())
            .take(Missed::MAX_COUNT as usize)
            .filter(|time| Some(*time) > last_started)
            .map(ServerTime::from)
            .partition(|time| zone_rules::occurs(own, *time));
        let count = missed.len().try_into().unwrap_or(Missed::MAX_COUNT);
        Some(Self {
            settles_in: START_TIME.saturating_sub(lateness),
            first_kept: kept.first().map(|time| (*time).into()),
            missed: missed.first().zip(missed.last()).map(|(&first, &last)| Missed { first, last, count }),
        })
    }
}

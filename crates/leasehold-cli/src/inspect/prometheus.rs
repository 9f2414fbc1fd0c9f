//! Prints the states of jobs in the text format of Prometheus.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use leasehold::JobStatus;

use super::job::last_failure;
use crate::exit::Failure;
use crate::text::{escape, print_line};

/// Returns the value of a gauge for a job, if it has one. The arguments are its record and `--overdue-after`.
type Value = fn(Option<&JobStatus>, Duration) -> Option<f64>;

/// Each gauge's name after `leasehold_job_`, its help and its value.
const GAUGES: [(&str, &str, Value); 14] = [
    ("recorded", "Whether the server has a record of the job.", |job, _| Some(job.is_some().into())),
    ("running", "Whether an attempt is running.", |job, _| Some(job?.running().is_some().into())),
    (
        "failed",
        "Whether an attempt has failed since the last success. The success of an earlier occurrence does not count.",
        |job, _| Some(job?.is_failed().into()),
    ),
    ("overdue", "Whether the job has not started in time.", |job, grace| {
        Some(job?.is_overdue_after(grace).into())
    }),
    ("last_success_timestamp_seconds", "When the job last succeeded.", |job, _| {
        seconds(job?.last_success()?.finished_at())
    }),
    ("last_failure_timestamp_seconds", "When the job last failed.", |job, _| {
        seconds(last_failure(job?)?.failed_at())
    }),
    ("next_occurrence_timestamp_seconds", "When the job is due.", |job, _| seconds(job?.next_occurrence()?)),
    ("retry_due", "Whether a failed slot is being retried.", |job, _| Some(job?.is_retry_due().into())),
    ("lost_runs", "How many slots were missed or have failed without a retry.", |job, _| {
        Some(u32::try_from(job?.lost_runs()).unwrap_or(u32::MAX).into())
    }),
    ("created_timestamp_seconds", "When the record was created.", |job, _| seconds(job?.created_at()?)),
    ("conflict", "Whether two schedules are in use.", |job, _| {
        Some(job?.conflicting_schedule().is_some().into())
    }),
    ("paused", "Whether the job is paused.", |job, _| Some(job?.pause().is_some().into())),
    ("pause_start_timestamp_seconds", "When the pause began.", |job, _| seconds(job?.pause()?.since())),
    ("pause_end_timestamp_seconds", "When the pause ends.", |job, _| seconds(job?.pause()?.until()?)),
];

/// The label of one job, and its value for each of the [`GAUGES`].
pub(super) struct Samples(String, [Option<f64>; GAUGES.len()]);

impl Samples {
    pub(super) fn new(name: &str, status: Option<&JobStatus>, grace: Duration) -> Self {
        let label = escape(name).replace('\\', r"\\").replace('"', r#"\""#);
        Self(label, GAUGES.map(|(_, _, value)| value(status, grace)))
    }
}

pub(super) fn print(jobs: &[Samples], is_complete: bool) -> Result<(), Failure> {
    print_head("leasehold_jobs_complete", "Whether all jobs could be read.")?;
    print_line(&format!("leasehold_jobs_complete {}", u8::from(is_complete)))?;
    for (index, (gauge, help, _)) in GAUGES.into_iter().enumerate() {
        print_head(&format!("leasehold_job_{gauge}"), help)?;
        for (name, value) in jobs.iter().filter_map(|Samples(name, values)| Some((name, values[index]?))) {
            // Prometheus reserves the label `job` for the target that it scrapes.
            print_line(&format!("leasehold_job_{gauge}{{name=\"{name}\"}} {value}"))?;
        }
    }
    Ok(())
}

fn print_head(metric: &str, help: &str) -> Result<(), Failure> {
    print_line(&format!("# HELP {metric} {help}"))?;
    print_line(&format!("# TYPE {metric} gauge"))
}

fn seconds(time: SystemTime) -> Option<f64> {
    Some(time.duration_since(UNIX_EPOCH).ok()?.as_secs_f64())
}

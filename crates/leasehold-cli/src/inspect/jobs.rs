//! `jobs`: finds the jobs and prints their states, or forgets them.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use leasehold::{Client, JobStatus, Topology};
use tracing::{error, info};

use super::job::{self, Job};
use super::prometheus::{self, Samples};
use crate::args::Jobs;
use crate::connect;
use crate::exit::{self, ExitResult, Failure};
use crate::name::{resolve, unknown_job};
use crate::settings::Settings;
use crate::text::{json, print_line, print_table};

const CONCURRENT_READS: usize = 32;

pub(crate) async fn jobs(settings: &Settings, options: &Jobs) -> ExitResult {
    let client = connect::client(settings).await?;
    if options.forget {
        return forget(&client, &settings.prefix, &options.names).await;
    }
    let names = stream::iter(&options.names).map(|name| resolve(&client, &settings.prefix, name));
    let names: BTreeSet<_> = names.buffered(CONCURRENT_READS).map(|reading| reading.name).collect().await;
    let mut reads = if names.is_empty() {
        client.list_jobs(None).map(|job| job.map(|(name, status)| (Some(status), name))).left_stream()
    } else {
        let read = async |name: String| Ok((client.lock(&name)?.job_status().await?, name));
        stream::iter(names).map(read).buffered(CONCURRENT_READS).right_stream()
    };
    let mut output = Output::new(options);
    let mut is_healthy = true;
    let mut failures = Vec::new();
    let grace = options.overdue_after;
    while let Some(result) = reads.next().await {
        match result {
            Ok((status, name)) => {
                is_healthy &= status.as_ref().is_some_and(|job| !needs_attention(job, grace));
                ignore_closed_pipe(output.add(&name, status.as_ref(), grace))?;
            }
            // The scan of a primary has failed.
            Err(error) if error.lock().is_none() => {
                let shard =
                    error.address().filter(|_| client.topology() == Topology::Cluster).map(str::to_owned);
                let Some(shard) = shard else { return Err(error.into()) };
                failures.push(Failure::from(error).on_shard(&shard));
            }
            Err(error) => {
                // Each of the other names would take as long to fail.
                let is_outage = error.is_temporary() && !options.names.is_empty();
                failures.push(error.into());
                if is_outage {
                    break;
                }
            }
        }
    }
    for failure in &failures {
        error!("the list is incomplete: {}", failure.text);
    }
    ignore_closed_pipe(output.finish(failures.is_empty()))?;
    Ok(failures.first().map_or(if is_healthy { exit::OK } else { exit::NO }, |failure| failure.code))
}

/// An operator already knows about a paused job. Its failure counts again when the pause ends.
fn needs_attention(job: &JobStatus, grace: Duration) -> bool {
    job.pause().is_none() && (job.is_failed() || job.is_overdue_after(grace))
}

/// A reader that has closed the pipe must not hide a failed job from the exit code.
fn ignore_closed_pipe(printed: Result<(), Failure>) -> Result<(), Failure> {
    printed.or_else(|failure| if failure.code == exit::OK { Ok(()) } else { Err(failure) })
}

/// Keeps only what its format cannot print at once.
enum Output {
    Json,
    Table(Vec<[String; 6]>),
    Prometheus(Vec<Samples>),
}

impl Output {
    fn new(options: &Jobs) -> Self {
        match (options.json, options.prometheus) {
            (true, _) => Self::Json,
            (_, true) => Self::Prometheus(Vec::new()),
            _ => Self::Table(Vec::new()),
        }
    }

    /// `status` is `None` if the job has no record.
    fn add(&mut self, name: &str, status: Option<&JobStatus>, grace: Duration) -> Result<(), Failure> {
        match self {
            Self::Json => print_line(&json(&Job::new(name, status, grace)))?,
            Self::Table(rows) => rows.push(job::cells(name, status, grace)),
            Self::Prometheus(jobs) => jobs.push(Samples::new(name, status, grace)),
        }
        Ok(())
    }

    fn finish(self, is_complete: bool) -> Result<(), Failure> {
        match self {
            Self::Json => Ok(()),
            Self::Table(rows) => print_table(job::COLUMNS, rows.iter().cloned()),
            Self::Prometheus(jobs) => prometheus::print(&jobs, is_complete),
        }
    }
}

async fn forget(client: &Client, prefix: &str, names: &[String]) -> ExitResult {
    let mut code = exit::OK;
    for name in names {
        // The library warns if this ends a pause.
        if client.lock(name)?.forget_job().await? {
            info!(lock = name, "deleted the record of {name}");
        } else {
            let text = unknown_job(client, prefix, name).await;
            error!(lock = name, "{text}");
            code = exit::NO;
        }
    }
    Ok(code)
}

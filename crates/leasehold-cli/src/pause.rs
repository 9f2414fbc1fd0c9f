//! `pause` and `resume`: suspend a scheduled job on all machines.

use leasehold::{JobStatus, Lock};
use tracing::info;

use crate::args::Pause;
use crate::connect;
use crate::exit::{self, ExitResult, Failure};
use crate::name::unknown_job;
use crate::settings::Settings;
use crate::text::{command_for, timestamp};

pub(crate) async fn pause(settings: &Settings, Pause { name, reason, duration }: &Pause) -> ExitResult {
    let (lock, _) = find_job(settings, name).await?;
    lock.pause_job(reason.as_deref().unwrap_or_default(), *duration).await?;
    // An earlier pause may last longer than the one that was requested.
    let job = lock.job_status().await?.unwrap_or_default();
    let Some(pause) = job.last_pause() else {
        return Err(Failure::new(
            exit::NO,
            format!("the record of {name} was deleted meanwhile, with its pause"),
        ));
    };
    info!(lock = name, "{name} is {pause}; {} ends the pause", command_for("resume", name));
    if let Some(attempt) = job.running() {
        info!(
            lock = name,
            "the run for {} is in progress and continues; {} ends it",
            attempt.slot(),
            command_for("stop", name)
        );
    } else {
        info!(lock = name, "no run is in progress");
    }
    Ok(exit::OK)
}

pub(crate) async fn resume(settings: &Settings, name: &str) -> ExitResult {
    let (lock, before) = find_job(settings, name).await?;
    if !lock.resume_job().await? {
        info!(lock = name, "{name} was not paused");
        return Ok(exit::OK);
    }
    let ended = before.pause().map(|pause| format!("; it was {pause}")).unwrap_or_default();
    info!(lock = name, "{name} is resumed{ended}");
    if let Some(next) = lock.job_status().await?.and_then(|job| job.next_occurrence()) {
        info!(
            lock = name,
            "{name} is due at {}; `leasehold run --force` makes up for a skipped run",
            timestamp(next)
        );
    }
    Ok(exit::OK)
}

async fn find_job(settings: &Settings, name: &str) -> Result<(Lock, JobStatus), Failure> {
    let client = connect::client(settings).await?;
    let lock = client.lock(name)?;
    match lock.job_status().await? {
        Some(job) => Ok((lock, job)),
        None => Err(Failure::new(exit::NO, unknown_job(&client, &settings.prefix, name).await)),
    }
}

//! `retry`: gives a failed or stopped slot another attempt.

use leasehold::{JobStatus, Slot, SlotAttempt};
use tracing::{info, warn};

use crate::args::Retry;
use crate::exit::{self, ExitResult, Failure};
use crate::name::unknown_job;
use crate::settings::Settings;
use crate::text::{command_for, shell_word};
use crate::{connect, slot_name};

pub(crate) async fn retry(settings: &Settings, Retry { name, slot }: &Retry) -> ExitResult {
    let client = connect::client(settings).await?;
    let lock = client.lock(name)?;
    let job = lock.job_status().await?;
    let slot =
        slot.as_ref().map(|text| slot_name::occurrence(text, job.as_ref()).unwrap_or_else(|| text.clone()));
    // A retry leaves the expiry of the slot as it is, so the retention has no effect.
    let slot = slot.as_deref().map(|name| Slot::named(name, slot_name::MIN_RETENTION)).transpose()?;
    let Some(failure) = lock.retry_job(slot.as_ref()).await? else {
        let reason = match job.as_ref().map(JobStatus::running) {
            None => unknown_job(&client, &settings.prefix, name).await,
            Some(Some(attempt)) => format!("the run of {name} for {} is in progress", attempt.slot()),
            Some(None) => format!(
                "{name} has no failed slot to retry; `leasehold run --force` repeats a run that has succeeded or is old"
            ),
        };
        return Err(Failure::new(exit::NO, reason));
    };
    let slot = failure.attempt().slot();
    let advice = if job.as_ref().is_some_and(|job| has_later_occurrence(job, failure.attempt())) {
        format!(
            "that is no longer the latest occurrence, so start the job with `leasehold run` and --slot={} --force",
            shell_word(&slot)
        )
    } else {
        "start the job as usual, or wait a minute if it runs under `leasehold cron`".to_owned()
    };
    if failure.is_handed_over() {
        info!(
            lock = name,
            "the run of {name} for {slot} was handed over, and still has its attempt; {advice}"
        );
    } else {
        info!(lock = name, "{name} has one more attempt for {slot}; {advice}");
    }
    if let Some(pause) = job.as_ref().and_then(JobStatus::pause) {
        warn!(
            lock = name,
            "{name} is {pause}, so the attempt cannot start until {}",
            command_for("resume", name)
        );
    }
    Ok(exit::OK)
}

/// Whether the job's usual command line now runs a later occurrence than that of `attempt`.
fn has_later_occurrence(job: &JobStatus, attempt: &SlotAttempt) -> bool {
    let next = || job.cron_schedule()?.next_after(attempt.scheduled_at()?);
    next().is_some_and(|next| next <= job.read_at())
}

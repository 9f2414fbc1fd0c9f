//! `run`: acquires the lock, runs the job, and reports the result.

use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

use leasehold::Slot;
use tracing::{error, info, warn};

use super::finish::Hold;
use super::job::Plan;
use super::launch::launch;
use super::shutdown::Shutdown;
use super::slot::{self, Entry};
use super::summary::{self, Summary};
use super::supervisor;
use super::sys;
use super::systemd;
use crate::acquire::{self, AcquireOutcome, Blocker, Mode};
use crate::args::Run;
use crate::exit::{self, ExitResult, Failure};
use crate::inspect::{Success, who};
use crate::log::SCHEDULE;
use crate::settings::Settings;
use crate::signals::{BlockedSignals, Signals};
use crate::text::{command_for, format_duration};

/// The age up to which a holder causes no warning. The server does not store a holder's own limit, which may be longer
/// than the caller's `--max-hold`.
const LONG_HOLD: Duration = Duration::from_hours(1);

/// Runs the job and returns the exit code. Must be called before any thread starts.
pub(crate) fn run(settings: &Settings, run: &Run) -> ExitResult {
    let summary_fd = run.summary_fd.map(|number| {
        sys::duplicate_fd(number).map_err(|error| Failure::usage(format!("--summary-fd {number}: {error}")))
    });
    let mut summary_fd = summary_fd.transpose()?;
    let slot = slot::from_options(run)?;
    let mode = match (run.permits, run.one_of) {
        (Some(size), _) => Mode::Permit(size),
        (_, Some(size)) => Mode::OneOf(size),
        _ if run.shared => Mode::Read,
        _ if run.write => Mode::Write,
        _ if run.min_hold.is_zero() => Mode::LockOrWrite,
        _ => Mode::Lock { min_hold: run.min_hold },
    };
    let blocked = BlockedSignals::block_for_job()?;
    let plan = Plan::new(settings, &run.name, mode, &run.lock_options.hold, &run.job, blocked.previous_mask)?;
    systemd::warn_of_main_process_features();
    let mut summary = Summary { lock: run.name.clone(), ..Summary::default() };
    let ended = launch(
        settings,
        &plan,
        &blocked,
        || summary_fd = None,
        async |signals, watchdog| {
            supervise(settings, run, slot.as_ref(), &plan, signals, watchdog, &mut summary).await
        },
    );
    summary.exit_code = match &ended {
        Ok(code) => *code,
        Err(failure) => {
            summary.error = Some(failure.text.clone());
            failure.code
        }
    };
    summary.write(summary_fd);
    ended
}

async fn supervise(
    settings: &Settings,
    run: &Run,
    slot: Option<&Slot>,
    plan: &Plan,
    signals: Signals,
    watchdog: UnixStream,
    summary: &mut Summary,
) -> ExitResult {
    let name = &run.name;
    let started = Instant::now();
    let entry = if let Some(slot) = slot {
        slot::enter(settings, run, slot, plan, &signals).await
    } else {
        let acquired = acquire::acquire(settings, name, &run.lock_options, plan.mode, &signals).await;
        acquired.map(|outcome| Entry::Lock(outcome, None))
    };
    summary.waited_ms = started.elapsed().as_millis();
    let hold = match entry {
        Ok(Entry::Lock(AcquireOutcome::Guard(client, guard), attempt)) => {
            Hold { client, guard, attempt: attempt.map(|attempt| *attempt) }
        }
        Ok(Entry::Lock(AcquireOutcome::Signal(code), _)) => return Ok(code),
        Ok(Entry::Lock(AcquireOutcome::Busy(busy), _)) => {
            if run.conflict_exit_code != exit::OK {
                error!(lock = name, "{name} is busy: {}", busy.description);
            }
            warn_of_long_hold(run, &busy);
            summary.busy = Some(busy.description);
            return Ok(run.conflict_exit_code);
        }
        Ok(Entry::AlreadyDone(success)) => {
            let slot =
                success.slot_name().map_or_else(|| "in this period".to_owned(), |slot| format!("for {slot}"));
            let success = summary.already_done.insert(Success::new(&success));
            info!(lock = name, "{name} was already run {slot} by {} at {}", success.who(), success.when());
            return Ok(exit::OK);
        }
        Ok(Entry::Paused(pause)) => {
            warn!(target: SCHEDULE, lock = name, "{name} is skipped: {pause}; --force runs it anyway");
            summary.paused = true;
            // No later start makes up for a named slot, so its caller must not take it as done.
            return Ok(if run.slot.named.is_some() { exit::BUSY } else { exit::OK });
        }
        Err(failure) if failure.code == exit::UNAVAILABLE => {
            return Err(Failure { code: run.unavailable_exit_code, ..failure });
        }
        Err(failure) => return Err(failure),
    };
    let ended = supervisor::run_job(plan, hold, signals, Shutdown::by_signal(), watchdog, summary).await?;
    Ok(summary::exit_code(run, ended, summary.stop_reason.is_some()))
}

/// Warns if the holder is too old to be an earlier run of the same command line, so that `-q -E 0` cannot hide it.
fn warn_of_long_hold(run: &Run, blocker: &Blocker) {
    let name = &run.name;
    if let Some(max_hold) = run.job.max_hold
        && let Some(holder) = &blocker.holder
        && let Some(age) = holder.held_for()
        && age > max_hold.max(LONG_HOLD)
    {
        warn!(
            target: SCHEDULE,
            lock = name,
            "{name} is skipped: {} has held the lock for {}, which is longer than this job's --max-hold; see {}",
            who(holder),
            format_duration(age),
            command_for("show", name)
        );
    }
}

//! The slot of a scheduled job: builds it from the options, and starts an attempt.

use std::time::Duration;

use leasehold::__command::{OpenSlot, SlotState, Start};
use leasehold::{Client, ErrorKind, JobStatus, Lock, Schedule, Slot, Success};
use tokio::time::{Instant, sleep};
use tracing::{debug, info, warn};

use super::attempt::Attempt;
use super::job::Plan;
use super::{command_tag, slow_clock};
use crate::acquire::{self, AcquireOutcome, CONNECT_RETRY_DELAY};
use crate::args::{Retries, Run, SlotOptions, UNLIMITED};
use crate::exit::{self, Failure};
use crate::log::SCHEDULE;
use crate::rfc3339;
use crate::settings::Settings;
use crate::signals::{Signals, next_fatal};
use crate::slot_name;
use crate::text::{clean, command_for, format_duration, shell_word};

/// A start this long after its occurrence was meant for another one. A clock change accounts for only one hour.
const LATE_START: Duration = Duration::from_hours(2);

/// Returns the slot of `run`, if it has one.
pub(super) fn from_options(run: &Run) -> Result<Option<Slot>, Failure> {
    let options = &run.slot;
    let slot = if let Some(expression) = &options.cron {
        command_tag::of(run).into_iter().fold(cron(expression, options.tz.as_deref())?, Slot::tag)
    } else if let Some(name) = &options.named {
        let slot = Slot::named(name, options.retention.unwrap_or(slot_name::MIN_RETENTION))?;
        // Only the job's record tells whether a time is an occurrence, so `check` decides that case.
        if options.retention.is_none() && !slot_name::is_time(name) {
            return Err(needs_retention());
        }
        slot
    } else if let Some(period) = &options.once_per {
        period.clone()
    } else {
        return Ok(None);
    };
    check_retries(&slot, &options.retries)?;
    Ok(Some(with_rules(slot, options)?))
}

fn needs_retention() -> Failure {
    Failure::usage(
        "--slot needs --retention, unless it is the time of an occurrence of the job; add the time after which the job \
         may run again for this name, such as --retention 90d",
    )
}

fn with_rules(slot: Slot, options: &SlotOptions) -> Result<Slot, leasehold::Error> {
    with_retries(if options.force { slot.force() } else { slot }, &options.retries)
}

pub(super) fn cron(expression: &str, zone: Option<&str>) -> Result<Slot, Failure> {
    let schedule =
        zone.map_or_else(|| Schedule::local(expression), |zone| Schedule::new(expression, zone))?;
    let variable = std::env::var("CRON_TZ").unwrap_or_default();
    let own = schedule.zone();
    let other = clean(&variable);
    // Schedules are equal if their zones are aliases.
    let daily = |zone| Schedule::new("@daily", zone).map_err(|_| zone);
    if !other.is_empty() && daily(own) != daily(other) {
        warn!(
            target: SCHEDULE,
            "CRON_TZ is {other}, but the schedule uses {own}; if your cron obeys CRON_TZ, pass that zone to --tz, and \
             otherwise remove the variable"
        );
    }
    Ok(Slot::cron(schedule))
}

pub(super) fn with_retries(mut slot: Slot, retries: &Retries) -> Result<Slot, leasehold::Error> {
    if let Some(limit) = retries.attempts {
        slot = slot.attempts(limit)?;
    }
    if let Some(delay) = retries.retry_after {
        slot = slot.retry_after(delay)?;
    }
    Ok(slot)
}

pub(super) fn check_retries(slot: &Slot, retries: &Retries) -> Result<(), Failure> {
    if retries.retry_after.is_some() && retries.attempts.map_or(slot.schedule().is_some(), |limit| limit == 1)
    {
        return Err(Failure::usage("--retry-after has no effect with one attempt; add --attempts 2 or more"));
    }
    Ok(())
}

pub(super) enum Entry {
    /// The result of the acquisition. With a guard and a slot, an attempt has started.
    Lock(AcquireOutcome, Option<Box<Attempt>>),
    AlreadyDone(Success),
    Paused(leasehold::Error),
}

/// Acquires the lock and starts an attempt, unless the slot is closed.
pub(super) async fn enter(
    settings: &Settings,
    run: &Run,
    slot: &Slot,
    plan: &Plan,
    signals: &Signals,
) -> Result<Entry, Failure> {
    let Run { name, lock_options, .. } = run;
    let interrupted = |code| Entry::Lock(AcquireOutcome::Signal(code), None);
    let started = Instant::now();
    let (client, wait, state) = tokio::select! {
        checked = connect_and_check(settings, run, slot) => checked?,
        signal = next_fatal(signals) => return signal.map(interrupted),
    };
    let open = match state {
        Ok(None) => return Err(needs_retention()),
        Ok(Some(SlotState::Open(open))) => open,
        Ok(Some(SlotState::Closed(success))) => {
            command_tag::check(run, &success)?;
            if slot.schedule().is_some() && !run.slot.polling {
                warn_of_late_start(name, &success, started.elapsed());
            }
            return Ok(Entry::AlreadyDone(success));
        }
        Err(error) => return refused(run, error),
    };
    let mut delay = open.retry_in();
    let skipped = loop {
        if !delay.is_zero() {
            let reason = format!(
                "an attempt of {name} has failed, and the next may start in {}",
                format_duration(delay)
            );
            if delay > wait.remaining() {
                break Err(Failure::new(exit::BUSY, reason));
            }
            info!(lock = name, "waiting: {reason}");
            tokio::select! {
                () = sleep(delay) => {}
                signal = next_fatal(signals) => break signal.map(interrupted),
            }
        }
        let connected = (client.clone(), wait.remaining());
        let guard =
            match acquire::acquire_with(connected, settings, name, lock_options, plan.mode, signals).await? {
                AcquireOutcome::Guard(_, guard) => guard,
                outcome => return Ok(Entry::Lock(outcome, None)),
            };
        // The attempt is left to a machine that has the program. The previous holder may have just installed it, so this
        // is checked under the lock.
        if let Err(failure) = plan.program.check() {
            record_unstarted(&open, name, &failure).await;
            break Err(failure);
        }
        delay = tokio::select! {
            start = open.start(&guard) => match start {
                Ok(Start::Attempt(attempt)) => {
                    let attempt = Box::new(Attempt::new(open, attempt, None));
                    return Ok(Entry::Lock(AcquireOutcome::Guard(client, guard), Some(attempt)));
                }
                Ok(Start::AlreadyDone(success)) => break command_tag::check(run, &success).map(|()| Entry::AlreadyDone(success)),
                Ok(Start::RetryIn(delay)) => delay,
                Err(error) => break refused(run, error),
            },
            signal = next_fatal(signals) => break signal.map(interrupted),
        };
    };
    // This waits for the release of the dropped guard.
    acquire::close(&client).await;
    skipped
}

/// Records that the job's program cannot start in this slot, which uses no attempt.
pub(super) async fn record_unstarted(open: &OpenSlot, name: &str, failure: &Failure) {
    let attempt = open.unstarted_attempt();
    if let Err(error) = open.record_failure(&attempt, &failure.text, Some(failure.code.into())).await {
        warn!(target: SCHEDULE, lock = name, "cannot record why {name} failed: {error}");
    }
}

fn refused(run: &Run, error: leasehold::Error) -> Result<Entry, Failure> {
    match error.kind() {
        ErrorKind::Paused => Ok(Entry::Paused(error)),
        ErrorKind::Exhausted => {
            // Without `--slot`, `retry` selects the job's latest failure, which may be in another named slot.
            let option = run.slot.named.as_ref().map(|slot| format!(" --slot={}", shell_word(slot)));
            let retry = command_for(&format!("retry{}", option.unwrap_or_default()), &run.name);
            Err(Failure::new(exit::EXHAUSTED, format!("{error}; {retry} allows another attempt")))
        }
        // The options are valid, but the job runs in another zone than this host's.
        ErrorKind::Invalid if run.slot.cron.is_some() => Err(Failure { code: exit::CONFIG, ..error.into() }),
        // The code for a lost lock would say that the job has run.
        ErrorKind::Lost => Err(Failure { code: exit::UNAVAILABLE, ..error.into() }),
        _ => Err(error.into()),
    }
}

fn warn_of_late_start(name: &str, success: &Success, waited: Duration) {
    if let Some(slot) = success.slot_name()
        && let Some(occurrence) = rfc3339::parse(&slot)
        && let Ok(late) = (success.finished_at() + success.age()).duration_since(occurrence)
        && late > LATE_START + waited
    {
        warn!(
            target: SCHEDULE,
            lock = name,
            "{name} is skipped: its latest occurrence, {slot}, was {} ago and has succeeded; check that the timer \
             agrees with --cron and --tz, or pass --polling",
            format_duration(late)
        );
    }
}

/// The state of a slot, or `None` if `--slot` is a plain name without `--retention`.
type Checked = Result<Option<SlotState>, leasehold::Error>;

/// Checks the slot or, if `--slot` is the time of an occurrence, that occurrence.
async fn check(lock: &Lock, run: &Run, slot: &Slot) -> Checked {
    let mut state = lock.check_slot(slot).await?;
    // The library takes every name literally, so a slot that it has closed or is running keeps its name.
    let (Some(text), SlotState::Open(_)) = (&run.slot.named, &state) else { return Ok(Some(state)) };
    let job = lock.job_status().await?;
    let running = job.as_ref().and_then(JobStatus::running);
    let occurrence = slot_name::occurrence(text, job.as_ref());
    if occurrence.is_none() && run.slot.retention.is_none() {
        return Ok(None);
    }
    if running.is_some_and(|attempt| attempt.slot() == *text) {
        return Ok(Some(state));
    }
    if let Some(name) = &occurrence {
        let retention = slot_name::retention(name, job.as_ref()).max(run.slot.retention.unwrap_or_default());
        state = lock.check_slot(&with_rules(Slot::named(name, retention)?, &run.slot)?).await?;
    }
    let own = occurrence.unwrap_or_else(|| text.clone());
    // The library warns of an earlier run only for periods and schedules.
    if let (Some(attempt), SlotState::Open(_)) = (running.filter(|attempt| attempt.slot() != own), &state) {
        let name = &run.name;
        let other = attempt.slot();
        let host = attempt.holder().host().unwrap_or("another host");
        warn!(target: SCHEDULE, lock = name, "{name} cannot start for {own}: the run for {other} on {host} still holds the lock");
    }
    Ok(Some(state))
}

/// The limit of `--wait`, which covers all waits together.
struct Wait {
    limit: Duration,
    started: Instant,
}

impl Wait {
    fn remaining(&self) -> Duration {
        if self.limit == UNLIMITED { UNLIMITED } else { self.limit.saturating_sub(self.started.elapsed()) }
    }
}

/// Connects and checks the slot. With `--wait`, temporary failures of the check count as waiting for the lock.
async fn connect_and_check(
    settings: &Settings,
    run: &Run,
    slot: &Slot,
) -> Result<(Client, Wait, Checked), Failure> {
    let (client, limit) = acquire::connect(settings, run.lock_options.wait_limit()).await?;
    let mut lock = client.lock(&run.name)?;
    if let Some(label) = settings.label(&run.lock_options.hold) {
        lock = lock.label(label)?;
    }
    let wait = Wait { limit, started: Instant::now() };
    loop {
        let may_wait = || run.lock_options.wait.is_some() && CONNECT_RETRY_DELAY < wait.remaining();
        let checked = async {
            if let Some(schedule) = slot.schedule() {
                slow_clock::wait(&lock, run, schedule, wait.remaining()).await?;
            }
            check(&lock, run, slot).await
        };
        match checked.await {
            Err(error) if error.is_temporary() && may_wait() => debug!("waiting for the server: {error}"),
            state => return Ok((client, wait, state)),
        }
        sleep(CONNECT_RETRY_DELAY).await;
    }
}

//! `run --once-per`: checks the slot before and under the lock, and records the job's success.

use std::time::Duration;

use leasehold::{Client, ErrorKind, Guard, LostReason, OpenSlot, Slot, SlotState, Success};
use tokio::time::{Instant, sleep};
use tracing::{debug, warn};

use crate::acquire::{self, AcquireOutcome, CONNECT_RETRY_DELAY, Mode};
use crate::args::{Run, UNLIMITED};
use crate::exit::{self, Failure};
use crate::settings::Settings;
use crate::signals::{Signals, next_fatal};

/// How long the record may take before a signal abandons it. Abandoning it makes the job run again.
const SIGNAL_GRACE: Duration = Duration::from_secs(1);

pub(super) enum Start {
    /// The result of the acquisition. With a guard and `--once-per`, the slot is open.
    Attempt(AcquireOutcome, Option<OpenSlot>),
    AlreadyDone(Success),
}

/// Acquires the lock, unless `--once-per` is given and its slot is closed.
pub(super) async fn start(
    settings: &Settings,
    run: &Run,
    mode: Mode,
    signals: &Signals,
) -> Result<Start, Failure> {
    let Run { name, lock_options, .. } = run;
    let Some(slot) = &run.once_per else {
        return Ok(Start::Attempt(
            acquire::acquire(settings, name, lock_options, mode, signals).await?,
            None,
        ));
    };
    let interrupted = |code| Start::Attempt(AcquireOutcome::Signal(code), None);
    let (client, wait, open) = tokio::select! {
        checked = connect_and_check(settings, run, slot) => match checked? {
            (client, wait, SlotState::Open(open)) => (client, wait, open),
            (_, _, SlotState::Closed(success)) => return Ok(Start::AlreadyDone(success)),
        },
        signal = next_fatal(signals) => return signal.map(interrupted),
    };
    let outcome = acquire::acquire_with((client, wait), settings, name, lock_options, mode, signals).await?;
    let AcquireOutcome::Guard(client, guard) = &outcome else { return Ok(Start::Attempt(outcome, None)) };
    let skipped = tokio::select! {
        checked = open.recheck(guard) => match checked {
            Ok(None) => return Ok(Start::Attempt(outcome, Some(open))),
            Ok(Some(success)) => Ok(Start::AlreadyDone(success)),
            // The code for a lost lock would say that the job has run.
            Err(error) if error.kind() == ErrorKind::Lost => Err(Failure { code: exit::UNAVAILABLE, ..error.into() }),
            Err(error) => Err(error.into()),
        },
        signal = next_fatal(signals) => signal.map(interrupted),
    };
    // This releases the lock.
    acquire::close(client).await;
    skipped
}

/// Returns the client, the remainder of the wait and the state of the slot. Temporary failures of the check count as
/// waiting for the lock.
async fn connect_and_check(
    settings: &Settings,
    run: &Run,
    slot: &Slot,
) -> Result<(Client, Duration, SlotState), Failure> {
    let (client, wait) = acquire::connect(settings, run.lock_options.wait_limit()).await?;
    let mut lock = client.lock(&run.name)?;
    if let Some(label) = run.lock_options.label.as_ref().or(settings.file.label.as_ref()) {
        lock = lock.label(label)?;
    }
    let started = Instant::now();
    loop {
        let remaining = if wait == UNLIMITED { wait } else { wait.saturating_sub(started.elapsed()) };
        let error = match lock.check_slot(slot).await {
            Ok(state) => return Ok((client, remaining, state)),
            Err(error) => error,
        };
        let temporary = matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut);
        if !temporary || started.elapsed() + CONNECT_RETRY_DELAY >= wait {
            return Err(error.into());
        }
        debug!("waiting for the server: {error}");
        sleep(CONNECT_RETRY_DELAY).await;
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Recorded {
    Yes,
    /// The lock was lost while the job ran.
    Lost,
    /// The lock was held until the job ended, as far as is known, but the server did not confirm the record.
    Unconfirmed,
}

/// Records the job's success, and warns if that fails.
pub(super) async fn record(name: &str, open: &OpenSlot, guard: &Guard, signals: &Signals) -> Recorded {
    let was_held = guard.is_held();
    let abandon = async {
        sleep(SIGNAL_GRACE).await;
        next_fatal(signals).await
    };
    let (cause, lost) = tokio::select! {
        recorded = open.record_success(guard) => match recorded {
            Ok(_) => return Recorded::Yes,
            Err(error) => (error.to_string(), matches!(error.lost_reason(), Some(LostReason::Gone | LostReason::Taken))),
        },
        _ = abandon => ("a signal interrupted the wait for the server".to_owned(), false),
    };
    warn!(lock = name, "{name} succeeded, but may run again because its record is not confirmed: {cause}");
    if lost || !was_held { Recorded::Lost } else { Recorded::Unconfirmed }
}

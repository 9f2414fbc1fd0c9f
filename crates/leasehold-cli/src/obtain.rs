//! Getting a lock, or learning who has it.

use std::time::Duration;

use leasehold::{Attempt, Busy, Client, ErrorKind, Guard, Lock};
use tokio::time::{Instant, sleep, timeout_at};
use tracing::{debug, info, warn};

use crate::args::{ENDLESS, Want};
use crate::exit::Failure;
use crate::settings::Settings;
use crate::signals::{Signals, fatal};

/// Between two attempts to connect, while there is time to wait.
const AGAIN: Duration = Duration::from_millis(250);

/// Connects, and returns the client with what is left of `wait`. [`ENDLESS`] means no limit.
///
/// An unreachable server is retried only if `--wait` was given: otherwise a wrong address would look like a busy
/// lock. The attempt that succeeds does not count against the wait, or a distant server would leave none.
pub(crate) async fn connect(
    settings: &Settings,
    wait: Option<Duration>,
) -> Result<(Client, Duration), Failure> {
    let began = Instant::now();
    let mut reported = false;
    loop {
        let left =
            wait.filter(|wait| *wait != ENDLESS).map_or(ENDLESS, |wait| wait.saturating_sub(began.elapsed()));
        let error = match settings.locks()?.connect().await {
            Ok(client) => return Ok((client, left)),
            Err(error) => error,
        };
        let temporary = matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut);
        if !temporary || wait.is_none_or(|wait| began.elapsed() + AGAIN >= wait) {
            return Err(error.into());
        }
        if std::mem::replace(&mut reported, true) {
            debug!("waiting for the server: {error}");
        } else {
            info!("waiting for the server: {error}");
        }
        sleep(AGAIN).await;
    }
}

/// The lock, with its options.
fn lock(client: &Client, settings: &Settings, name: &str, want: &Want) -> Result<Lock, Failure> {
    // A job is ended before its lock is: the time for that must be there when it begins.
    let lock = client.lock(name)?.renewed(settings.lease(want))?.confirm_first();
    let lock = match want.label.as_ref().or(settings.file.label.as_ref()) {
        Some(label) => lock.label(label)?,
        None => lock,
    };
    let name = name.to_owned();
    Ok(lock.on_wait(move |busy| info!(lock = name, "waiting for {name}: {busy}")))
}

/// How it went.
pub(crate) enum Got {
    Guard(Client, Guard),
    Busy(Busy),
    /// A signal ended the wait: the exit code.
    Signal(u8),
}

/// Connects and gets the lock, unless a signal comes first.
pub(crate) async fn get(
    settings: &Settings,
    name: &str,
    want: &Want,
    min_hold: Duration,
    signals: &Signals,
) -> Result<Got, Failure> {
    let wait = if want.no_wait { Some(Duration::ZERO) } else { want.wait };
    let (client, left) = tokio::select! {
        connected = connect(settings, wait) => connected?,
        signal = fatal(signals) => return signal.map(Got::Signal),
    };
    let lock = lock(&client, settings, name, want)?.min_hold(min_hold)?;
    let got = tokio::select! {
        attempt = obtain(&lock, left) => match attempt {
            Ok(Attempt::Acquired(guard)) => return Ok(Got::Guard(client, guard)),
            Ok(Attempt::Busy(busy)) if left.is_zero() => return Ok(Got::Busy(busy)),
            Ok(Attempt::Busy(busy)) => Ok(Got::Busy(busy)),
            Err(error) => Err(error.into()),
        },
        // The place in the queue goes with the wait, which is dropped.
        signal = fatal(signals) => signal.map(Got::Signal),
    };
    leave(&client).await;
    got
}

async fn obtain(lock: &Lock, wait: Duration) -> Result<Attempt, leasehold::Error> {
    if wait == ENDLESS {
        lock.acquire().await.map(Attempt::Acquired)
    } else {
        lock.acquire_within(wait).await
    }
}

/// Leaves the queue, and whatever else there is, without keeping anybody waiting.
pub(crate) async fn leave(client: &Client) {
    const SOON: Duration = Duration::from_secs(2);
    if timeout_at(Instant::now() + SOON, client.close_within(SOON)).await.is_err() {
        warn!("the server could not be told in time; it passes over whoever is gone");
    }
}

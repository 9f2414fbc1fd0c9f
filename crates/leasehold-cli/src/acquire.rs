//! Connecting and acquiring a lock, for `run`, `acquire` and `wait`.

use std::time::Duration;

use leasehold::{Busy, Client, ClientHolder, Guard, HoldOptions, Holder, Kind};
use tokio::time::{Instant, sleep, timeout_at};
use tracing::{info, warn};

use crate::args::{LockOptions, UNLIMITED};
use crate::exit::Failure;
use crate::platform::{Signals, next_fatal};
use crate::settings::Settings;
use crate::{connect, flock};

pub(crate) const CONNECT_RETRY_DELAY: Duration = Duration::from_millis(250);

/// How long closing may take if the command has no lock to release.
pub(crate) const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The interval between attempts on a name that is held as another kind of lock, whose queue cannot be joined.
const OTHER_KIND_RETRY_DELAY: Duration = Duration::from_millis(200);

/// Connects, and returns the client and the remainder of `wait`. [`UNLIMITED`] means no limit.
///
/// An unreachable server is retried only if `--wait` was given: otherwise a wrong address would look like a busy
/// lock. A first attempt that succeeds does not count against the wait, or a distant server would leave none.
pub(crate) async fn connect(
    settings: &Settings,
    wait: Option<Duration>,
) -> Result<(Client, Duration), Failure> {
    let started = Instant::now();
    let error = match settings.builder().connect().await {
        Ok(client) => return Ok((client, wait.unwrap_or(UNLIMITED))),
        Err(error) => error,
    };
    let remaining = || match wait {
        None => Duration::ZERO,
        Some(UNLIMITED) => UNLIMITED,
        Some(wait) => wait.saturating_sub(started.elapsed()),
    };
    if !error.is_temporary() || remaining() <= CONNECT_RETRY_DELAY {
        return Err(connect::failure(error));
    }
    info!("waiting for the server: {error}");
    // One client makes all further attempts, so that it pauses if one of them has found the server loading its data.
    let client = settings.builder().wait_for_server(remaining()).connect().await.map_err(connect::failure)?;
    Ok((client, remaining()))
}

/// What to acquire. On the server, a name is an exclusive lock or a read-write lock, but never both at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// The exclusive lock. Only this kind has a minimum hold time and can be handed off.
    Lock {
        min_hold: Duration,
    },
    /// The exclusive lock, or write access if the name is in use as a read-write lock.
    LockOrWrite,
    Read,
    Write,
    /// One permit of a semaphore of this size.
    Permit(u32),
    /// One of this many numbered permits.
    OneOf(u32),
}

pub(crate) enum AcquireOutcome {
    Guard(Client, Guard),
    Busy(Blocker),
    /// A signal interrupted the wait. Contains the exit code.
    Signal(u8),
}

/// What has kept the command from acquiring the lock.
pub(crate) struct Blocker {
    pub(crate) description: String,
    /// The holder, if the server's reply names one. A lock that is resting for its minimum hold time has none.
    pub(crate) holder: Option<Box<ClientHolder>>,
}

impl Blocker {
    fn new(busy: &Busy) -> Self {
        let holder = busy.holder().and_then(Holder::client);
        Self { description: busy.to_string(), holder: holder.cloned().map(Box::new) }
    }
}

/// Connects and acquires the lock, unless a signal arrives first.
pub(crate) async fn acquire(
    settings: &Settings,
    name: &str,
    lock_options: &LockOptions,
    mode: Mode,
    signals: &Signals,
) -> Result<AcquireOutcome, Failure> {
    let connected = tokio::select! {
        connected = connect(settings, lock_options.wait_limit()) => connected?,
        signal = next_fatal(signals) => return signal.map(AcquireOutcome::Signal),
    };
    acquire_with(connected, settings, name, lock_options, mode, signals).await
}

/// Like [`acquire`], given the result of [`connect()`].
pub(crate) async fn acquire_with(
    (client, remaining): (Client, Duration),
    settings: &Settings,
    name: &str,
    lock_options: &LockOptions,
    mode: Mode,
    signals: &Signals,
) -> Result<AcquireOutcome, Failure> {
    let request = Request { client: &client, settings, name, lock_options };
    let outcome = tokio::select! {
        attempt = request.acquire(mode, remaining) => match attempt {
            Ok(Ok(guard)) => return Ok(AcquireOutcome::Guard(client.clone(), guard)),
            Ok(Err(busy)) if remaining.is_zero() => return Ok(AcquireOutcome::Busy(busy)),
            Ok(Err(busy)) => Ok(AcquireOutcome::Busy(busy)),
            Err(error) => Err(error.into()),
        },
        // Dropping the acquire future cancels the queue entry.
        signal = next_fatal(signals) => signal.map(AcquireOutcome::Signal),
    };
    close(&client).await;
    outcome
}

struct Request<'a> {
    client: &'a Client,
    settings: &'a Settings,
    name: &'a str,
    lock_options: &'a LockOptions,
}

impl Request<'_> {
    /// Waits for at most `wait`, also while the name is held as the other kind of lock. Returns the guard, or
    /// what blocks it.
    async fn acquire(&self, mode: Mode, wait: Duration) -> Result<Result<Guard, Blocker>, leasehold::Error> {
        let started = Instant::now();
        let remaining = || if wait == UNLIMITED { wait } else { wait.saturating_sub(started.elapsed()) };
        let mut current = mode;
        let mut reported = false;
        // Without `--wait`, a server that cannot give a lock is an error, like one that is unreachable. A wait would
        // retry it.
        let mut is_first_try = self.lock_options.wait_limit().is_none();
        loop {
            let limit = if is_first_try { Duration::ZERO } else { remaining() };
            let error = match self.attempt(current, limit).await {
                Ok(guard) => return Ok(Ok(guard)),
                Err(error) => error,
            };
            match error.busy() {
                Some(_) if std::mem::take(&mut is_first_try) => {
                    flock::warn_of_timeout(self.settings);
                    continue;
                }
                Some(busy) => return Ok(Err(Blocker::new(busy))),
                None => {}
            }
            let holder = match (mode, error.other_kind()) {
                (Mode::Permit(_) | Mode::OneOf(_), _) => return Err(error),
                (Mode::LockOrWrite, Some(kind @ (Kind::Lock | Kind::RwLock))) => {
                    current = if kind == Kind::RwLock { Mode::Write } else { mode };
                    continue;
                }
                (_, Some(Kind::Lock)) => "held as an exclusive lock",
                (_, Some(Kind::RwLock)) => "held as a read-write lock",
                _ => return Err(error),
            };
            if remaining().is_zero() {
                return Ok(Err(Blocker { description: holder.to_owned(), holder: None }));
            }
            if self.lock_options.wait.is_none() {
                flock::warn_of_timeout(self.settings);
            }
            if !std::mem::replace(&mut reported, true) {
                info!(lock = self.name, "waiting for {}: {holder}", self.name);
            }
            sleep(remaining().min(OTHER_KIND_RETRY_DELAY)).await;
        }
    }

    /// An [`UNLIMITED`] wait never ends.
    async fn attempt(&self, mode: Mode, wait: Duration) -> Result<Guard, leasehold::Error> {
        let Self { client, name, .. } = *self;
        match mode {
            Mode::Lock { .. } | Mode::LockOrWrite => {
                let min_hold = if let Mode::Lock { min_hold } = mode { min_hold } else { Duration::ZERO };
                // The job must be stopped before the lease expires, so it needs a confirmed lease when it
                // starts. The other primitives always confirm first.
                let lock = self.configure(client.lock(name)?)?.confirm_first().min_hold(min_hold)?;
                Box::pin(limit_wait(&lock, wait).acquire()).await
            }
            Mode::Read => Box::pin(limit_wait(&self.configure(client.rw_lock(name)?)?, wait).read()).await,
            Mode::Write => Box::pin(limit_wait(&self.configure(client.rw_lock(name)?)?, wait).write()).await,
            Mode::Permit(size) => {
                Box::pin(limit_wait(&self.configure(client.semaphore(name, size)?)?, wait).acquire()).await
            }
            Mode::OneOf(size) => {
                let permit = Box::pin(
                    limit_wait(&self.configure(client.numbered_permits(name, size)?)?, wait).acquire(),
                )
                .await?;
                Ok(permit.into_guard())
            }
        }
    }

    fn configure<P: HoldOptions>(&self, primitive: P) -> Result<P, leasehold::Error> {
        let name = self.name.to_owned();
        let options = &self.lock_options.hold;
        let report = move |busy: &Busy| info!(lock = name, "waiting for {name}: {busy}");
        let mut primitive = primitive.on_wait(report);
        if let Some(lease) = self.settings.chosen_lease(options.ttl) {
            primitive = primitive.renewed(lease)?;
        }
        match self.settings.label(options) {
            Some(label) => primitive.label(label),
            None => Ok(primitive),
        }
    }
}

/// Closes the client, which removes its queue entries. Gives up after 2 s.
pub(crate) async fn close(client: &Client) {
    if timeout_at(Instant::now() + CLOSE_TIMEOUT, client.close_within(CLOSE_TIMEOUT)).await.is_err() {
        warn!("timed out while leaving the queue; the server skips waiters that have disconnected");
    }
}

/// Returns a handle that waits for at most `wait`.
///
/// A command that does not wait has no deadline to keep. It retries its request, so that a short stall of the server does
/// not cost a run.
pub(crate) fn limit_wait<P: HoldOptions>(primitive: &P, wait: Duration) -> P {
    if wait.is_zero() { primitive.no_wait() } else { primitive.max_wait(wait) }
}

//! Makes a runtime that shuts down wait briefly for pending releases.
//!
//! When `main` returns, its guards are dropped, then the runtime, and then the process exits, which ends the
//! background thread. So each runtime that uses a client gets an idle task whose destructor waits for the releases.
//!
//! A guard owned by another task may be dropped after that destructor has run. It then spawns a new task, which a
//! runtime that is shutting down drops immediately, so the wait happens there.

use std::cell::Cell;
use std::collections::HashSet;
use std::sync::{Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};

use tokio::runtime::{Handle, Id};
use tokio_util::sync::CancellationToken;

use super::context::Context;

/// The longest time that releases delay the shutdown of one runtime, for all clients together.
pub(crate) const SHUTDOWN_WAIT: Duration = Duration::from_secs(2);

thread_local! {
    /// The runtime that this thread is shutting down, and how long it has waited for releases so far.
    static SHUTTING_DOWN: Cell<Option<(Id, Duration)>> = const { Cell::new(None) };
}

pub(crate) struct ShutdownHooks {
    client: Weak<Context>,
    /// The runtimes that have a hook, or need none.
    runtimes: Mutex<HashSet<Id>>,
    /// Cancelled when the client has no releases left to send. The hooks then end without waiting.
    pub(super) finished: CancellationToken,
}

impl ShutdownHooks {
    pub(super) fn new(client: Weak<Context>, background: Id) -> Self {
        Self { client, runtimes: Mutex::new([background].into()), finished: CancellationToken::new() }
    }

    /// Gives the current runtime a hook, if there is a runtime and it has none. Must not be called while the
    /// client's table is locked.
    pub(super) fn install(&self) {
        let Ok(runtime) = Handle::try_current() else { return };
        if self.runtimes.lock().unwrap_or_else(PoisonError::into_inner).insert(runtime.id()) {
            let hook = Hook { client: self.client.clone(), runtime: runtime.id() };
            let finished = self.finished.clone();
            runtime.spawn(async move {
                let _hook = hook;
                finished.cancelled().await;
            });
        }
    }
}

struct Hook {
    client: Weak<Context>,
    runtime: Id,
}

impl Drop for Hook {
    fn drop(&mut self) {
        let Some(client) = self.client.upgrade().filter(|client| !client.hooks.finished.is_cancelled())
        else {
            return;
        };
        client.hooks.runtimes.lock().unwrap_or_else(PoisonError::into_inner).remove(&self.runtime);
        let waited = match SHUTTING_DOWN.get() {
            Some((runtime, waited)) if runtime == self.runtime => waited,
            _ => Duration::ZERO,
        };
        // Guards that are dropped one by one wait a round trip each. Half of the time is kept for the last of
        // them, which then waits for all the others together.
        let limit = if client.table().holders.is_empty() { SHUTDOWN_WAIT } else { SHUTDOWN_WAIT / 2 };
        let began = Instant::now();
        client.releases.block_until_attempted(limit.saturating_sub(waited));
        SHUTTING_DOWN.set(Some((self.runtime, waited + began.elapsed())));
    }
}

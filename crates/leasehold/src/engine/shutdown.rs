//! Makes a runtime that shuts down wait briefly for pending releases.
//!
//! When `main` returns, its guards are dropped, then the runtime, and then the process exits, which ends the background
//! thread. So each runtime that uses a client gets a hook, whose destructor waits for the releases. This is the only
//! task that the engine spawns outside the background thread.
//!
//! A guard owned by another task may be dropped after that destructor has run. It then spawns a new task, which a
//! runtime that is shutting down drops immediately, so the wait happens there.

use std::cell::Cell;
use std::collections::HashSet;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::runtime::{Handle, Id};
use tokio_util::sync::CancellationToken;

use super::state::{Delayed, PendingReleases, Table};
use crate::base::{Background, Clock};

/// The longest time that releases delay the shutdown of one runtime, for all clients together.
pub(crate) const SHUTDOWN_WAIT: Duration = Duration::from_secs(2);

thread_local! {
    /// The runtime that this thread is shutting down, and how long it has waited for releases so far.
    static SHUTTING_DOWN: Cell<Option<(Id, Duration)>> = const { Cell::new(None) };
}

/// Returns how long the shutdown of the current runtime has waited for releases, or zero if it is not shutting down.
pub(super) fn time_waited() -> Duration {
    Handle::try_current().map_or(Duration::ZERO, |runtime| time_waited_by(runtime.id()))
}

fn time_waited_by(runtime: Id) -> Duration {
    SHUTTING_DOWN.get().filter(|(id, _)| *id == runtime).map_or(Duration::ZERO, |(_, waited)| waited)
}

/// Keeps track of the runtimes that have a `Hook` for one client.
pub(super) struct ShutdownHooks {
    /// The state of the client's owners, from which a hook learns whether any holds remain.
    table: Arc<Mutex<Table>>,
    /// The background releases that have not been attempted yet, which a hook waits for.
    releases: Arc<PendingReleases>,
    /// The runtimes that have a hook, or need none.
    runtimes: Mutex<HashSet<Id>>,
    /// `false` for an in-memory client, whose holds end with the process anyway.
    enabled: bool,
    /// Cancelled when the client has no releases left to send. The hooks then end without waiting.
    pub(super) finished: CancellationToken,
}

impl ShutdownHooks {
    pub(super) fn new(
        table: Arc<Mutex<Table>>,
        releases: Arc<PendingReleases>,
        background: &Background,
    ) -> Self {
        Self {
            table,
            releases,
            // The background runtime needs no hook, because it is the one that sends the releases.
            runtimes: Mutex::new([background.runtime().id()].into()),
            // Only an in-memory client has a virtual clock.
            enabled: matches!(background.clock(), Clock::System),
            finished: CancellationToken::new(),
        }
    }

    /// Gives the current runtime a hook, if there is a runtime and it has none. The table must not be locked, because a
    /// runtime that is shutting down drops the hook during this call, and its destructor locks the table.
    pub(super) fn install(self: &Arc<Self>) {
        let Ok(runtime) = Handle::try_current() else { return };
        // `insert` returns `false` if the runtime already has a hook or needs none.
        if self.enabled && self.runtimes.lock().insert(runtime.id()) {
            let hook = Hook { hooks: Arc::downgrade(self), runtime: runtime.id() };
            let finished = self.finished.clone();
            runtime.spawn(async move {
                let _hook = hook;
                finished.cancelled().await;
            });
        }
    }
}

/// The value that a runtime's idle task owns. When the runtime drops it, it blocks until the pending releases have been
/// attempted, or `SHUTDOWN_WAIT` is used up.
struct Hook {
    /// Weak, so that the idle task does not keep the client's state alive.
    hooks: Weak<ShutdownHooks>,
    /// The runtime that the task was spawned on.
    runtime: Id,
}

impl Drop for Hook {
    fn drop(&mut self) {
        // There is nothing to wait for if the client is gone or its cleanup task has ended.
        let Some(hooks) = self.hooks.upgrade().filter(|hooks| !hooks.finished.is_cancelled()) else { return };
        // A guard that this runtime drops later must be able to install a new hook.
        hooks.runtimes.lock().remove(&self.runtime);
        // All hooks of one runtime share the time limit, so the time that earlier ones have waited is subtracted.
        let waited = time_waited_by(self.runtime);
        // A runtime drops its tasks one by one. Each guard in them installs a new hook, which waits a round trip for
        // that guard's release, so many guards could use up the time. While holds remain, the hooks therefore use only
        // half of it. The other half lets the last guard's hook wait for all remaining releases at once.
        let has_holds = !hooks.table.lock().holders.is_empty();
        let limit = match (has_holds, hooks.releases.has_delayed()) {
            (false, _) => SHUTDOWN_WAIT,
            // The delay alone takes half of the time.
            (true, true) => SHUTDOWN_WAIT * 3 / 4,
            (true, false) => SHUTDOWN_WAIT / 2,
        };
        let started = Instant::now();
        hooks.releases.block_until_attempted(limit.saturating_sub(waited), Delayed::Await);
        SHUTTING_DOWN.set(Some((self.runtime, waited + started.elapsed())));
    }
}

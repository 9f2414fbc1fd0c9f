//! Starts a client's background tasks, and stops them when the client is closed or dropped.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::{Mutex, mpsc};
use tokio::task::{AbortHandle, JoinHandle};
use tokio_util::sync::CancellationToken;
use tracing::{debug, warn};
use uuid::Uuid;

use super::context::{Context, Settings};
use super::events::{loss, push, waitlist, work};
use super::state::{Lifecycle, Record};
use super::tasks::{cleanup, delegates, leader_value, recheck, renewal, watch};
use crate::backend::api::{Backend, PushHandler};
use crate::base::backstop::Check;
use crate::base::{Background, Moment, metrics, panic};

/// The pause before a task restarts after a panic, so that a repeated panic does not become a busy loop.
const RESTART_DELAY: Duration = Duration::from_millis(50);

/// The most locks that the warning about a timeout of closing names.
const NAMED_LOCKS: usize = 3;

/// Owns a client's tasks. When the last handle drops it, the tasks finish the pending releases and end.
pub(crate) struct Driver {
    pub(crate) context: Arc<Context>,
    /// Keeps the thread, whose timers the blocking API uses, running for as long as a handle exists.
    pub(crate) background: Background,
    /// Asks the tasks to end. The cleanup task first finishes the queued releases.
    stop: CancellationToken,
    /// Lets `abort` end the tasks without locking `tasks`, which a concurrent `stop` may hold.
    abort_handles: Vec<AbortHandle>,
    /// The tasks that `stop` has yet to wait for.
    tasks: Mutex<Vec<JoinHandle<()>>>,
    /// A call of `close` has reached its limit, and has decided when the tasks end.
    has_timed_out: AtomicBool,
}

impl Driver {
    /// Registers the push handler, and spawns the renewal, recheck, delegate, watch and cleanup tasks.
    pub(crate) fn start(
        backend: Arc<dyn Backend>,
        pushes: &PushHandler,
        client_id: Uuid,
        settings: Settings,
        background: Background,
    ) -> Arc<Self> {
        metrics::describe();
        let (sender, mut jobs) = mpsc::unbounded_channel();
        let context = Arc::new(Context::new(backend, client_id, settings, sender, &background));
        push::register(&context, pushes);
        // Makes the caller's runtime wait for pending releases when it shuts down.
        context.hooks.install();
        let stop = CancellationToken::new();
        let tasks = vec![
            background.spawn({
                let context = context.clone();
                let stop = stop.clone();
                async move { while panicked("renewal", renewal::run(&context, &stop)).await {} }
            }),
            background.spawn({
                let context = context.clone();
                let stop = stop.clone();
                async move { while panicked("recheck", recheck::run(&context, &stop)).await {} }
            }),
            background.spawn({
                let context = context.clone();
                let stop = stop.clone();
                async move { while panicked("delegate", delegates::run(&context, &stop)).await {} }
            }),
            background.spawn({
                let context = context.clone();
                let stop = stop.clone();
                async move { while panicked("watch", watch::run(&context, &stop)).await {} }
            }),
            background.spawn({
                let context = context.clone();
                let stop = stop.clone();
                // Dropping this guard tells runtimes that are shutting down that no release is left to wait for.
                let finished = context.hooks.finished.clone().drop_guard();
                async move {
                    while panicked("cleanup", cleanup::run(&context, &mut jobs, &stop)).await {}
                    drop(finished);
                    // This task closes the connections because it needs them longest: it sends the remaining releases
                    // after the other tasks have stopped.
                    context.backend.close(context.settings.command_timeout).await;
                }
            }),
        ];
        let abort_handles = tasks.iter().map(JoinHandle::abort_handle).collect();
        let driver = Arc::new(Self {
            context,
            background,
            stop,
            abort_handles,
            tasks: Mutex::new(tasks),
            has_timed_out: AtomicBool::new(false),
        });
        if let Some(backstop) = &driver.context.backstop {
            backstop.register(Arc::downgrade(&driver) as _);
        }
        driver
    }

    /// Starts the task that checks after each `interval` that the server still has the value that an election's leader
    /// has published. The task ends with the hold.
    pub(crate) fn keep_leader_value(
        &self,
        record: Arc<Record>,
        value: leader_value::LeaderValue,
        interval: Duration,
    ) {
        self.background.spawn(leader_value::run(self.context.clone(), record, value, interval));
    }

    /// Stops the tasks and waits for them to end. Cancel safe, and concurrent callers all wait.
    async fn stop(&self) {
        self.stop.cancel();
        let mut tasks = self.tasks.lock().await;
        // A handle is removed only after its task has ended. If this future is dropped, the next caller still waits for
        // that task.
        while let Some(task) = tasks.last_mut() {
            let _ = task.await;
            tasks.pop();
        }
    }

    /// Ends the tasks and closes the connections immediately.
    async fn abort(&self) {
        self.stop.cancel();
        self.abort_handles.iter().for_each(AbortHandle::abort);
        // The aborted cleanup task will not finish the queued releases, so a concurrent `close` must stop waiting.
        self.context.cleanup.abandon();
        self.context.backend.close(Duration::ZERO).await;
    }

    /// Ends the tasks when the remaining releases have finished, or else at `deadline`.
    fn stop_by(self: &Arc<Self>, deadline: Moment) {
        let context = self.context.clone();
        // Weak, because dropping the last handle must still stop the tasks.
        let driver = Arc::downgrade(self);
        self.background.spawn(async move {
            let is_idle = tokio::select! {
                biased;
                () = context.cleanup.idle() => true,
                () = context.clock.sleep_until(deadline) => false,
            };
            let Some(driver) = driver.upgrade() else { return };
            if is_idle {
                driver.stop.cancel();
            } else {
                driver.abort().await;
            }
        });
    }
}

impl Check for Driver {
    /// Ends the holds that have expired unnoticed by the renewal task. The background thread reports them when it can.
    fn check(&self, now: Moment) -> Moment {
        let (overdue, next_check) = self.context.table().overdue_holds(now);
        for record in overdue {
            if let Some(reason) = record.expired(now)
                && loss::end_as_lost(&self.context, &record, reason)
            {
                let context = self.context.clone();
                self.background.spawn(async move { loss::report(&context, &record, reason, now) });
            }
        }
        next_check
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// Runs a task's loop. If it panics, waits briefly and returns `true` so that the caller restarts it: one bad hold
/// must not stop the renewal of all others.
async fn panicked(task: &'static str, run: impl Future<Output = ()>) -> bool {
    let panicked = panic::contain_async(task, run).await.is_none();
    if panicked {
        tokio::time::sleep(RESTART_DELAY).await;
    }
    panicked
}

/// Closes the client, and gives up on the remaining releases after `within`. Waiters are cancelled first, so that
/// releasing the holds does not grant a lock to them. Spawned work can use the client until it ends, but it
/// cannot acquire or wait in the last fifth of `within`.
pub(crate) async fn close(driver: &Arc<Driver>, within: Duration) {
    // Closing cannot report an error, so a caller without a runtime uses the timers of the background thread.
    let lacks_runtime = Handle::try_current().is_err_and(|error| error.is_missing_context());
    let thread = lacks_runtime.then(Background::start).and_then(Result::ok);
    let mut closing = pin!(close_in_runtime(driver, within));
    poll_fn(|task| {
        let _runtime = thread.as_ref().map(|thread| thread.runtime().enter());
        closing.as_mut().poll(task)
    })
    .await;
}

async fn close_in_runtime(driver: &Arc<Driver>, within: Duration) {
    let context = &driver.context;
    // A process that inherited the client through `fork` has none of its tasks, and the parent still uses the locks.
    if context.is_forked() {
        return;
    }
    // An earlier call has given up on the releases. Waiting for them again would take all of `within` if a guard is left.
    if driver.has_timed_out.load(Ordering::Relaxed) {
        let _ = tokio::time::timeout(within, context.spawned.finished()).await;
        return;
    }
    // Each step first advances the lifecycle, so that a concurrent call cannot add an owner or a hold that it would miss.
    let waiters = cancel_waits(context, Lifecycle::Draining);
    context.closing.cancel();
    let last_fifth = tokio::time::sleep(within / 5 * 4);
    let graceful = async {
        // `idle` waits until all queued releases have finished, so the waiters have then left the server's queues. Half
        // of the time is reserved for the holds, since an unreleased hold blocks its lock for the rest of its lease.
        let _ = tokio::time::timeout(within / 2, context.cleanup.idle()).await;
        // The other holds end before the spawned work, which may be waiting for their locks.
        let holds = end_holds(context, Lifecycle::Draining);
        debug!(waiters, holds, "closing");
        tokio::select! {
            biased;
            () = context.spawned.finished() => {}
            () = last_fifth => {}
        }
        // Work that is still running now fails at its next acquisition, which is a clean point for it to end. Otherwise
        // the limit would interrupt it under a lock. It keeps the locks that it has until it ends.
        cancel_waits(context, Lifecycle::Closed);
        context.spawned.finished().await;

        end_holds(context, Lifecycle::Closed);
        // `end_holds` has counted each hold's release as unfinished, even if it must wait for work or a guard. So this
        // also waits for those, while the holds are still renewed.
        context.cleanup.idle().await;
        driver.stop().await;
    };
    if tokio::time::timeout(within, graceful).await.is_err()
        && !driver.has_timed_out.swap(true, Ordering::Relaxed)
    {
        cancel_waits(context, Lifecycle::Closed);
        // The time may have run out before `graceful` reached the holds. Those of spawned work are left to expire.
        end_holds(context, Lifecycle::Draining);
        let last_deadline = allow_late_releases(context);
        let left = leave_to_expire(context);
        match last_deadline {
            Some(deadline) => driver.stop_by(deadline),
            None => driver.abort().await,
        }
        warn_of_timeout(within, &left);
    }
}

/// Advances the client to `lifecycle`, and makes the calls that it does not admit fail with `Closed`. Returns the number
/// of their owners.
fn cancel_waits(context: &Context, lifecycle: Lifecycle) -> usize {
    let owners = {
        let mut table = context.table();
        // A concurrent or earlier call of `close` may be further.
        table.lifecycle = table.lifecycle.max(lifecycle);
        table.waitlist.refused_by(lifecycle)
    };
    if lifecycle == Lifecycle::Closed {
        let watches = context.watches.lock().close();
        // Dropping the watches wakes their watchers, so it happens after the mutex is unlocked.
        drop(watches);
    }
    for &owner in &owners {
        waitlist::transition(context, |waitlist| waitlist.cancel(context.owner_id(owner)));
    }
    owners.len()
}

/// Ends each hold that `lifecycle` does not admit, as soon as no work and no guard relies on it. Returns their number.
fn end_holds(context: &Context, lifecycle: Lifecycle) -> usize {
    let mut records = context.table().held_records();
    records.retain(|record| !lifecycle.admits(record.is_from_spawned_work));
    for record in &records {
        work::close_hold(context, record);
    }
    records.len()
}

/// Lets the guards without work release their locks after the time for closing. Returns the last deadline of their holds.
fn allow_late_releases(context: &Context) -> Option<Moment> {
    let records = context.table().held_records();
    records.iter().filter(|record| work::allow_late_release(record)).map(|record| record.deadline()).max()
}

/// Ends the holds whose work or guards have outlasted the time for closing, and returns them. Their locks are not
/// released, because that would let the next holder start while the current one may still be working.
fn leave_to_expire(context: &Context) -> Vec<Arc<Record>> {
    let mut records = context.table().held_records();
    // This returns `false` if the hold has ended in the meantime.
    records.retain(|record| work::leave_to_expire(context, record));
    records
}

fn warn_of_timeout(within: Duration, left: &[Arc<Record>]) {
    if left.is_empty() {
        return warn!(
            ?within,
            "closing timed out; locks that were not released will expire with their leases"
        );
    }
    let examples: Vec<_> = left.iter().take(NAMED_LOCKS).map(|record| record.keys.name()).collect();
    warn!(
        ?within,
        locks = left.len(),
        ?examples,
        "closing timed out while guards or work still used locks, which may stay taken until their leases expire; \
         release your guards before you close the client"
    );
}

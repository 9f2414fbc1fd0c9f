//! Starts a client's background tasks, and stops them when the client is closed or dropped.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::{Mutex, mpsc};
use tokio::task::{AbortHandle, JoinHandle};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use super::context::{Context, Settings};
use super::events::{loss, push};
use super::state::Record;
use super::tasks::{cleanup, delegates, leader_value, recheck, renewal, watch};
use crate::backend::api::{Backend, PushHandler};
use crate::base::backstop::Check;
use crate::base::{Background, Moment, metrics, panic};

/// The pause before a task restarts after a panic, so that a repeated panic does not become a busy loop.
const RESTART_DELAY: Duration = Duration::from_millis(50);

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

    pub(super) fn has_timed_out(&self) -> bool {
        self.has_timed_out.load(Ordering::Relaxed)
    }

    /// Records that a call of `close` has reached its limit. Returns `false` if another one has done so before.
    pub(super) fn mark_timed_out(&self) -> bool {
        !self.has_timed_out.swap(true, Ordering::Relaxed)
    }

    /// Stops the tasks and waits for them to end. Cancel safe, and concurrent callers all wait.
    pub(super) async fn stop(&self) {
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
    pub(super) async fn abort(&self) {
        self.stop.cancel();
        self.abort_handles.iter().for_each(AbortHandle::abort);
        // The aborted cleanup task will not finish the queued releases, so a concurrent `close` must stop waiting.
        self.context.cleanup.abandon();
        self.context.backend.close(Duration::ZERO).await;
    }

    /// Ends the tasks when the remaining releases have finished, or else at `deadline`.
    pub(super) fn stop_by(self: &Arc<Self>, deadline: Moment) {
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

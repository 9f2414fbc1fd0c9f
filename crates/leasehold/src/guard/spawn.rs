//! Runs a guard's work in a task of its own, and passes the result to the caller or to the log.

use std::convert::Infallible;
use std::future::pending;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::thread;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tracing::{Instrument as _, Span, error, warn};

use super::held::Held;
use super::multi::AllHeld;
use super::scope::{self, Scope};
use super::single::Guard;
use super::turn::Turn;
use super::work::{Executing, while_held};
use crate::base::{HoldState, Outcome, panic};
use crate::engine::{self, CallStart, IfAbandoned, RunningCall};
use crate::types::{Done, Error, ErrorKind};

/// Spawns `run`, which owns the guards of `holds`, and waits for its result. `holds` must not be empty. The output of
/// the work is that of [`while_scope_is_held`].
pub(super) async fn spawn<T, F>(
    holds: Vec<Held>,
    start: CallStart,
    run: impl FnOnce(Arc<RunningCall>) -> F,
) -> Result<Done<T>, Error>
where
    T: Send + 'static,
    F: Future<Output = Result<Done<Result<T, Error>>, Error>> + Send + 'static,
{
    let lock = holds[0].lock().to_owned();
    let driver = holds[0].driver.clone();
    let Ok(runtime) = Handle::try_current() else {
        return Err(Error::invalid("`run_spawned` must be called on a tokio runtime").with_lock(&lock));
    };
    let scope = Scope::for_spawned_work();
    let enclosing = Enclosing::keep(&scope, &holds);
    // The work counts from now, so that a client that closes before the task starts does not interrupt it.
    let running = Arc::new(begin_call(&holds, &scope, &start));

    let (mut send_report, receive_report) = oneshot::channel();
    let mut call =
        PendingCall { receive_report, own: holds.clone(), inherited: scope.holds().cloned().collect() };
    let run = run(running.clone()).map(|done| {
        let Done { output, stopped, lock, release } = done?;
        Ok(Done { output: output?, stopped, lock, release })
    });

    let mut report = Report { lock: lock.clone(), span: Span::current(), result: None, is_stopped: false };
    let task = async move {
        for Held { driver, record, .. } in &holds {
            engine::move_to_current_task(&driver.context, record);
        }
        report.result = tokio::select! {
            biased;
            result = AssertUnwindSafe(scope.around(run)).catch_unwind() => Some(result),
            never = warn_if_left_running(send_report.closed(), &holds[0]) => match never {},
        };
        report.is_stopped = running.is_stopped();
        enclosing.finish();
        // If the caller has gone, this drops the report. A closing client waits for what that logs.
        drop(send_report.send(report));
        drop(running);
    };

    driver.background.spawn_work(&runtime, task.in_current_span());
    let result = (&mut call.receive_report).await.ok().and_then(|mut report| {
        if report.is_stopped {
            engine::note_stopped_spawned_call();
        }
        report.result.take()
    });
    match result {
        Some(Ok(result)) => result,
        Some(Err(panic)) => resume_unwind(panic),
        None => {
            let message = "the runtime shut down before the work completed";
            Err(Error::new(ErrorKind::Closed, message).with_lock(&lock).with_may_have_run(true))
        }
    }
}

fn begin_call(holds: &[Held], scope: &Scope, start: &CallStart) -> RunningCall {
    let explicit = scope.clone().into_explicit_holds().map(|held| held.stop().clone()).collect();
    let mut call =
        RunningCall::begin_spawned(&holds[0].driver.context, holds.iter().map(Held::view), explicit, start);
    // The scope can have holds of other clients.
    scope.holds().for_each(|held| call.join_work_under(&held.record));
    call
}

/// A call that is waiting for its task. If it is dropped by work that continues under a lock of that task, it logs a warning.
struct PendingCall<T> {
    receive_report: oneshot::Receiver<Report<T>>,
    own: Vec<Held>,
    /// The holds of the caller's scope, innermost last.
    inherited: Vec<Held>,
}

impl<T> PendingCall<T> {
    /// Returns the holds that the task keeps, from the innermost.
    fn kept_holds(&self) -> impl Iterator<Item = &Held> {
        self.own.iter().chain(self.inherited.iter().rev()).filter(|held| held.is_held())
    }

    fn is_spawned_work_running(&self) -> bool {
        let has_reported = self.receive_report.is_terminated() || !self.receive_report.is_empty();
        // After its work, the task can still wait long for the reply to a release.
        !has_reported && self.own.iter().all(Held::is_held)
    }

    fn warn_if_detached(&self) {
        if self.is_spawned_work_running()
            && let Some(held) = self.kept_holds().find(|held| scope::is_work_running(held))
        {
            engine::report_detached(&held.driver.context, &held.record);
        }
    }
}

impl<T> Drop for PendingCall<T> {
    fn drop(&mut self) {
        // Work that panics drops its calls while it is still being polled, but it does not continue.
        if thread::panicking() {
            return;
        }
        // A `tracing` subscriber may panic at the warning, or when `is_held` logs a loss.
        panic::contain("drop", || self.warn_if_detached());
    }
}

/// Polls the spawned `work` of the holds `own`, and drops it if a hold is lost for which the user has opened a scope.
///
/// The option `reentrant` does not have that effect, because it would interrupt writes that finish without the option.
pub(super) async fn while_scope_is_held<T>(
    own: Vec<Held>,
    mut work: BoxFuture<'static, T>,
) -> Result<T, Error> {
    let mut scope: Vec<_> = Scope::current().into_explicit_holds().collect();
    // The work does not rely on a hold that was released before it began. `Enclosing` keeps the others.
    scope.retain(|held| held.state() != HoldState::Released);
    if scope.is_empty() {
        return Ok(work.await);
    }
    let scope = AllHeld(scope);
    let result = while_held(Pin::new(&mut work), || scope.state(), scope.ended()).await;
    result.map_err(|reason| {
        // The work's helpers must stop before its own locks are released. A hold that it has re-entered has other users,
        // so its token is cancelled only when it ends.
        for held in &own {
            if is_reentered(held) {
                held.record.abandon_work(IfAbandoned::Release);
            } else {
                held.cancellation_token().cancel();
            }
        }
        Error::lost(reason).with_lock(scope.name_for_error())
    })
}

/// Returns whether the guard of `held` has re-entered its hold in a scope, and has its turn.
fn is_reentered(held: &Held) -> bool {
    held.turn.strong_count() > 0
}

/// Logs a warning if the task is still running one lease after `caller_gone` has completed.
async fn warn_if_left_running(caller_gone: impl Future<Output = ()>, held: &Held) -> Infallible {
    caller_gone.await;
    if let Some(lease) = engine::lease_of(&held.driver.context, &held.record) {
        tokio::time::sleep(lease).await;
        warn!(
            lock = held.lock(),
            ?lease,
            "spawned work is still running one lease after its caller has gone. If it hangs, only `max_hold` or \
             `stall_after` frees its lock"
        );
    }
    pending().await
}

/// Keeps the holds of the caller's scope, on which the work relies even after the caller has gone.
struct Enclosing {
    /// Declared first, because it must be dropped before the guards.
    executing: Executing,
    _guards: Vec<Guard>,
    /// Declared after the guards, so that the last of them releases its hold before closing can report that as lost.
    _calls: Vec<RunningCall>,
    _turns: Vec<Arc<Turn>>,
}

impl Enclosing {
    /// Leaves out those of the work's `own` holds that it has not re-entered, so that it reports their release.
    fn keep(scope: &Scope, own: &[Held]) -> Self {
        let direct = || own.iter().filter(|own| !is_reentered(own));
        let is_direct = |held: &Held| direct().any(|own| Arc::ptr_eq(&own.record, &held.record));
        let others: Vec<_> = scope.holds().filter(|held| !is_direct(held)).cloned().collect();
        let keep = |held: &Held| RunningCall::keep_for_spawned(&held.driver.context, &held.record);
        Self {
            _calls: others.iter().map(keep).collect(),
            _guards: others.iter().filter_map(|held| Guard::from_held(held.clone()).ok()).collect(),
            _turns: scope.holds().filter_map(|held| held.turn.upgrade()).collect(),
            executing: Executing::begin(others, Some(IfAbandoned::LeaveToExpire)),
        }
    }

    fn finish(self) {
        self.executing.finish();
    }
}

/// The result of the task. If it is dropped before the caller takes the result, it logs what the caller has missed.
///
/// The task cannot decide this itself, because the caller can be dropped after the task has ended.
struct Report<T> {
    lock: String,
    span: Span,
    result: Option<thread::Result<Result<Done<T>, Error>>>,
    is_stopped: bool,
}

impl<T> Drop for Report<T> {
    fn drop(&mut self) {
        let Some(result) = &self.result else { return };
        let _span = self.span.enter();
        let lock = self.lock.as_str();
        match result {
            Err(payload) => {
                let panic = panic::message(&**payload);
                error!(lock, panic, "spawned work panicked after its caller had gone");
            }
            Ok(Err(error)) => warn!(lock, "spawned work was stopped after its caller had gone: {error}"),
            Ok(Ok(Done { release: Ok(Outcome::Lost(reason)), .. })) => {
                warn!(
                    lock,
                    "spawned work completed after its caller had gone, but had lost its lock: {reason}"
                );
            }
            Ok(Ok(Done { release: Err(error), .. })) => {
                warn!(
                    lock,
                    "spawned work completed after its caller had gone, but the release failed: {error}"
                );
            }
            Ok(Ok(_)) => {}
        }
    }
}

//! Calls that run work under a hold, and callers that leave during that work.
//!
//! Each kind of work has effects for as long as real work of that kind would, and its operation lasts that long.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join_all};
use tokio::time::{sleep, timeout};

use super::steps::{Ending, Origin, Steps, WorkStarts};
use crate::simulation::busy::BusyCheck;
use crate::simulation::history::{History, Operation, Scope, Share, tolerate};
use crate::simulation::ms;
use crate::simulation::world::{Process, World};
use crate::{AnyClient, Error, ErrorKind, Guard, Held, Lock, RwLock, Semaphore};

/// The time between two steps of a helper that watches the cancellation token.
const STEP_INTERVAL: Duration = ms(40);

/// The most scopes that enclose a call.
const MAX_DEPTH: u32 = 2;

#[derive(Clone)]
pub(super) enum Primitive {
    Lock(Lock),
    RwLock(RwLock),
    Semaphore(Semaphore),
}

impl Primitive {
    pub(super) fn name(&self) -> &str {
        match self {
            Self::Lock(lock) => lock.name(),
            Self::RwLock(lock) => lock.name(),
            Self::Semaphore(semaphore) => semaphore.name(),
        }
    }

    async fn acquire(&self, share: Share) -> Result<Guard, Error> {
        match self {
            Self::Lock(lock) => lock.acquire().await,
            Self::RwLock(lock) if share == Share::WRITER => lock.write().await,
            Self::RwLock(lock) => lock.read().await,
            Self::Semaphore(semaphore) => semaphore.acquire_many(share.0.try_into().unwrap()).await,
        }
    }
}

/// Makes calls on one primitive. Cheap to clone.
#[derive(Clone)]
pub(super) struct Caller {
    pub(super) world: World,
    pub(super) history: History,
    pub(super) process: Process,
    pub(super) client: AnyClient,
    pub(super) primitive: Primitive,
    /// The lock that spawned work acquires in addition. No call waits for another lock while it holds this one.
    pub(super) further_lock: Lock,
    /// Notified when work is about to start.
    pub(super) work_starts: Arc<WorkStarts>,
}

impl Caller {
    /// Acquires `share`, and runs one kind of work under it.
    pub(super) async fn call(&self, share: Share, check: BusyCheck) -> Option<()> {
        let mut operation = self.history.begin(&self.process, self.primitive.name(), share);
        let guard = tolerate(check.run(self.primitive.acquire(share)).await)?;
        operation.acquired(&guard);
        self.work_starts.notify(Origin::Guard);
        let mut rng = self.world.rng();
        // Some work lasts through several renewals.
        let longest = if rng.u8(..5) == 0 { 2_500 } else { 300 };
        let duration = ms(rng.u64(1..longest));
        let patience = self.patience(duration);
        let result = match rng.u8(..9) {
            6..=8 => timeout(patience, self.run_steps(guard, operation, rng.bool())).await,
            4 | 5 => timeout(patience, self.run_spawned_with_further_lock(guard, operation, duration)).await,
            0 => timeout(patience, self.run_spawned(guard, operation, duration)).await,
            1 => timeout(patience, self.run_with_helper(guard, operation, duration)).await,
            2 => {
                timeout(patience, guard.scope(self.call_concurrently(&operation.scope(), 1)).map(Some)).await
            }
            _ => Ok(run_blocking(guard, operation, duration).await),
        };
        result.ok()?
    }

    /// Returns when a caller leaves. Half of the callers leave during work of this `duration`.
    fn patience(&self, duration: Duration) -> Duration {
        let mut rng = self.world.rng();
        if rng.bool() { duration.mul_f64(rng.f64()) } else { Duration::MAX }
    }

    async fn run_spawned(&self, guard: Guard, mut operation: Operation, duration: Duration) -> Option<()> {
        let this = self.clone();
        let work = move |_| {
            operation.begin_work();
            this.send_statement(operation, duration)
        };
        tolerate(guard.run_spawned(work).await).map(drop)
    }

    /// Checks that the call counts as stopped exactly if its work has seen a request.
    async fn run_steps(&self, guard: Guard, mut operation: Operation, is_spawned: bool) -> Option<()> {
        let steps = Steps::new(&self.world, &self.history, &self.process, &self.client, Origin::Guard);
        let work = async move |held: Held| {
            operation.begin_work();
            steps.run(&held, &operation).await
        };
        let done = tolerate(if is_spawned { guard.run_spawned(work).await } else { guard.run(work).await })?;
        match done.output {
            Ending::Finished => assert!(!done.is_stopped(), "finished work counts as stopped"),
            Ending::SawClosing | Ending::SawOperator => {
                assert!(done.is_stopped(), "stopped work has succeeded");
            }
            Ending::Interrupted => {}
        }
        Some(())
    }

    /// The client may begin to close before, during or after the work's own acquisition.
    async fn run_spawned_with_further_lock(
        &self,
        guard: Guard,
        mut operation: Operation,
        duration: Duration,
    ) -> Option<()> {
        let this = self.clone();
        let work = async move |held: Held| {
            operation.begin_work();
            operation.work_for(ms(this.world.rng().u64(..40))).await;
            let mut further = this.history.begin(&this.process, this.further_lock.name(), Share::LOCK);
            let result = this.further_lock.acquire().await;
            // `tolerate` cannot judge `Closed` here, because the library's task has no current process.
            if result.as_ref().is_err_and(|error| error.kind() == ErrorKind::Closed) {
                let may_refuse = this.process.may_refuse_spawned_work(this.world.now());
                assert!(may_refuse || !held.is_held(), "the closing client has refused spawned work early");
                return None;
            }
            let guard = tolerate(result)?;
            further.acquired(&guard);
            further.begin_work();
            // The operation must end before the guard is dropped, also if this future is dropped.
            async move { further.work_for(duration.min(ms(300))).await }.await;
            Some(())
        };
        tolerate(guard.run_spawned(work).await).map(drop)
    }

    /// Starts effects that continue if the returned future is dropped, like a statement that a database has received.
    fn send_statement(&self, operation: Operation, duration: Duration) -> impl Future<Output = ()> + use<> {
        self.process.spawn(async move { operation.work_for(duration).await }).map(drop)
    }

    /// Runs work that waits for a helper task. The helper takes steps until it is done or the token is cancelled.
    async fn run_with_helper(
        &self,
        guard: Guard,
        mut operation: Operation,
        duration: Duration,
    ) -> Option<()> {
        let work = |held: Held| {
            let token = held.cancellation_token();
            operation.begin_work();
            operation.step();
            self.process.spawn(async move {
                for _ in 0..=duration.as_millis() / STEP_INTERVAL.as_millis() {
                    sleep(STEP_INTERVAL).await;
                    if token.is_cancelled() {
                        return;
                    }
                    operation.step();
                }
            })
        };
        tolerate(guard.run(work).await).map(drop)
    }

    /// Makes several calls together in the current scope. `depth` counts the scopes that enclose them.
    fn call_concurrently(&self, scope: &Scope, depth: u32) -> BoxFuture<'_, ()> {
        // The checker does not know that the scope of one reader admits any number of readers.
        let count = if scope.share == Share::READER { 1 } else { self.world.rng().usize(2..=3) };
        Box::pin(join_all((0..count).map(|_| self.call_in(scope.clone(), depth))).map(drop))
    }

    async fn call_in(&self, scope: Scope, depth: u32) -> Option<()> {
        let mut rng = self.world.rng();
        let share = match self.primitive {
            Primitive::RwLock(_) if rng.bool() => Share::READER,
            Primitive::Semaphore(_) => Share(rng.u64(1..=scope.share.0), scope.share.1),
            _ => scope.share,
        };
        let duration = ms(rng.u64(1..60));
        let is_spawned = rng.bool();
        let has_nested_calls = depth < MAX_DEPTH && rng.u8(..3) == 0;
        let this = self.clone();
        let work = async move |held: Held| {
            let operation = this.history.begin_nested_work(&scope, &held, share);
            if has_nested_calls {
                this.call_concurrently(&operation.scope(), depth + 1).await;
            } else if is_spawned {
                this.send_statement(operation, duration).await;
            } else {
                // No token is cancelled for a call that is dropped in a scope, so this work has no helper.
                operation.work_for(duration).await;
            }
        };
        let call = async {
            let guard = self.primitive.acquire(share).await?;
            if is_spawned { guard.run_spawned(work).await } else { guard.run(work).await }
        };
        // The call may first wait for the others, so its caller can leave before or during its work.
        tolerate(timeout(self.patience(duration * 3), call).await.ok()?).map(drop)
    }
}

/// Runs work that the client cannot interrupt. A call that is not polled stands for a thread that is in a long step.
async fn run_blocking(guard: Guard, mut operation: Operation, duration: Duration) -> Option<()> {
    let mut call = pin!(guard.run(|_| sleep(duration)));
    if let Some(result) = call.as_mut().now_or_never() {
        return tolerate(result).map(drop);
    }
    operation.begin_work();
    operation.work_for(duration).await;
    drop(operation);
    tolerate(call.await).map(drop)
}

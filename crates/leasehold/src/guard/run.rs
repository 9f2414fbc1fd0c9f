//! Runs work under a guard, in the caller's task or in a task of its own.

use std::pin::pin;
use std::sync::Arc;
use std::{iter, slice};

use futures_util::future::{Fuse, FutureExt as _};
use tracing::Instrument as _;

use super::held::Held;
use super::multi::{AllGuard, AllHeld};
use super::scope::{self, Scope};
use super::single::Guard;
use super::spawn::{spawn, while_scope_is_held};
use super::work::{Executing, while_held};
use crate::base::LostReason;
use crate::engine::{self, IfAbandoned, RunningCall, WorkKind};
use crate::types::{Done, Error};

/// # Running work
///
/// Stop a future when the hold ends.
impl Held {
    /// Runs `work` for as long as the hold lasts, including renewals.
    ///
    /// [`Lock::run`](crate::Lock::run) already does this for its work, so only code that keeps a guard needs it.
    ///
    /// `work` is never polled after the hold's deadline, even if a timer is late. This does not stop a request that
    /// has already reached another server; use the fencing token for that.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), leasehold::Error> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let guard = client.lock("report")?.acquire().await?;
    /// # let query = async { 7 };
    /// let rows = guard.timeout(query).await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Returns the reason if the hold is lost or released first. `work` is dropped.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe if `work` is.
    pub async fn timeout<F: Future>(&self, work: F) -> Result<F::Output, LostReason> {
        // Closing must not interrupt this inside work that it waits for.
        let _call = RunningCall::keep_for_enclosing(&self.driver.context, &self.record);
        let _executing = Executing::begin(vec![self.clone()], None);
        let mut work = pin!(work.fuse());
        let result = while_held(work.as_mut(), || self.state(), self.ended()).await;
        if result.is_err() {
            scope::drop_under(self, || work.set(Fuse::terminated()));
        }
        result
    }
}

impl Guard {
    /// Runs `work` as [`Lock::run`](crate::Lock::run) does, and then releases this guard.
    ///
    /// `lock.acquire().await?.run(work)` equals the usual `lock.run(work)`.
    ///
    /// ```
    /// # async fn migrate(_: leasehold::Held) -> std::io::Result<()> { Ok(()) }
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let client = leasehold::memory::Store::new().client();
    /// let writer = client.rw_lock("lock:schema")?.write().await?;
    /// writer.run(migrate).await?.into_result()?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Lost`](crate::ErrorKind::Lost) if the lock is lost before `work` completes. A guard that was
    /// acquired in a [scope](Held::scope) first waits for concurrent calls, which can fail as an acquisition does.
    ///
    /// # Cancel safety
    ///
    /// See [`Lock::run`](crate::Lock::run).
    pub async fn run<F, W>(mut self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(Held) -> W,
        W: Future,
    {
        self.take_turn().await?;
        let call = self.begin_call(WorkKind::Async);
        self.run_and_release(&call, IfAbandoned::ReleaseAndWarn, work).await
    }

    /// Runs `work` as [`Lock::run_spawned`](crate::Lock::run_spawned) does, and then releases this guard.
    ///
    /// `lock.acquire().await?.run_spawned(work)` equals the usual `lock.run_spawned(work)`.
    ///
    /// ```
    /// # async fn migrate(_: leasehold::Held) -> std::io::Result<()> { Ok(()) }
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let client = leasehold::memory::Store::new().client();
    /// let writer = client.rw_lock("lock:schema")?.write().await?;
    /// writer.run_spawned(migrate).await?.into_result()?;
    /// # Ok(()) }
    /// ```
    #[doc = behaves_like!("Lock::run_spawned")]
    ///
    /// [`Lock::run_spawned`]: crate::Lock::run_spawned
    pub async fn run_spawned<F, W>(mut self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(Held) -> W + Send + 'static,
        W: Future<Output: Send + 'static> + Send + 'static,
    {
        self.take_turn().await?;
        let holds = vec![self.held()];
        let work = |held: Held| while_scope_is_held(vec![held.clone()], Box::pin(async { work(held).await }));
        let start = self.take_call_start();
        let run = async move |call: Arc<RunningCall>| {
            self.enter_call(&call);
            self.run_and_release(&call, IfAbandoned::LeaveToExpire, work).await
        };
        spawn(holds, start, run).await
    }

    async fn run_and_release<W: Future>(
        self,
        call: &RunningCall,
        if_abandoned: IfAbandoned,
        work: impl FnOnce(Held) -> W,
    ) -> Result<Done<W::Output>, Error> {
        let result = self.run_work(call, if_abandoned, || work(self.held())).await;
        let output = result.map_err(|reason| Error::lost(reason).with_lock(self.lock()))?;
        let stopped = call.stop_error();
        let lock = self.lock().to_owned();
        Ok(Done { output, stopped, lock, release: self.release().await })
    }

    /// Runs `work` in the hold's span until it completes or the hold ends. The guard must have its turn.
    pub(crate) async fn run_work<W: Future>(
        &self,
        call: &RunningCall,
        if_abandoned: IfAbandoned,
        work: impl FnOnce() -> W,
    ) -> Result<W::Output, LostReason> {
        let executing = self.begin_work(if_abandoned);
        let work = self.scope_of_work(call).around(async { engine::as_work(pin!(work())).await });
        // The work is dropped at the end of this statement, before it is recorded as finished.
        let result = while_held(pin!(work.instrument(self.span())), || self.state(), self.ended()).await;
        executing.finish();
        result
    }

    pub(crate) fn begin_call(&mut self, kind: WorkKind) -> RunningCall {
        let start = self.take_call_start();
        let call = RunningCall::begin(&self.driver.context, iter::once(self.view()), kind, &start);
        self.enter_call(&call);
        call
    }

    /// Makes the views of this guard receive the requests to stop of `call`.
    fn enter_call(&mut self, call: &RunningCall) {
        self.set_reentry_stop(call.reentry_stops().next().flatten());
    }

    pub(crate) fn begin_work(&self, if_abandoned: IfAbandoned) -> Executing {
        Executing::begin(vec![self.held()], Some(if_abandoned))
    }

    pub(crate) fn scope_of_work(&self, call: &RunningCall) -> Scope {
        scope_of_work(slice::from_ref(self), call)
    }
}

impl AllGuard {
    /// Runs `work`, drops it if any of the locks is lost, and then releases this guard.
    #[doc = behaves_like!("Guard::run")]
    pub async fn run<F, W>(mut self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(AllHeld) -> W,
        W: Future,
    {
        self.take_turn().await?;
        let call = self.begin_call(WorkKind::Async);
        self.run_and_release(&call, IfAbandoned::ReleaseAndWarn, work).await
    }

    /// Like [`run`](Self::run), but `work` runs in a task of its own and keeps the locks until it ends.
    #[doc = behaves_like!("Guard::run_spawned")]
    pub async fn run_spawned<F, W>(mut self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(AllHeld) -> W + Send + 'static,
        W: Future<Output: Send + 'static> + Send + 'static,
    {
        self.take_turn().await?;
        let AllHeld(holds) = self.held();
        let work = |all: AllHeld| while_scope_is_held(all.0.clone(), Box::pin(async { work(all).await }));
        let start = self.take_call_start();
        let run = async move |call: Arc<RunningCall>| {
            self.enter_call(&call);
            self.run_and_release(&call, IfAbandoned::LeaveToExpire, work).await
        };
        spawn(holds, start, run).await
    }

    async fn run_and_release<W: Future>(
        self,
        call: &RunningCall,
        if_abandoned: IfAbandoned,
        work: impl FnOnce(AllHeld) -> W,
    ) -> Result<Done<W::Output>, Error> {
        let executing = self.begin_work(if_abandoned);
        let work = async { engine::as_work(pin!(work(self.held()))).await };
        let work = self.scope_of_work(call).around(work);
        let result = while_held(pin!(work.instrument(self.span())), || self.state(), self.ended()).await;
        if result.is_ok() {
            executing.finish();
        } else {
            // The loss has cancelled the token of one lock, and the work's helpers may watch that of another.
            executing.interrupt();
        }
        let lock = self.name_for_error().to_owned();
        let output = result.map_err(|reason| Error::lost(reason).with_lock(&lock))?;
        let stopped = call.stop_error();
        Ok(Done { output, stopped, lock, release: self.release().await })
    }

    pub(crate) fn begin_call(&mut self, kind: WorkKind) -> RunningCall {
        let start = self.take_call_start();
        // All of the locks belong to one client.
        let call =
            RunningCall::begin(&self.guards()[0].driver.context, self.holds().map(Held::view), kind, &start);
        self.enter_call(&call);
        call
    }

    pub(crate) fn begin_work(&self, if_abandoned: IfAbandoned) -> Executing {
        Executing::begin(self.held().0, Some(if_abandoned))
    }

    pub(crate) fn scope_of_work(&self, call: &RunningCall) -> Scope {
        scope_of_work(self.guards(), call)
    }
}

/// Returns the scope in which the work of `guards` runs.
fn scope_of_work(guards: &[Guard], call: &RunningCall) -> Scope {
    let mut scope = Scope::for_call(call);
    for guard in guards {
        scope.add_for_work(guard, guard.has_turn());
    }
    scope
}

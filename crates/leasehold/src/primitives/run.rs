//! Acquires a [`Lock`], and runs work under it.

use std::time::Duration;

use super::lock::{Lock, outcome_label};
use crate::base::AcquireTimer;
use crate::engine::{self, Acquired, CallStart};
use crate::guard::{Guard, Held};
use crate::types::{Done, Error};

/// # Acquiring
///
/// Take the lock for some work, or get a guard.
impl Lock {
    /// Waits for the lock, runs `work`, and releases the lock, also if `work` panics.
    ///
    /// If the lock is lost, `work` is dropped at its next await. It is never polled after the hold's deadline, even if
    /// a timer is late. Tasks and threads that it has spawned keep running, so give them
    /// [`Held::cancellation_token`], and send the [`token`](Held::token) with every write.
    ///
    /// If `work` takes this lock again, it waits for itself, unless it does so inside [`Held::scope`] or the client is
    /// [reentrant](crate::ClientBuilder::reentrant).
    ///
    /// `work` runs in a `tracing` span named `hold`, which has the fields `lock` and `token`. Its level is `INFO` and
    /// its target is `leasehold::hold`.
    ///
    /// ```
    /// # async fn write_report(_: leasehold::Token) -> std::io::Result<u32> { Ok(3) }
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let client = leasehold::memory::Store::new().client();
    /// # let lock = client.lock("report")?;
    /// let pages = lock.run(|held| write_report(held.token())).await?.into_result()?;
    /// # Ok(()) }
    /// ```
    ///
    /// If a function of yours passes its work on to this method, give it the same bounds, `F: FnOnce(Held) -> W` and
    /// `W: Future`. Its callers can still pass an async closure, but this method does not accept a parameter that is declared as
    /// `impl AsyncFnOnce(Held)`. For [`run_spawned`](Self::run_spawned), add `Send + 'static` to `F`, `W` and the output.
    ///
    /// # Errors
    ///
    /// See [`acquire`](Self::acquire). It also fails with [`ErrorKind::Lost`](crate::ErrorKind::Lost) if the lock is
    /// lost before `work` completes. An error of `work` is in the [`Done`].
    ///
    /// # Cancel safety
    ///
    /// Cancelling drops `work`, cancels its [`cancellation_token`](Held::cancellation_token), and releases the lock 1 s
    /// later, so that a write which `work` has already sent can arrive first. **A slower write can arrive after the next holder
    /// has started.** The client counts such calls in the metric `leasehold_abandoned_work_total`, and logs a warning at most
    /// once a minute. It does neither for a call that is dropped because an enclosing hold was lost.
    ///
    /// With [`max_wait`](Self::max_wait), the delay is at most half of that limit, so that waiters with the same limit
    /// still get the lock. With [`no_wait`](Self::no_wait), it is 1 s.
    ///
    /// To keep a hot lock working, the client limits these delays. It releases the lock at once if, in the last 30 to 60 s:
    ///
    /// - Three waits for the lock were dropped.
    /// - It has started eight calls for the lock within a second, after an earlier call was dropped.
    /// - This call had to wait for the lock, and the client has already delayed the release of such a call.
    ///
    /// If the call has re-entered a hold, that hold continues. Other work shares its token, which is therefore cancelled only
    /// when the hold ends, before the release is sent. To stop the threads of a nested call sooner, give them the token's
    /// `child_token()`, and keep that token's `drop_guard()` in `work`. Such a call is not counted or logged if the enclosing
    /// call completes.
    ///
    /// If a timeout or a closed connection can cancel the call, as in a request handler, use
    /// [`run_spawned`](Self::run_spawned).
    #[doc(alias("with_lock", "using"))]
    pub async fn run<F, W>(&self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(Held) -> W,
        W: Future,
    {
        let guard = self.acquire_for_work().await?;
        guard.run(work).await
    }

    /// Like [`run`](Self::run), but `work` runs in a task of its own and keeps the lock until it ends, even if this call
    /// is cancelled.
    ///
    /// Use this wherever the caller can be dropped, as in a request handler. A loss of the lock still drops `work`.
    ///
    /// `work` runs in the caller's `tracing` span, and in the caller's [scope](Held::scope), whose locks it keeps too.
    /// The loss of any of them drops it, unless only the option [`reentrant`](crate::ClientBuilder::reentrant) has put that
    /// lock into the scope. It does not see task-local values. If it panics, the panic continues in the caller.
    ///
    /// If the caller has gone, the client logs a panic or a loss, and drops the output of `work`. An error in that
    /// output is not logged, so log it in `work`.
    ///
    /// [`Client::close_within`](crate::Client::close_within) waits for the task, which can still use the client. If the
    /// runtime shuts down first, it drops `work`, and the lock is no longer renewed. A thread that `work` has started
    /// can then outlast the lease.
    ///
    /// A task that hangs keeps the lock, so set [`max_hold`](Self::max_hold). The client logs a warning if the task is
    /// still running one lease after its caller has gone.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # async fn sell_one(_: u64) -> std::io::Result<u32> { Ok(3) }
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let client = leasehold::memory::Store::new().client();
    /// let product = 7;
    /// let lock = client.lock(&format!("lock:product:{product}"))?;
    /// let lock = lock.max_wait(Duration::from_secs(1)).max_hold(Duration::from_secs(10))?;
    /// let stock = lock.run_spawned(async move |_| sell_one(product).await).await?.into_result()?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// See [`run`](Self::run). It also fails with [`ErrorKind::Lost`](crate::ErrorKind::Lost) if a lock of the caller's
    /// scope is lost, and with [`ErrorKind::Closed`](crate::ErrorKind::Closed) if the runtime shuts down during `work`.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Cancelling during the wait gives up the position in the queue, and `work` never
    /// starts. Cancelling later discards only the result.
    ///
    /// **If enclosing work cancels this call and continues, both run under the locks of the scope,** with the same fencing
    /// tokens. The client does not always warn of that, so await a nested call to its end.
    pub async fn run_spawned<F, W>(&self, work: F) -> Result<Done<W::Output>, Error>
    where
        F: FnOnce(Held) -> W + Send + 'static,
        W: Future<Output: Send + 'static> + Send + 'static,
    {
        let guard = self.acquire_for_work().await?;
        guard.run_spawned(work).await
    }

    /// Returns the handle with which a call acquires the lock if it runs work itself, instead of returning the guard.
    pub(crate) fn for_work(&self) -> Self {
        self.clone().with(|spec| spec.is_for_work = true)
    }

    /// Acquires the lock for a call that starts now, and then runs work.
    pub(super) async fn acquire_for_work(&self) -> Result<Guard, Error> {
        let start = CallStart::now();
        let mut guard = self.for_work().acquire().await?;
        guard.set_call_start(start);
        Ok(guard)
    }

    /// Waits for the lock. Waiters are served in order of arrival, without polling.
    ///
    /// By default it waits without a limit, and keeps retrying with backoff while the server is unreachable. See
    /// [`Lock`] for an example.
    ///
    /// A caller that already holds this lock waits for itself, unless it is inside [`Held::scope`], or in the work of a
    /// [reentrant](crate::ClientBuilder::reentrant) client.
    ///
    /// # Errors
    ///
    /// Fails if the server denies access or is out of memory, another primitive or a value that is not a lock uses the
    /// name, the queue has reached [`max_waiters`](Self::max_waiters), or the client is closed.
    /// In the scope of a lost hold, it fails with [`ErrorKind::Lost`](crate::ErrorKind::Lost).
    ///
    /// With [`max_wait`](Self::max_wait) or
    /// [`no_wait`](Self::no_wait), it also fails if the lock stays [busy](crate::ErrorKind::Busy) or the server unreachable.
    /// Outside a tokio runtime, it fails with [`ErrorKind::Invalid`](crate::ErrorKind::Invalid).
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Cancelling gives up the position in the queue.
    ///
    /// A grant that crosses the cancellation is returned at once. If that fails, it expires within one lease.
    #[doc(alias("lock"))]
    #[tracing::instrument(level = "debug", skip_all, fields(lock = self.name(), within = self.patience.max_wait().map(tracing::field::debug)))]
    pub async fn acquire(&self) -> Result<Guard, Error> {
        let max_wait = self.patience.max_wait();
        if let Some(entered) = Guard::from_scope(&self.driver, &self.spec, max_wait) {
            return entered;
        }
        let timer = AcquireTimer::begin(&self.spec.class);
        let acquired = if max_wait == Some(Duration::ZERO) {
            // Boxed, to keep the future of a sleeping waiter small.
            Box::pin(engine::try_acquire(&self.driver.context, &self.spec, self.patience.time_limit())).await
        } else {
            engine::wait(&self.driver.context, &self.spec, self.nesting(), max_wait, self.on_wait.as_deref())
                .await
        };
        let result = acquired.and_then(|acquired| match acquired {
            Acquired::Held(record) => Ok(Guard::new(self.driver.clone(), record)),
            Acquired::Busy(busy) => Err(Error::from_busy(busy)),
        });
        timer.end(outcome_label(&result));
        result.map_err(Error::before_work)
    }
}

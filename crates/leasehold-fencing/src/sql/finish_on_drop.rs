//! Makes sqlx operations cancel-safe.

use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::runtime::{Handle, RuntimeFlavor};

use super::dialect::Dialect;

/// A future that finishes in the background if it is dropped. Its output is dropped there, which rolls
/// back a transaction.
///
/// sqlx 0.9 loses track of some cancelled operations. A connection with a `BEGIN` in flight returns to the
/// pool inside a transaction (MySQL, and PostgreSQL before sqlx 0.9.1). Its next user then writes into
/// that transaction, claims included, and nothing is committed. A MySQL connection that was preparing a
/// statement may never return.
pub(super) struct FinishOnDrop<T: Send + 'static> {
    work: Option<Work<T>>,
    avoids_idle_runtime: bool,
}

type Work<T> = Pin<Box<dyn Future<Output = T> + Send>>;

impl<T: Send + 'static> FinishOnDrop<T> {
    /// `work` must already own its connection, so that a cancelled call does not keep waiting for the
    /// pool.
    pub(super) fn new(work: impl Future<Output = T> + Send + 'static) -> Self {
        Self { work: Some(Box::pin(work)), avoids_idle_runtime: false }
    }

    /// Like [`new`](Self::new), for work that takes locks in the database.
    ///
    /// A current-thread runtime runs no task between two calls of `block_on`, so a task would keep those locks until the
    /// next call. On such a runtime, the work therefore finishes on a thread, if its driver can make progress there.
    pub(super) fn with_locks<DB: Dialect>(work: impl Future<Output = T> + Send + 'static) -> Self {
        Self { work: Some(Box::pin(work)), avoids_idle_runtime: !DB::NEEDS_RUNTIME }
    }
}

impl<T: Send + 'static> Future for FinishOnDrop<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let Some(work) = &mut self.work else { return Poll::Pending };
        let poll = work.as_mut().poll(context);
        if poll.is_ready() {
            self.work = None;
        }
        poll
    }
}

impl<T: Send + 'static> Drop for FinishOnDrop<T> {
    fn drop(&mut self) {
        let Some(work) = self.work.take() else { return };
        let can_be_idle = |runtime: &Handle| runtime.runtime_flavor() == RuntimeFlavor::CurrentThread;
        match Handle::try_current() {
            Ok(runtime) if self.avoids_idle_runtime && can_be_idle(&runtime) => {
                finish_on_thread(work, Some(runtime));
            }
            Ok(runtime) => drop(runtime.spawn(work)),
            // The sockets and timers of sqlx's other runtimes work on any thread.
            Err(_) => finish_on_thread(work, None),
        }
    }
}

/// If no thread can be started, the work is cancelled, because a destructor must neither block nor panic.
fn finish_on_thread<T: Send + 'static>(work: Work<T>, runtime: Option<Handle>) {
    let thread = std::thread::Builder::new().name("leasehold-sql".to_owned());
    drop(thread.spawn(move || {
        // sqlx spawns a task to return the connection to its pool.
        let _context = runtime.as_ref().map(Handle::enter);
        drop(pollster::block_on(work));
    }));
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use super::*;

    #[test]
    fn dropped_work_finishes_without_a_tokio_runtime() {
        let (finish, finished) = mpsc::channel();
        drop(FinishOnDrop::new(async move { finish.send(()) }));
        assert_eq!(finished.recv_timeout(Duration::from_secs(60)), Ok(()));
    }
}

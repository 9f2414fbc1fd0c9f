//! Where a client's tasks run.

use futures_util::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

/// Runs tasks on a tokio runtime.
pub(crate) trait Executor: Send + Sync {
    fn runtime(&self) -> &Handle;

    fn start(&self, task: BoxFuture<'static, ()>) -> JoinHandle<()>;

    /// Starts a user's work on that user's `runtime`. The simulation overrides this to schedule the task itself.
    fn start_work(&self, runtime: &Handle, task: BoxFuture<'static, ()>) -> JoinHandle<()> {
        runtime.spawn(task)
    }
}

impl Executor for Handle {
    fn runtime(&self) -> &Handle {
        self
    }

    fn start(&self, task: BoxFuture<'static, ()>) -> JoinHandle<()> {
        self.spawn(task)
    }
}

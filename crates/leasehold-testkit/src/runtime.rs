//! A process-wide runtime for tasks that must keep running after a test's own runtime has shut down.

use std::future::Future;
use std::sync::OnceLock;

use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;

/// Spawns a task on the testkit's runtime.
pub(crate) fn spawn<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    static RUNTIME: OnceLock<Runtime> = OnceLock::new();
    let start = || {
        let runtime =
            Builder::new_multi_thread().worker_threads(1).thread_name("testkit").enable_all().build();
        runtime.unwrap_or_else(|error| panic!("cannot start the testkit's runtime: {error}"))
    };
    RUNTIME.get_or_init(start).spawn(task)
}

/// Runs a task on the testkit's runtime and returns its output. This keeps the Docker client's pooled connections on
/// one runtime.
#[cfg(feature = "containers")]
pub(crate) async fn run<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> T {
    spawn(task).await.unwrap_or_else(|error| panic!("a task on the testkit's runtime failed: {error}"))
}

/// Runs a task on the testkit's runtime and blocks until it has finished. Works in `Drop`, with or without a current
/// runtime.
#[cfg(feature = "containers")]
pub(crate) fn block_on(task: impl Future<Output = ()> + Send + 'static) {
    let (done_tx, done_rx) = std::sync::mpsc::channel::<()>();
    spawn(async move {
        let _done_tx = done_tx;
        task.await;
    });
    // Returns when the task drops the sender.
    let _ = done_rx.recv();
}

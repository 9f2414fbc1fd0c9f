//! The background thread, shared by all clients of the process.
//!
//! It runs everything that must not wait for the caller's runtime: renewals, claims, deadline timers, push
//! messages and cleanup. The first client starts it, and it exits when the last [`Background`] is dropped.

use std::io;
use std::sync::{Arc, Weak, mpsc};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use super::backstop::Backstop;
use super::clock::Clock;
use super::executor::Executor;
use super::subscriber::Subscriber;

static THREAD: Mutex<Weak<Thread>> = Mutex::new(Weak::new());

/// A handle to the background thread. The thread runs while a handle, or a task spawned through one, exists.
#[derive(Clone)]
pub(crate) struct Background {
    thread: Arc<Thread>,
    /// The subscriber that was current when the client was created, so that a scoped one receives its events.
    subscriber: Subscriber,
    clock: Clock,
}

struct Thread {
    executor: Arc<dyn Executor>,
    /// A forked child inherits this value but not the thread.
    process_id: Option<u32>,
    /// `None` if the tasks run on the caller's runtime.
    backstop: Option<Arc<Backstop>>,
    /// Dropping the sender stops the thread.
    _stop: oneshot::Sender<()>,
}

impl Background {
    /// Returns a handle to the thread, starting it if it is not running.
    pub(crate) fn start() -> io::Result<Self> {
        let mut running = THREAD.lock();
        let thread = match running.upgrade() {
            Some(thread) if thread.process_id == Some(std::process::id()) => thread,
            _ => Arc::new(Thread::spawn()?),
        };
        *running = Arc::downgrade(&thread);
        Ok(Self::new(thread, Clock::System))
    }

    /// Returns a handle for an in-memory client, which runs its tasks on the current runtime and follows that
    /// runtime's clock. Without a runtime, it uses the thread.
    #[cfg(feature = "memory")]
    pub(crate) fn following_caller() -> io::Result<Self> {
        let background = THREAD.lock().upgrade().map(|thread| thread.executor.runtime().id());
        match Handle::try_current() {
            Ok(current) if Some(current.id()) != background => {
                Ok(Self::on(Arc::new(current.clone()), Clock::of_runtime(&current)))
            }
            _ => Self::start().map(|thread| Self { clock: Clock::of_runtime(thread.runtime()), ..thread }),
        }
    }

    /// Returns a handle that runs its tasks on `executor` instead of the thread.
    #[cfg(feature = "memory")]
    pub(crate) fn on(executor: Arc<dyn Executor>, clock: Clock) -> Self {
        Self::new(
            Arc::new(Thread { executor, process_id: None, backstop: None, _stop: oneshot::channel().0 }),
            clock,
        )
    }

    fn new(thread: Arc<Thread>, clock: Clock) -> Self {
        Self { thread, subscriber: Subscriber::current(), clock }
    }

    /// Returns the process in which the thread runs, or `None` if the tasks run on the caller's runtime.
    pub(crate) fn process_id(&self) -> Option<u32> {
        self.thread.process_id
    }

    /// Returns the thread that takes over while this one is blocked. It reads only the machine's clock.
    pub(crate) fn backstop(&self) -> Option<&Arc<Backstop>> {
        self.thread.backstop.as_ref().filter(|_| matches!(self.clock, Clock::System))
    }

    pub(crate) fn clock(&self) -> &Clock {
        &self.clock
    }

    pub(crate) fn runtime(&self) -> &Handle {
        self.thread.executor.runtime()
    }

    /// Runs `task` on the thread, which stays alive until the task ends.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
        let Self { thread, subscriber, .. } = self.clone();
        self.thread.executor.start(Box::pin(async move {
            let _thread = thread;
            subscriber.around(task).await;
        }))
    }

    /// Runs a user's work on that user's `runtime` instead of the thread.
    pub(crate) fn spawn_work(&self, runtime: &Handle, task: impl Future<Output = ()> + Send + 'static) {
        self.thread.executor.start_work(runtime, Box::pin(task));
    }
}

/// Polls `future` on the calling thread until it completes. The background thread drives its timers.
///
/// tokio's own `block_on` panics inside an async task. There, the task's cooperative budget would also never be
/// refilled, so it is switched off.
#[cfg(feature = "blocking")]
pub(crate) fn block_on<F: Future<Output: Send> + Send>(future: F) -> F::Output {
    let running = THREAD.lock().upgrade();
    // An in-memory client that was created in a runtime does not keep the thread running.
    let thread = running.or_else(|| Background::start().ok().map(|started| started.thread));
    let run = || {
        let _context = thread.as_ref().map(|thread| thread.executor.runtime().enter());
        pollster::block_on(tokio::task::unconstrained(future))
    };
    if Handle::try_current().is_err_and(|error| error.is_thread_local_destroyed()) {
        // Called from the destructor of a thread-local value, where `enter` would panic.
        let outcome = std::thread::scope(|threads| threads.spawn(run).join());
        return outcome.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    }
    run()
}

impl Thread {
    fn spawn() -> io::Result<Self> {
        let (stop, stopped) = oneshot::channel::<()>();
        let (started, runtime) = mpsc::sync_channel(1);
        // The thread builds its own runtime: dropping one in the caller's async context would panic.
        std::thread::Builder::new().name("leasehold".to_owned()).spawn(move || {
            let built = Builder::new_current_thread()
                .enable_all()
                // Blocking threads only resolve host names, and exit right afterwards.
                .thread_name("leasehold-dns")
                .thread_keep_alive(Duration::from_millis(10))
                .build();
            match built {
                Ok(runtime) => {
                    let _ = started.send(Ok(runtime.handle().clone()));
                    let _ = runtime.block_on(stopped);
                    runtime.shutdown_background();
                }
                Err(error) => drop(started.send(Err(error))),
            }
        })?;
        let runtime = runtime.recv().map_err(io::Error::other)??;
        let backstop = Some(Arc::new(Backstop::spawn()?));
        Ok(Self { executor: Arc::new(runtime), process_id: Some(std::process::id()), backstop, _stop: stop })
    }
}

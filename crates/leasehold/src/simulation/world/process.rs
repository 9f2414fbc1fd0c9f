//! A process that runs a client, with its own tasks, clock and connections.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::World;
use super::machine::START;
use super::network::Host;
use super::scheduler::{ProcessId, Scheduler, Status};
use super::tap::Tap;
use super::transport::SimulatedDialer;
use crate::backend::Environment;
use crate::base::clock::VirtualClock;
use crate::base::{Background, Clock, Executor, Moment};

tokio::task_local! {
    /// The process that has [spawned](Process::spawn) the current task.
    static CURRENT: Process;
}

/// Cheap to clone.
#[derive(Clone)]
pub(in crate::simulation) struct Process {
    pub(in crate::simulation) name: String,
    pub(in crate::simulation) host: Host,
    /// Sees the requests of the clients that the process starts from now on.
    pub(in crate::simulation) tap: Option<Arc<Mutex<Tap>>>,
    world: World,
    tasks: Arc<Tasks>,
    clock: Arc<DriftingClock>,
    /// Set once the client begins to close: the earliest time at which it may refuse spawned work.
    refuses_work_from: Arc<OnceLock<Duration>>,
}

impl Process {
    /// Starts a process whose clock advances by `rate` seconds per second. tokio's timers do not drift.
    pub(in crate::simulation) fn start(world: &World, name: &str, rate: f64) -> Self {
        let scheduler = world.scheduler.clone();
        let runtime = Handle::current();
        let (background, callers) = (scheduler.add_process(name), scheduler.add_process(name));
        let tasks = Arc::new(Tasks { background, callers, scheduler, runtime });
        let wall_start = UNIX_EPOCH + Duration::from_micros(START.unsigned_abs()) + world.now();
        let clock = Arc::new(DriftingClock { started: Instant::now(), wall_start, rate });
        let host = world.network().add_client(name);
        Self {
            name: name.to_owned(),
            host,
            tap: None,
            world: world.clone(),
            tasks,
            clock,
            refuses_work_from: Arc::default(),
        }
    }

    /// Returns the environment for a new client. There is one runtime, so with a foreground connection the background
    /// tasks also prefer it where they have the choice.
    pub(in crate::simulation) fn environment(&self, has_foreground: bool) -> Environment {
        Environment {
            client: uuid::Builder::from_random_bytes(self.world.rng().u128(..).to_le_bytes()).into_uuid(),
            background: Background::on(self.tasks.clone(), Clock::Virtual(self.clock.clone())),
            foreground: has_foreground.then(|| self.tasks.clone() as _),
            dialer: Arc::new(SimulatedDialer {
                network: self.world.network.clone(),
                host: self.host,
                executor: self.tasks.clone(),
                tap: self.tap.clone(),
            }),
        }
    }

    pub(in crate::simulation) fn spawn(
        &self,
        task: impl Future<Output = ()> + Send + 'static,
    ) -> JoinHandle<()> {
        self.tasks.scheduler.spawn(self.tasks.callers, Box::pin(CURRENT.scope(self.clone(), task)))
    }

    /// Returns the process that has [spawned](Self::spawn) the current task.
    pub(in crate::simulation) fn current() -> Option<Self> {
        CURRENT.try_with(Clone::clone).ok()
    }

    /// Notes that the process is about to close its client, which may report `Closed` from now on.
    pub(in crate::simulation) fn note_closing(&self, refuses_work_from: Duration) {
        self.refuses_work_from.set(refuses_work_from).unwrap();
    }

    pub(in crate::simulation) fn is_closing(&self) -> bool {
        self.refuses_work_from.get().is_some()
    }

    pub(in crate::simulation) fn may_refuse_spawned_work(&self, now: Duration) -> bool {
        self.refuses_work_from.get().is_some_and(|from| now >= *from)
    }

    /// Stops all tasks for a while, as `SIGSTOP` does. The process's clock keeps running.
    pub(in crate::simulation) async fn pause_for(&self, duration: Duration) {
        self.tasks.set_status(Status::Paused);
        tokio::time::sleep(duration).await;
        self.tasks.set_status(Status::Running);
    }

    /// Stops the [spawned](Self::spawn) tasks and their work for a while. The client's background tasks keep running.
    pub(in crate::simulation) async fn block_runtime_for(&self, duration: Duration) {
        self.tasks.scheduler.set_status(self.tasks.callers, Status::Paused);
        tokio::time::sleep(duration).await;
        self.tasks.scheduler.set_status(self.tasks.callers, Status::Running);
    }

    /// Drops all tasks without polling them again, which closes the connections.
    pub(in crate::simulation) fn kill(&self) {
        self.tasks.set_status(Status::Killed);
    }

    pub(in crate::simulation) fn task_count(&self) -> usize {
        let Tasks { background, callers, scheduler, .. } = &*self.tasks;
        scheduler.task_count(*background) + scheduler.task_count(*callers)
    }

    /// Converts a duration on this process's clock to true time.
    pub(in crate::simulation) fn true_duration(&self, duration: Duration) -> Duration {
        duration.div_f64(self.clock.rate)
    }
}

struct Tasks {
    /// The tasks of the client's background thread.
    background: ProcessId,
    /// The tasks on the application's runtime.
    callers: ProcessId,
    scheduler: Arc<Scheduler>,
    runtime: Handle,
}

impl Tasks {
    fn set_status(&self, status: Status) {
        self.scheduler.set_status(self.background, status);
        self.scheduler.set_status(self.callers, status);
    }
}

impl Executor for Tasks {
    fn runtime(&self) -> &Handle {
        &self.runtime
    }

    fn start(&self, task: BoxFuture<'static, ()>) -> JoinHandle<()> {
        self.scheduler.spawn(self.background, task)
    }

    fn start_work(&self, _: &Handle, task: BoxFuture<'static, ()>) -> JoinHandle<()> {
        self.scheduler.spawn(self.callers, task)
    }
}

#[derive(Debug)]
struct DriftingClock {
    started: Instant,
    /// The wall clock at `started`. It does not drift.
    wall_start: SystemTime,
    rate: f64,
}

impl VirtualClock for DriftingClock {
    fn now(&self) -> Moment {
        // A machine has been up for a while when a process starts.
        Moment::default() + Duration::from_secs(1_000) + self.started.elapsed().mul_f64(self.rate)
    }

    fn time_until(&self, at: Moment) -> Duration {
        at.since(self.now()).div_f64(self.rate)
    }

    fn wall_time(&self) -> Option<SystemTime> {
        Some(self.wall_start + self.started.elapsed())
    }
}

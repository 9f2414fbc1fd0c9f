//! Decides which task runs next.
//!
//! Every task is an ordinary tokio task, but is polled only when it has the turn. The order therefore depends on the
//! seed alone, and not on the order in which tokio wakes tasks, which is partly random.

use std::any::Any;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// More polls than this without any time passing mean that a task spins.
const MAX_POLLS_PER_INSTANT: u32 = 500_000;

/// A test that is still running after this long hangs.
const TIME_LIMIT: Duration = Duration::from_hours(24);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ProcessId(usize);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Status {
    Running,
    Paused,
    /// Its tasks are dropped instead of polled.
    Killed,
}

pub(super) struct Scheduler {
    started: Instant,
    state: Mutex<State>,
}

struct State {
    rng: fastrand::Rng,
    processes: Vec<(String, Status)>,
    /// The process of each task, and the waker of its tokio task.
    tasks: BTreeMap<u64, (ProcessId, Option<Waker>)>,
    next_task: u64,
    /// Sorted, so that the order of wake-ups has no effect.
    ready: Vec<u64>,
    running: Option<u64>,
    dispatcher: Option<Waker>,
    /// The number of polls at the latest instant.
    polls: (Instant, u32),
    panic: Option<Box<dyn Any + Send>>,
}

impl State {
    fn set_ready(&mut self, id: u64, is_ready: bool) {
        match self.ready.binary_search(&id) {
            Ok(index) if !is_ready => _ = self.ready.remove(index),
            Err(index) if is_ready => self.ready.insert(index, id),
            _ => {}
        }
    }
}

impl Scheduler {
    pub(super) fn new(rng: fastrand::Rng) -> Arc<Self> {
        let state = State {
            rng,
            processes: Vec::new(),
            tasks: BTreeMap::new(),
            next_task: 0,
            ready: Vec::new(),
            running: None,
            dispatcher: None,
            polls: (Instant::now(), 0),
            panic: None,
        };
        Arc::new(Self { started: Instant::now(), state: Mutex::new(state) })
    }

    pub(super) fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    pub(super) fn add_process(&self, name: &str) -> ProcessId {
        let processes = &mut self.state.lock().processes;
        processes.push((name.to_owned(), Status::Running));
        ProcessId(processes.len() - 1)
    }

    /// Pauses, resumes or kills a process. A killed process stays killed.
    pub(super) fn set_status(&self, process: ProcessId, status: Status) {
        self.update(|state| {
            if state.processes[process.0].1 != Status::Killed {
                state.processes[process.0].1 = status;
            }
            let own = state.tasks.iter().filter(|(_, (owner, waker))| *owner == process && waker.is_some());
            for id in own.map(|(id, _)| *id).filter(|_| status == Status::Killed).collect::<Vec<_>>() {
                state.set_ready(id, true);
            }
        });
    }

    pub(super) fn task_count(&self, process: ProcessId) -> usize {
        self.state.lock().tasks.values().filter(|(owner, _)| *owner == process).count()
    }

    /// Returns the name of the process whose task has the turn.
    pub(super) fn current_process(&self) -> Option<String> {
        let state = self.state.lock();
        Some(state.processes[state.tasks.get(&state.running?)?.0.0].0.clone())
    }

    pub(super) fn spawn(
        self: &Arc<Self>,
        process: ProcessId,
        task: impl Future<Output = ()> + Send + 'static,
    ) -> JoinHandle<()> {
        let task = self.scheduled(process, Box::pin(task));
        tokio::spawn(async { task.await.unwrap_or_default() })
    }

    /// Runs all tasks until `main` completes. A panic in any task ends the run.
    pub(super) async fn run<F: Future + ?Sized>(self: &Arc<Self>, main: Pin<Box<F>>) -> F::Output {
        tokio::select! {
            biased;
            Some(output) = self.scheduled(self.add_process("test"), main) => output,
            panic = poll_fn(|context| self.dispatch(context)) => resume_unwind(panic),
            () = tokio::time::sleep(TIME_LIMIT) => panic!("the test is still running after {TIME_LIMIT:?}"),
        }
    }

    /// Gives the turn to a random task that can run, unless a task has it. Completes if a task has panicked.
    fn dispatch(&self, context: &Context<'_>) -> Poll<Box<dyn Any + Send>> {
        let state = &mut *self.state.lock();
        if let Some(panic) = state.panic.take() {
            return Poll::Ready(panic);
        }
        state.dispatcher = Some(context.waker().clone());
        if state.running.is_some() {
            return Poll::Pending;
        }
        let can_run = |id: &u64| state.processes[state.tasks[id].0.0].1 != Status::Paused;
        // Filtering thousands of ready tasks at every turn is slow, and seldom needed.
        let chosen = if state.processes.iter().any(|(_, status)| *status == Status::Paused) {
            state.rng.choice(state.ready.iter().copied().filter(can_run).collect::<Vec<_>>())
        } else {
            state.rng.choice(&state.ready).copied()
        };
        if let Some(id) = chosen {
            let now = Instant::now();
            state.polls = (now, if state.polls.0 == now { state.polls.1 + 1 } else { 0 });
            let (process, waker) = &state.tasks[&id];
            assert!(
                state.polls.1 < MAX_POLLS_PER_INSTANT,
                "a task of {} spins",
                state.processes[process.0].0
            );
            waker.iter().for_each(Waker::wake_by_ref);
            state.set_ready(id, false);
            state.running = Some(id);
        }
        Poll::Pending
    }

    /// Changes the state, and lets the dispatcher react.
    fn update<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let state = &mut *self.state.lock();
        let result = change(state);
        if state.running.is_none()
            && let Some(dispatcher) = state.dispatcher.take()
        {
            dispatcher.wake();
        }
        result
    }

    /// Polls `future` only in its turns. The output is `None` if its process is killed or it panics.
    fn scheduled<F: Future + ?Sized>(
        self: &Arc<Self>,
        process: ProcessId,
        mut future: Pin<Box<F>>,
    ) -> impl Future<Output = Option<F::Output>> + use<F> {
        let id = self.update(|state| {
            state.next_task += 1;
            state.tasks.insert(state.next_task, (process, None));
            state.next_task
        });
        let task = Task { scheduler: self.clone(), id };
        let waker = Waker::from(Arc::new(MarkReady { scheduler: self.clone(), id }));
        poll_fn(move |context| match task.begin_poll(context) {
            None => Poll::Pending,
            Some(Status::Killed) => Poll::Ready(None),
            Some(_) => {
                let poll =
                    catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(&mut Context::from_waker(&waker))));
                task.scheduler.update(|state| {
                    state.running = None;
                    poll.map_or_else(
                        |panic| {
                            state.panic.get_or_insert(panic);
                            Poll::Ready(None)
                        },
                        |poll| poll.map(Some),
                    )
                })
            }
        })
    }
}

/// Keeps a task registered until its future is dropped.
struct Task {
    scheduler: Arc<Scheduler>,
    id: u64,
}

impl Task {
    /// Returns the status of the task's process if the task has the turn.
    fn begin_poll(&self, context: &Context<'_>) -> Option<Status> {
        let mut state = self.scheduler.state.lock();
        let (process, waker) = state.tasks.get_mut(&self.id)?;
        let process = *process;
        let is_new = waker.replace(context.waker().clone()).is_none();
        let status = (state.running == Some(self.id)).then_some(state.processes[process.0].1);
        drop(state);
        // The test shares its tokio task with the dispatcher, so waking the dispatcher at every poll would never end.
        if is_new {
            self.scheduler.update(|state| state.set_ready(self.id, true));
        }
        status
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.scheduler.update(|state| {
            state.tasks.remove(&self.id);
            state.set_ready(self.id, false);
            state.running.take_if(|id| *id == self.id);
        });
    }
}

struct MarkReady {
    scheduler: Arc<Scheduler>,
    id: u64,
}

impl Wake for MarkReady {
    fn wake(self: Arc<Self>) {
        self.scheduler.update(|state| {
            if state.tasks.contains_key(&self.id) {
                state.set_ready(self.id, true);
            }
        });
    }
}

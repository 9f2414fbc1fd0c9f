//! Tasks that acquire and release locks in a loop and record a history.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use leasehold::Error;
use leasehold_testkit::checkers::{Rule, assert_rules};
use leasehold_testkit::{Recorder, Server, scale_timeout};
use leasehold_tests::kinds::{Handle, Kind};
use leasehold_tests::recording::{AcquireMode, RecordingLock};
use leasehold_tests::store::Store;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::TIMEOUT;

/// The phase of a hold's life cycle in which a fault occurs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// A client is connected, but holds and requests nothing.
    Idle,
    /// Most tasks are waiting in a queue.
    Waiting,
    /// Locks are held for longer than the fault lasts.
    Holding,
    /// Enough short leases are held that a renewal is almost always in flight.
    Renewing,
    /// Locks are acquired and released continuously.
    Releasing,
}

pub(crate) const PHASES: [Phase; 5] =
    [Phase::Idle, Phase::Waiting, Phase::Holding, Phase::Renewing, Phase::Releasing];

/// The load that produces a phase. `tasks` is the number of tasks per lock.
pub(crate) struct PhaseLoad {
    pub(crate) locks: usize,
    pub(crate) tasks: usize,
    pub(crate) lease: Duration,
    pub(crate) hold_time: Duration,
}

impl Phase {
    pub(crate) const fn load(self) -> PhaseLoad {
        let (locks, tasks, lease, hold_time) = match self {
            Self::Idle => (0, 0, 1_000, 0),
            Self::Waiting => (2, 5, 1_000, 40),
            Self::Holding => (3, 1, 2_000, u64::MAX),
            Self::Renewing => (20, 1, 900, u64::MAX),
            Self::Releasing => (3, 1, 1_000, 0),
        };
        PhaseLoad {
            locks,
            tasks,
            lease: Duration::from_millis(lease),
            hold_time: Duration::from_millis(hold_time),
        }
    }
}

/// The running tasks and their history.
pub(crate) struct Workload {
    pub(crate) recorder: Recorder,
    pub(crate) store: Store,
    _store_server: Server,
    tasks: JoinSet<()>,
    /// For each task, the name of its lock and how often it has found itself holding that lock.
    progress: Vec<(String, Arc<AtomicUsize>)>,
    stopping: Arc<AtomicBool>,
    errors: Arc<Mutex<Vec<Error>>>,
}

impl Workload {
    pub(crate) async fn new(name: &str) -> Self {
        let store_server = Server::dedicated().await;
        Self {
            recorder: Recorder::new(name),
            store: Store::on(&store_server).await,
            _store_server: store_server,
            tasks: JoinSet::new(),
            progress: Vec::new(),
            stopping: Arc::default(),
            errors: Arc::default(),
        }
    }

    /// Spawns a task that repeatedly acquires `lock` and holds it for `hold_time`.
    pub(crate) fn spawn(&mut self, lock: Handle, kind: Kind, hold_time: Duration) {
        let (stopping, errors, progress) =
            (self.stopping.clone(), self.errors.clone(), Arc::<AtomicUsize>::default());
        self.progress.push((lock.name().to_owned(), progress.clone()));
        let lock = RecordingLock::new(lock, kind, &self.recorder, &self.store);
        self.tasks.spawn(async move {
            while !stopping.load(Ordering::Relaxed) {
                match lock.acquire(AcquireMode::Wait).await {
                    Ok(guard) => {
                        let mut guard = guard.expect("an unbounded wait returned busy");
                        guard.write().await;
                        let start = Instant::now();
                        while guard.check_held() {
                            progress.fetch_add(1, Ordering::Relaxed);
                            if start.elapsed() >= hold_time || stopping.load(Ordering::Relaxed) {
                                break;
                            }
                            sleep(Duration::from_millis(20)).await;
                        }
                        if let Err(error) = guard.release().await {
                            errors.lock().unwrap_or_else(PoisonError::into_inner).push(error);
                        }
                    }
                    Err(error) => {
                        errors.lock().unwrap_or_else(PoisonError::into_inner).push(error);
                        sleep(Duration::from_millis(20)).await;
                    }
                }
            }
        });
    }

    /// Waits until every task has held its lock at some point after this call.
    pub(crate) async fn wait_for_progress(&mut self) {
        let before: Vec<usize> =
            self.progress.iter().map(|(_, progress)| progress.load(Ordering::Relaxed)).collect();
        let start = Instant::now();
        loop {
            assert!(self.tasks.try_join_next().is_none(), "a task panicked; see its output above");
            let stuck = self.progress.iter().zip(&before);
            let stuck = stuck.filter(|((_, progress), before)| progress.load(Ordering::Relaxed) <= **before);
            let stuck: Vec<&String> = stuck.map(|((lock, _), _)| lock).collect();
            if stuck.is_empty() {
                return;
            }
            if start.elapsed() > scale_timeout(TIMEOUT) {
                assert_rules(&self.recorder.history(), &[Rule::Progress(TIMEOUT / 2)]);
                panic!("no progress within {TIMEOUT:?} on {stuck:?}");
            }
            sleep(Duration::from_millis(10)).await;
        }
    }

    /// Returns the errors of all acquisitions and releases so far.
    pub(crate) fn errors(&self) -> MutexGuard<'_, Vec<Error>> {
        self.errors.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Stops all tasks and waits for them.
    pub(crate) async fn stop(&mut self) {
        self.stopping.store(true, Ordering::Relaxed);
        while let Some(result) = self.tasks.join_next().await {
            result.unwrap();
        }
    }
}

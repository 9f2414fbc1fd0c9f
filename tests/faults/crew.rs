//! Tasks that use locks again and again, and take down what happens.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use leasehold::Error;
use leasehold_testkit::checkers::{Rule, must_hold};
use leasehold_testkit::{Recorder, Server, patience};
use leasehold_tests::kinds::{Handle, Kind};
use leasehold_tests::recording::{How, Told};
use leasehold_tests::store::Store;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::LONG;

/// Where in the life of a hold a fault strikes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Nothing is held or asked for; a client is connected.
    Idle,
    /// Most of those who want the lock are in its queue.
    Waiting,
    /// Locks are held for longer than the fault lasts.
    Holding,
    /// So many short leases are held that a renewal is nearly always under way.
    Renewing,
    /// Locks are taken and released without a pause.
    Releasing,
}

pub(crate) const PHASES: [Phase; 5] =
    [Phase::Idle, Phase::Waiting, Phase::Holding, Phase::Renewing, Phase::Releasing];

/// How a phase is brought about: so many locks, so many tasks that want each, and for how long they hold it.
pub(crate) struct Cast {
    pub(crate) locks: usize,
    pub(crate) tasks: usize,
    pub(crate) lease: Duration,
    pub(crate) span: Duration,
}

impl Phase {
    pub(crate) const fn cast(self) -> Cast {
        let (locks, tasks, lease, span) = match self {
            Self::Idle => (0, 0, 1_000, 0),
            Self::Waiting => (2, 5, 1_000, 40),
            Self::Holding => (3, 1, 2_000, u64::MAX),
            Self::Renewing => (20, 1, 900, u64::MAX),
            Self::Releasing => (3, 1, 1_000, 0),
        };
        Cast { locks, tasks, lease: Duration::from_millis(lease), span: Duration::from_millis(span) }
    }
}

/// Those tasks, and their history.
pub(crate) struct Crew {
    pub(crate) recorder: Recorder,
    pub(crate) store: Store,
    _shelf: Server,
    tasks: JoinSet<()>,
    /// How often each task has come on, with its lock.
    steps: Vec<(String, Arc<AtomicUsize>)>,
    over: Arc<AtomicBool>,
    errors: Arc<Mutex<Vec<Error>>>,
}

impl Crew {
    pub(crate) async fn new(name: &str) -> Self {
        let shelf = Server::own().await;
        Self {
            recorder: Recorder::new(name),
            store: Store::on(&shelf).await,
            _shelf: shelf,
            tasks: JoinSet::new(),
            steps: Vec::new(),
            over: Arc::default(),
            errors: Arc::default(),
        }
    }

    /// Has a task use the lock, again and again, for `span` each time.
    pub(crate) fn uses(&mut self, lock: Handle, kind: Kind, span: Duration) {
        let (over, errors, steps) = (self.over.clone(), self.errors.clone(), Arc::<AtomicUsize>::default());
        self.steps.push((lock.name().to_owned(), steps.clone()));
        let told = Told::new(lock, kind, &self.recorder, &self.store);
        self.tasks.spawn(async move {
            while !over.load(Ordering::Relaxed) {
                match told.acquire(How::Wait).await {
                    Ok(hold) => {
                        let mut hold = hold.expect("it waits until it holds");
                        hold.write().await;
                        let begun = Instant::now();
                        while hold.look() {
                            steps.fetch_add(1, Ordering::Relaxed);
                            if begun.elapsed() >= span || over.load(Ordering::Relaxed) {
                                break;
                            }
                            sleep(Duration::from_millis(20)).await;
                        }
                        if let Err(error) = hold.release().await {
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

    /// Returns when everybody has come on since.
    pub(crate) async fn goes_on(&mut self) {
        let before: Vec<usize> = self.steps.iter().map(|(_, steps)| steps.load(Ordering::Relaxed)).collect();
        let begun = Instant::now();
        loop {
            assert!(self.tasks.try_join_next().is_none(), "one has ended; its words are above");
            let stuck = self.steps.iter().zip(&before);
            let stuck = stuck.filter(|((_, steps), before)| steps.load(Ordering::Relaxed) <= **before);
            let stuck: Vec<&String> = stuck.map(|((lock, _), _)| lock).collect();
            if stuck.is_empty() {
                return;
            }
            if begun.elapsed() > patience(LONG) {
                must_hold(&self.recorder.history(), &[Rule::Progress(LONG / 2)]);
                panic!("not within {LONG:?}: somebody goes on with {stuck:?}");
            }
            sleep(Duration::from_millis(10)).await;
        }
    }

    /// What calls have answered but a hold or its end.
    pub(crate) fn errors(&self) -> MutexGuard<'_, Vec<Error>> {
        self.errors.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Has them all end, and waits until they have.
    pub(crate) async fn stop(&mut self) {
        self.over.store(true, Ordering::Relaxed);
        while let Some(ended) = self.tasks.join_next().await {
            ended.unwrap();
        }
    }
}

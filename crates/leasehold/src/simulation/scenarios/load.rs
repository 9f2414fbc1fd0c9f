//! Tasks that keep locks in every phase of a hold's life cycle, so that one fault affects every phase.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use super::handle::{Handle, Kind};
use super::scene::Peer;
use crate::simulation::history::Share;
use crate::simulation::ms;
use crate::{CancellationToken, Error};

/// The time in which every task must get its turn while no fault is active.
pub(super) const PROGRESS_LIMIT: Duration = Duration::from_secs(20);

/// The name of a phase, its locks, its tasks per lock, and for how long each task holds its lock.
const PHASES: [(&str, usize, usize, Duration); 4] = [
    ("waiting", 2, 5, ms(40)),
    ("holding", 3, 1, Duration::MAX),
    // These have short leases, so a renewal is often in flight.
    ("renewing", 20, 1, Duration::MAX),
    ("releasing", 3, 1, Duration::ZERO),
];

#[derive(Default)]
struct Shared {
    stop: CancellationToken,
    errors: Mutex<Vec<Error>>,
    /// The owner and the value of each term of the election.
    terms: Mutex<BTreeMap<u64, (String, String)>>,
}

#[derive(Default)]
pub(super) struct Load {
    pub(super) names: Vec<String>,
    shared: Arc<Shared>,
    /// Each task with its lock, and the number of times that it has made progress.
    tasks: Vec<(JoinHandle<()>, String, Arc<AtomicUsize>)>,
}

impl Load {
    /// Starts the tasks. The locks of a phase cycle through `kinds`, and `lease` returns the lease of a phase.
    pub(super) fn start(peers: &[Peer], kinds: &[&[Kind]], lease: impl Fn(&str) -> Duration) -> Self {
        let mut load = Self::default();
        for (phase, locks, tasks, hold_time) in PHASES {
            for (lock, kinds) in (0..locks).zip(kinds.iter().cycle()) {
                let name = format!("{phase}{lock}");
                for (peer, kind) in peers.iter().cycle().zip(kinds.iter().cycle()).take(tasks) {
                    let handle = peer.handle(&name, *kind, lease(phase));
                    load.spawn(peer, &name, |shared, progress| {
                        hold_repeatedly(handle, hold_time, shared, progress)
                    });
                }
                load.names.push(name);
            }
        }
        load
    }

    /// Adds a candidate and an observer of one election to each peer.
    pub(super) fn add_election(&mut self, peers: &[Peer]) {
        for peer in peers {
            self.spawn(peer, "election", |shared, progress| campaign(peer.clone(), shared, progress));
            self.spawn(peer, "election", |shared, progress| observe(peer.clone(), shared, progress));
        }
        self.names.push("election".to_owned());
    }

    fn spawn<F>(&mut self, peer: &Peer, name: &str, task: impl FnOnce(Arc<Shared>, Arc<AtomicUsize>) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let progress = Arc::<AtomicUsize>::default();
        self.tasks.push((
            peer.process.spawn(task(self.shared.clone(), progress.clone())),
            name.to_owned(),
            progress,
        ));
    }

    /// Waits until every task has held its lock, or has seen a new leader, at some point after this call.
    pub(super) async fn wait_for_progress(&self) {
        let started = Instant::now();
        let before: Vec<_> = self.tasks.iter().map(|(.., progress)| progress.load(Relaxed)).collect();
        for ((_, name, progress), before) in self.tasks.iter().zip(before) {
            while progress.load(Relaxed) == before {
                assert!(started.elapsed() < PROGRESS_LIMIT, "a task of {name} makes no progress");
                sleep(ms(10)).await;
            }
        }
    }

    /// Returns the errors of all calls since the last call of this method.
    pub(super) fn take_errors(&self) -> Vec<Error> {
        std::mem::take(&mut self.shared.errors.lock())
    }

    pub(super) async fn stop(&mut self) {
        self.shared.stop.cancel();
        for (task, name, _) in self.tasks.drain(..) {
            let stopped = tokio::time::timeout(PROGRESS_LIMIT, task).await;
            stopped.unwrap_or_else(|_| panic!("a call on {name} does not return")).unwrap();
        }
    }
}

impl Shared {
    async fn note_error(&self, error: Error) {
        self.errors.lock().push(error);
        sleep(ms(20)).await;
    }

    /// Checks that the leader and all observers agree on the owner and the value of a term.
    fn note_term(&self, term: u64, owner: &str, value: &str) {
        let leader = (owner.to_owned(), value.to_owned());
        assert_eq!(*self.terms.lock().entry(term).or_insert_with(|| leader.clone()), leader);
    }
}

async fn hold_repeatedly(
    handle: Handle,
    hold_time: Duration,
    shared: Arc<Shared>,
    progress: Arc<AtomicUsize>,
) {
    let hold_once = async || {
        let hold = handle.acquire().await?;
        let started = Instant::now();
        hold.operation.write();
        while hold.operation.is_held() {
            progress.fetch_add(1, Relaxed);
            if started.elapsed() >= hold_time || shared.stop.is_cancelled() {
                break;
            }
            sleep(hold_time.min(ms(100))).await;
        }
        hold.release().await
    };
    while !shared.stop.is_cancelled() {
        if let Err(error) = hold_once().await {
            shared.note_error(error).await;
        }
    }
}

async fn campaign(peer: Peer, shared: Arc<Shared>, progress: Arc<AtomicUsize>) {
    let election = peer.client().election("election").unwrap().renewed(ms(1_000)).unwrap();
    for round in (0..).take_while(|_| !shared.stop.is_cancelled()) {
        let lead = async {
            let value = format!("{} {round}", peer.process.name);
            let mut operation = peer.history.begin(&peer.process, "election", Share::LOCK);
            let leadership = election.campaign(&value).await?;
            shared.note_term(leadership.term(), &leadership.owner_id(), &value);
            progress.fetch_add(1, Relaxed);
            operation.acquired(&leadership);
            operation.work_for(ms(60)).await;
            drop(operation);
            leadership.resign().await
        };
        if let Err(error) = Box::pin(lead).await {
            shared.note_error(error).await;
        }
    }
}

async fn observe(peer: Peer, shared: Arc<Shared>, progress: Arc<AtomicUsize>) {
    let mut leaders = peer.client().election("election").unwrap().observe();
    let mut last_term = 0;
    while let Some(item) = shared.stop.run_until_cancelled(leaders.next()).await {
        if let Ok(Some(leader)) = item.expect("the observer has ended") {
            assert!(leader.term() >= last_term, "{leader:?} follows the term {last_term}");
            shared.note_term(leader.term(), leader.holder().owner(), leader.value());
            progress.fetch_add(usize::from(leader.term() > last_term), Relaxed);
            last_term = leader.term();
        }
    }
}

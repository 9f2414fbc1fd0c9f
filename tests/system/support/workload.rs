//! Contention on every kind of lock, recorded for the history checkers.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use leasehold::{Client, ErrorKind, Outcome};
use leasehold_testkit::checkers::{Rule, assert_rules};
use leasehold_testkit::{Recorder, Server, eventually};
use leasehold_tests::kinds::Kind;
use leasehold_tests::ms;
use leasehold_tests::recording::{AcquireMode, RecordingLock};
use leasehold_tests::store::Store;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::support::{TIMEOUT, finish};

/// Each client runs one task per row.
const TASKS: [(&str, Kind); 5] = [
    ("lock", Kind::Lock),
    ("rw", Kind::Reader),
    ("rw", Kind::Writer),
    ("pool", Kind::Permit),
    ("pool", Kind::Permits),
];

pub(crate) const NAMES: [&str; 3] = ["lock", "rw", "pool"];

pub(crate) struct Workload {
    recorder: Recorder,
    store: Store,
    _store_server: Server,
    keys: Vec<String>,
    /// Each task returns how many holds it lost.
    tasks: JoinSet<usize>,
    holds: Vec<Arc<AtomicUsize>>,
    stopping: Arc<AtomicBool>,
}

impl Workload {
    pub(crate) async fn start(clients: &[Client], lease: Duration) -> Self {
        let store_server = Server::dedicated().await;
        let mut workload = Self {
            recorder: Recorder::new("workload"),
            store: Store::on(&store_server).await,
            _store_server: store_server,
            keys: NAMES.map(|name| clients[0].lock(name).unwrap().name().to_owned()).into(),
            tasks: JoinSet::new(),
            holds: Vec::new(),
            stopping: Arc::default(),
        };
        for (client, (name, kind)) in clients.iter().flat_map(|client| TASKS.map(|task| (client, task))) {
            let handle = kind.handle(client, name).renewed(lease);
            let lock = RecordingLock::new(handle, kind, &workload.recorder, &workload.store);
            let holds = Arc::<AtomicUsize>::default();
            workload.holds.push(holds.clone());
            workload.tasks.spawn(contend(lock, holds, workload.stopping.clone()));
        }
        workload
    }

    /// Waits until every task has completed a hold that began after this call.
    pub(crate) async fn wait_for_progress(&mut self) {
        let counts = || self.holds.iter().map(|holds| holds.load(Ordering::Relaxed));
        let before: Vec<_> = counts().collect();
        eventually("every task has held its lock", TIMEOUT, async || {
            assert!(self.tasks.try_join_next().is_none(), "a task panicked; see its output above");
            counts().zip(&before).all(|(now, before)| now >= before + 2)
        })
        .await;
    }

    /// Stops the tasks, checks the history, and returns the number of holds that were lost.
    pub(crate) async fn finish(self) -> usize {
        self.stopping.store(true, Ordering::Relaxed);
        let lost = finish("the workload", self.tasks.join_all()).await.into_iter().sum();
        self.store.record_contents(&self.keys, &self.recorder).await;
        assert_rules(&self.recorder.history(), &[Rule::Exclusion, Rule::Tokens, Rule::Fence, Rule::Replay]);
        lost
    }
}

async fn contend(lock: RecordingLock, holds: Arc<AtomicUsize>, stopping: Arc<AtomicBool>) -> usize {
    let mut lost = 0;
    while !stopping.load(Ordering::Relaxed) {
        let mut guard = match lock.acquire(AcquireMode::Within(ms(3_000))).await {
            Ok(Some(guard)) => guard,
            Ok(None) => continue,
            Err(error) => {
                assert!(matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut), "{error}");
                continue;
            }
        };
        if lock.kind == lock.kind.exclusive() {
            guard.write().await;
        }
        sleep(ms(10)).await;
        guard.check_held();
        lost += usize::from(matches!(guard.release().await.unwrap(), Outcome::Lost(_)));
        holds.fetch_add(1, Ordering::Relaxed);
    }
    lost
}

//! Random faults of all kinds against several worker processes: suspensions, kills, cut connections, and
//! faults in individual messages.

use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use leasehold_testkit::checkers::{Rule, assert_rules};
use leasehold_testkit::{Event, History, Proxy, Recorder, Server, scale_timeout};
use leasehold_tests::client;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::rng::Rng;
use leasehold_tests::store::Store;
use rustix::process::Signal;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::TIMEOUT;
use crate::random::{for_each_seed, inject_message_faults};
use crate::summary::report;
use crate::worker::{LEASE, LOCKS, Worker, kinds};

/// Which faults may occur.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Severity {
    /// Only faults under which the lock guarantees mutual exclusion.
    WithinAssumptions,
    /// Also deleted keys, `FLUSHALL` and restarts without data.
    DataLoss,
}

#[derive(Clone, Copy, Debug)]
enum Action {
    SuspendWorker,
    KillWorker,
    CutConnections,
    KillPushConnections,
    FlushScripts,
    SuspendServer,
    PauseWrites,
    FlushAll,
    RestartServer,
    DeleteLock,
}

/// The actions that lose no data. An action that is listed twice is twice as likely.
const SAFE_ACTIONS: [Action; 8] = [
    Action::SuspendWorker,
    Action::SuspendWorker,
    Action::KillWorker,
    Action::CutConnections,
    Action::KillPushConnections,
    Action::FlushScripts,
    Action::SuspendServer,
    Action::PauseWrites,
];

const DATA_LOSS_ACTIONS: [Action; 4] =
    [Action::FlushAll, Action::RestartServer, Action::DeleteLock, Action::DeleteLock];

const WORKERS: usize = 3;

struct Chaos {
    server: Server,
    store_server: Server,
    dir: PathBuf,
    proxies: Vec<[Proxy; 2]>,
    workers: Vec<Worker>,
    /// The history file of every worker, including those that were killed.
    histories: Vec<HistoryFile>,
    recorder: Recorder,
    rng: Rng,
}

impl Chaos {
    async fn start(seed: u64) -> Self {
        let (server, store_server) = (Server::dedicated().await, Server::dedicated().await);
        let dir = std::env::temp_dir().join(format!("leasehold-chaos-{}", Recorder::now()));
        std::fs::create_dir(&dir).unwrap();
        let mut chaos = Self {
            proxies: (0..WORKERS).map(|_| [Proxy::to(&server), Proxy::to(&server)]).collect(),
            server,
            store_server,
            dir,
            workers: Vec::new(),
            histories: Vec::new(),
            recorder: Recorder::new("chaos"),
            rng: Rng::new(seed),
        };
        for index in 0..WORKERS {
            let worker = chaos.start_worker(index);
            chaos.workers.push(worker);
        }
        chaos
    }

    fn start_worker(&mut self, index: usize) -> Worker {
        let name = format!("w{}", self.histories.len());
        let (proxies, seed) = (&self.proxies[index], self.rng.below(1 << 30));
        let path = self.dir.join(&name);
        let worker = Worker::start(&name, &path, &self.server, &self.store_server, proxies, seed);
        self.histories.push(HistoryFile { path, offset: 0, holds: 0 });
        worker
    }

    fn note(&self, text: String) {
        self.recorder.record("", Event::Note { text });
    }

    /// Injects one random fault into a process, a connection or the server.
    async fn inject_fault(&mut self, severity: Severity) {
        self.workers.iter_mut().for_each(Worker::assert_running);
        let index = self.rng.index(WORKERS);
        // Mostly short, and up to three leases.
        let tenths = self.rng.below(30) * self.rng.below(30) / 30;
        let duration = LEASE * u32::try_from(tenths).unwrap() / 10;
        let mut actions = SAFE_ACTIONS.to_vec();
        if severity == Severity::DataLoss {
            actions.extend(DATA_LOSS_ACTIONS);
        }
        let action = *self.rng.one_of(&actions);
        self.note(format!("{action:?} (worker {index}, {duration:?})"));
        match action {
            Action::SuspendWorker => {
                self.workers[index].signal(Signal::STOP);
                sleep(duration).await;
                self.workers[index].signal(Signal::CONT);
            }
            Action::KillWorker => {
                let Worker { name, .. } = &self.workers[index];
                let died = Event::Died { process: name.clone() };
                self.workers[index].signal(Signal::KILL);
                self.recorder.record("", died);
                // Replacing the handle reaps the killed process.
                let next = self.start_worker(index);
                self.workers[index] = next;
            }
            Action::CutConnections => self.proxies[index].iter().for_each(Proxy::cut),
            Action::KillPushConnections => self.command(&["CLIENT", "KILL", "TYPE", "pubsub"]).await,
            Action::FlushScripts => self.command(&["SCRIPT", "FLUSH"]).await,
            Action::SuspendServer => {
                self.server.pause().await;
                sleep(duration / 2).await;
                self.server.resume().await;
            }
            Action::PauseWrites => {
                let duration = (duration / 2).as_millis().to_string();
                self.command(&["CLIENT", "PAUSE", &duration, "WRITE"]).await;
            }
            Action::FlushAll => self.command(&["FLUSHALL"]).await,
            Action::RestartServer => self.server.restart().await,
            Action::DeleteLock => {
                let lock = format!("{}s{}", self.server.prefix(), self.rng.below(LOCKS));
                self.recorder.record("", Event::Removed { lock: lock.clone() });
                self.command(&["DEL", &lock]).await;
            }
        }
    }

    async fn command(&self, args: &[&str]) {
        let reply = self.server.admin().await.call(args).await;
        assert_eq!(reply.error(), None, "{args:?}");
    }

    /// Returns the number of holds that the workers have recorded so far.
    fn holds(&mut self) -> usize {
        self.histories.iter_mut().map(HistoryFile::count).sum()
    }

    /// Stops injecting faults, shuts the workers down, checks that every lock can be acquired, and returns
    /// the merged history.
    async fn finish(mut self) -> History {
        for proxy in self.proxies.iter().flatten() {
            proxy.on_request(|_| None);
            proxy.on_push(|_| None);
        }
        for proxy in self.proxies.iter().flatten() {
            proxy.wait_until_drained(TIMEOUT).await;
        }
        self.recorder.record("", Event::FaultsEnded);
        for worker in std::mem::take(&mut self.workers) {
            let name = worker.name.clone();
            assert!(worker.shut_down().await.success(), "{name} failed; see its output above");
        }
        // Queue entries of killed processes must not block a new client, and no hold may remain.
        let client = client(&self.server).await;
        let mut inspector = Inspector::on(&self.server).await;
        let locks: Vec<String> = (0..LOCKS).map(|lock| format!("s{lock}")).collect();
        let mut acquisitions = JoinSet::new();
        for (name, lock) in locks.iter().zip(0..) {
            let lock = kinds(lock)[0].exclusive().handle(&client, name);
            acquisitions.spawn(async move {
                let next = tokio::time::timeout(scale_timeout(TIMEOUT), lock.acquire()).await;
                let guard = next.unwrap_or_else(|_| panic!("{} cannot be acquired", lock.name())).unwrap();
                guard.release().await.unwrap()
            });
        }
        let _outcomes = acquisitions.join_all().await;
        for lock in &locks {
            for holder in inspector.holders(lock).await {
                self.recorder.record("", Event::FinalHold { lock: inspector.key(lock), holder });
            }
        }
        let store = Store::on(&self.store_server).await;
        let keys: Vec<String> = locks.iter().map(|lock| inspector.key(lock)).collect();
        store.record_contents(&keys, &self.recorder).await;
        let histories = self.histories.iter().map(|file| {
            let text = std::fs::read_to_string(&file.path).unwrap_or_default();
            History::parse(&text).unwrap_or_else(|error| panic!("{}: {error}", file.path.display()))
        });
        histories.fold(self.recorder.history(), History::merge)
    }
}

/// The history that a worker writes.
struct HistoryFile {
    path: PathBuf,
    /// How many bytes have been read.
    offset: u64,
    holds: usize,
}

impl HistoryFile {
    /// Reads the new lines and returns the total number of holds.
    fn count(&mut self) -> usize {
        let mut appended = String::new();
        // The file does not exist until the worker has started.
        if let Ok(mut file) = File::open(&self.path) {
            file.seek(SeekFrom::Start(self.offset)).unwrap();
            file.read_to_string(&mut appended).unwrap();
        }
        // Ignores a partly written last line.
        let complete = appended.rfind('\n').map_or(0, |end| end + 1);
        self.offset += complete as u64;
        self.holds += appended[..complete].matches("\"acquired\"").count();
        self.holds
    }
}

impl Drop for Chaos {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.dir);
    }
}

async fn run(seed: u64, severity: Severity, holds: usize) {
    let started = Instant::now();
    let mut chaos = Chaos::start(seed).await;
    chaos.note(format!("{severity:?} with seed {seed}"));
    for proxy in chaos.proxies.iter().flatten() {
        inject_message_faults(proxy, &mut chaos.rng, 200, 20);
    }
    let (mut faults, mut completed, mut last_progress) = (0, 0, Instant::now());
    while completed < holds {
        for _ in 0..4 {
            let pause = Duration::from_millis(chaos.rng.below(300));
            sleep(pause).await;
            chaos.inject_fault(severity).await;
            faults += 1;
        }
        let current = chaos.holds();
        if current > completed {
            (completed, last_progress) = (current, Instant::now());
        }
        assert!(last_progress.elapsed() < scale_timeout(TIMEOUT * 2), "no progress after {completed} holds");
    }
    let message_faults: usize = chaos.proxies.iter().flatten().map(|proxy| proxy.counts().faults).sum();
    let fault_time = started.elapsed();
    let history = chaos.finish().await;
    let mut rules = vec![
        Rule::Tokens,
        Rule::Fence,
        Rule::Replay,
        Rule::Progress(scale_timeout(TIMEOUT)),
        Rule::Leftovers,
    ];
    if severity == Severity::WithinAssumptions {
        rules.push(Rule::Exclusion);
    }
    assert_rules(&history, &rules);
    let writes = history.writes().len();
    let label = format!("{severity:?} faults for {fault_time:?} of {:?}, {writes} writes", started.elapsed());
    report(&label, faults + message_faults, history.holds().len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn random_faults_preserve_mutual_exclusion() {
    for_each_seed("chaos", 1, async |seed| run(seed, Severity::WithinAssumptions, 7_500).await).await;
}

/// Data loss can produce two holders, but a store that checks tokens stays consistent.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fencing_holds_under_random_data_loss() {
    for_each_seed("chaos with data loss", 1, async |seed| run(seed, Severity::DataLoss, 2_000).await).await;
}

//! Everything at once and at random: several processes, pauses, cuts, kills, and single faults on the way.

use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use leasehold_testkit::checkers::{Rule, must_hold};
use leasehold_testkit::{Event, Fault, History, Proxy, PushFault, Recorder, Server, patience};
use leasehold_tests::client;
use leasehold_tests::inspector::Inspector;
use leasehold_tests::rng::Rng;
use leasehold_tests::store::Store;
use rustix::process::Signal;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::LONG;
use crate::seed::{rounds, tally};
use crate::worker::{LEASE, LOCKS, Worker, kinds};

/// What the weather may do besides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Weather {
    /// Nothing that a lock's assumptions exclude.
    Rough,
    /// Records are deleted, everything is flushed, the server comes back empty.
    Cruel,
}

const WORKERS: usize = 3;

struct Storm {
    server: Server,
    shelf: Server,
    folder: PathBuf,
    proxies: Vec<[Proxy; 2]>,
    workers: Vec<Worker>,
    /// Every history that was begun.
    books: Vec<Book>,
    recorder: Recorder,
    rng: Rng,
}

impl Storm {
    async fn begin(seed: u64) -> Self {
        let (server, shelf) = (Server::own().await, Server::own().await);
        let folder = std::env::temp_dir().join(format!("leasehold-storm-{}", Recorder::now()));
        std::fs::create_dir(&folder).unwrap();
        let mut storm = Self {
            proxies: (0..WORKERS).map(|_| [Proxy::to(&server), Proxy::to(&server)]).collect(),
            server,
            shelf,
            folder,
            workers: Vec::new(),
            books: Vec::new(),
            recorder: Recorder::new("storm"),
            rng: Rng::new(seed),
        };
        for place in 0..WORKERS {
            let worker = storm.worker(place);
            storm.workers.push(worker);
        }
        storm
    }

    fn worker(&mut self, place: usize) -> Worker {
        let name = format!("w{}", self.books.len());
        let (proxies, seed) = (&self.proxies[place], self.rng.below(1 << 30));
        let path = self.folder.join(&name);
        let worker = Worker::start(&name, &path, &self.server, &self.shelf, proxies, seed);
        self.books.push(Book { path, read: 0, holds: 0 });
        worker
    }

    fn note(&self, text: String) {
        self.recorder.note("", Event::Note { text });
    }

    /// One request in so many is struck, and one push in ten times less.
    fn arm(&mut self, one_in: u64) {
        for proxy in self.proxies.iter().flatten() {
            let (mut requests, mut pushes) = (self.rng.split(), self.rng.split());
            proxy.on_request(move |_| requests.once_in(one_in).then(|| fault(&mut requests)));
            proxy.on_push(move |_| pushes.once_in(one_in / 10).then(|| push_fault(&mut pushes)));
        }
    }

    /// Something happens to a process, a connection or the server.
    async fn strike(&mut self, weather: Weather) {
        self.workers.iter_mut().for_each(Worker::must_live);
        let place = usize::try_from(self.rng.below(WORKERS as u64)).unwrap();
        // Mostly short, and up to three leases.
        let tenths = self.rng.below(30) * self.rng.below(30) / 30;
        let span = LEASE * u32::try_from(tenths).unwrap() / 10;
        let kinds = if weather == Weather::Cruel { 12 } else { 8 };
        let kind = self.rng.below(kinds);
        self.note(format!("strike {kind} at worker {place} for {span:?}"));
        match kind {
            0 | 1 => {
                self.workers[place].signal(Signal::STOP);
                sleep(span).await;
                self.workers[place].signal(Signal::CONT);
            }
            2 => {
                let Worker { name, .. } = &self.workers[place];
                let died = Event::Died { process: name.clone() };
                self.workers[place].signal(Signal::KILL);
                self.recorder.note("", died);
                // The old one is waited for when it is replaced.
                let next = self.worker(place);
                self.workers[place] = next;
            }
            3 => self.proxies[place].iter().for_each(Proxy::cut),
            4 => self.ask(&["CLIENT", "KILL", "TYPE", "pubsub"]).await,
            5 => self.ask(&["SCRIPT", "FLUSH"]).await,
            6 => {
                self.server.pause().await;
                sleep(span / 2).await;
                self.server.resume().await;
            }
            7 => {
                let span = (span / 2).as_millis().to_string();
                self.ask(&["CLIENT", "PAUSE", &span, "WRITE"]).await;
            }
            8 => self.ask(&["FLUSHALL"]).await,
            9 => self.server.restart().await,
            _ => {
                let lock = format!("{}s{}", self.server.prefix(), self.rng.below(LOCKS));
                self.recorder.note("", Event::Removed { lock: lock.clone() });
                self.ask(&["DEL", &lock]).await;
            }
        }
    }

    async fn ask(&self, words: &[&str]) {
        let reply = self.server.admin().await.call(words).await;
        assert_eq!(reply.error(), None, "{words:?}");
    }

    /// Holds so far.
    fn holds(&mut self) -> usize {
        self.books.iter_mut().map(Book::count).sum()
    }

    /// The end of all faults: everybody is served, ends, and leaves nothing.
    async fn calm(mut self) -> History {
        for proxy in self.proxies.iter().flatten() {
            proxy.on_request(|_| None);
            proxy.on_push(|_| None);
        }
        for proxy in self.proxies.iter().flatten() {
            proxy.settled(LONG).await;
        }
        self.recorder.note("", Event::Calm);
        for worker in std::mem::take(&mut self.workers) {
            let name = worker.name.clone();
            assert!(worker.end().await.success(), "{name} failed; its own words are above");
        }
        // Dead waiters of killed processes stand in nobody's way, and no hold is left.
        let after = client(&self.server).await;
        let mut inspector = Inspector::on(&self.server).await;
        let locks: Vec<String> = (0..LOCKS).map(|lock| format!("s{lock}")).collect();
        let mut served = JoinSet::new();
        for (name, lock) in locks.iter().zip(0..) {
            let lock = kinds(lock)[0].whole().of(&after, name);
            served.spawn(async move {
                let next = tokio::time::timeout(patience(LONG), lock.acquire()).await;
                let guard = next.unwrap_or_else(|_| panic!("{} is left to nobody", lock.name())).unwrap();
                guard.release().await.unwrap()
            });
        }
        let _outcomes = served.join_all().await;
        for lock in &locks {
            for holder in inspector.holders(lock).await {
                self.recorder.note("", Event::Standing { lock: inspector.key(lock), holder });
            }
        }
        let store = Store::on(&self.shelf).await;
        let keys: Vec<String> = locks.iter().map(|lock| inspector.key(lock)).collect();
        store.tell(&keys, &self.recorder).await;
        let books = self.books.iter().map(|book| {
            let text = std::fs::read_to_string(&book.path).unwrap_or_default();
            History::parse(&text).unwrap_or_else(|error| panic!("{}: {error}", book.path.display()))
        });
        books.fold(self.recorder.history(), History::and)
    }
}

/// The history that a worker writes.
struct Book {
    path: PathBuf,
    /// So far, in bytes.
    read: u64,
    holds: usize,
}

impl Book {
    /// How many holds are in it by now.
    fn count(&mut self) -> usize {
        let mut more = String::new();
        // Not there before its worker has begun.
        if let Ok(mut file) = File::open(&self.path) {
            file.seek(SeekFrom::Start(self.read)).unwrap();
            file.read_to_string(&mut more).unwrap();
        }
        // Up to the last whole line.
        let whole = more.rfind('\n').map_or(0, |end| end + 1);
        self.read += whole as u64;
        self.holds += more[..whole].matches("\"acquired\"").count();
        self.holds
    }
}

impl Drop for Storm {
    fn drop(&mut self) {
        let _gone = std::fs::remove_dir_all(&self.folder);
    }
}

pub(crate) fn fault(rng: &mut Rng) -> Fault {
    let span = Duration::from_millis(rng.below(700));
    match rng.below(6) {
        0 => Fault::Lost,
        1 => Fault::Unanswered,
        2 => Fault::Late(span),
        3 => Fault::Twice,
        _ => Fault::Again(span),
    }
}

pub(crate) fn push_fault(rng: &mut Rng) -> PushFault {
    let span = Duration::from_millis(rng.below(1_500));
    match rng.below(4) {
        0 => PushFault::Lost,
        1 => PushFault::Late(span),
        2 => PushFault::Twice,
        _ => PushFault::Swapped(span),
    }
}

async fn storm(seed: u64, weather: Weather, holds: usize) {
    let begun = Instant::now();
    let mut storm = Storm::begin(seed).await;
    storm.note(format!("{weather:?} with seed {seed}"));
    storm.arm(200);
    let (mut strikes, mut served, mut last) = (0, 0, Instant::now());
    while served < holds {
        for _ in 0..4 {
            let pause = Duration::from_millis(storm.rng.below(300));
            sleep(pause).await;
            storm.strike(weather).await;
            strikes += 1;
        }
        let now = storm.holds();
        if now > served {
            (served, last) = (now, Instant::now());
        }
        assert!(last.elapsed() < patience(LONG * 2), "{served} holds, and nobody comes to hold any more");
    }
    let struck: usize = storm.proxies.iter().flatten().map(|proxy| proxy.seen().struck).sum();
    let stormed = begun.elapsed();
    let history = storm.calm().await;
    let mut rules =
        vec![Rule::Tokens, Rule::Fence, Rule::Replay, Rule::Progress(patience(LONG)), Rule::Leftovers];
    if weather == Weather::Rough {
        rules.push(Rule::Exclusion);
    }
    must_hold(&history, &rules);
    let writes = history.writes().len();
    let what = format!("{weather:?} weather for {stormed:?} of {:?}, {writes} writes", begun.elapsed());
    tally(&what, strikes + struck, history.holds().len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn must_1_three_processes_under_every_fault_that_the_assumptions_allow() {
    rounds("rough weather", 1, async |seed| storm(seed, Weather::Rough, 7_500).await).await;
}

/// What the assumptions exclude may give two holders; a store that checks tokens is safe all the same.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tokens_and_the_store_stand_when_the_server_forgets() {
    rounds("cruel weather", 1, async |seed| storm(seed, Weather::Cruel, 2_000).await).await;
}

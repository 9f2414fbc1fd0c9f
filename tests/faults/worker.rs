//! A process that uses locks in every way and takes down what happens; others stop it, kill it and cut its
//! connections.

use std::env;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use leasehold::{Client, ErrorKind};
use leasehold_testkit::{Proxy, Recorder, Server, patience};
use leasehold_tests::kinds::Kind;
use leasehold_tests::recording::{How, Told, Turn};
use leasehold_tests::rng::Rng;
use leasehold_tests::store::Store;
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::AsyncReadExt as _;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::LONG;

const PART: &str = "LEASEHOLD_TEST_WORKER";

/// Short, so that holds end in the middle of things.
pub(crate) const LEASE: Duration = Duration::from_millis(600);

/// Locks that everybody wants. Many, since a stopped process holds up each that it has for a lease.
pub(crate) const LOCKS: u64 = 48;

/// What one of them is used as: most are locks.
pub(crate) const fn kinds(lock: u64) -> &'static [Kind] {
    match lock {
        0..32 => &[Kind::Lock],
        32..40 => &[Kind::Reader, Kind::Reader, Kind::Reader, Kind::Writer],
        _ => &[Kind::Permit, Kind::Permit, Kind::Permit, Kind::Permits],
    }
}

/// Tasks of each client.
const TASKS: u64 = 20;

/// The other end of a worker. It is killed when this value is dropped.
pub(crate) struct Worker {
    process: Child,
    /// As it is called in histories.
    pub(crate) name: String,
}

impl Worker {
    /// Starts one whose clients go through `proxies`, and which writes its history to `book`.
    pub(crate) fn start(
        name: &str,
        book: &Path,
        server: &Server,
        shelf: &Server,
        proxies: &[Proxy; 2],
        seed: u64,
    ) -> Self {
        let [one, two] = proxies.each_ref().map(Proxy::url);
        let part =
            [one, two, server.prefix().to_owned(), shelf.open_url(), name.to_owned(), seed.to_string()];
        let process = Command::new(env::current_exe().unwrap())
            .args(["worker::worker_process", "--exact", "--nocapture"])
            .env(PART, part.join(" "))
            .env("LEASEHOLD_TEST_BOOK", book)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn();
        Self { process: process.unwrap(), name: name.to_owned() }
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.process), signal).unwrap();
    }

    /// It ends when it is asked to, and not before.
    pub(crate) fn must_live(&mut self) {
        let ended = self.process.try_wait().unwrap();
        assert_eq!(ended, None, "{} has ended; its own words are above", self.name);
    }

    /// Asks it to end, and waits until it has.
    pub(crate) async fn end(mut self) -> ExitStatus {
        drop(self.process.stdin.take());
        let begun = Instant::now();
        loop {
            if let Some(status) = self.process.try_wait().unwrap() {
                return status;
            }
            assert!(begun.elapsed() < patience(LONG * 2), "{} does not end", self.name);
            sleep(Duration::from_millis(10)).await;
        }
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        // It may have ended.
        let _gone = self.process.kill();
        let _reaped = self.process.wait();
    }
}

/// Plays the part that the environment gives, if it does; in an ordinary run it does nothing.
#[test]
fn worker_process() {
    let Ok(part) = env::var(PART) else { return };
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    runtime.unwrap().block_on(work(&part));
}

async fn work(part: &str) {
    let words: Vec<&str> = part.split(' ').collect();
    let [one, two, prefix, shelf, name, seed] = words[..] else { panic!("a part of {words:?}") };
    let recorder = Recorder::to_file(name, Path::new(&env::var("LEASEHOLD_TEST_BOOK").unwrap())).unwrap();
    let store = Store::at(shelf).await;
    let mut rng = Rng::new(seed.parse().unwrap());
    let over = Arc::new(AtomicBool::new(false));
    let (mut clients, mut tasks) = (Vec::new(), JoinSet::new());
    for url in [one, two] {
        let client = connect(url, prefix).await;
        for _ in 0..TASKS {
            let told = |lock| {
                let one = |kind: &Kind| {
                    let handle = kind.of(&client, &format!("s{lock}")).renewed(LEASE);
                    Told::new(handle, *kind, &recorder, &store)
                };
                kinds(lock).iter().map(one).collect()
            };
            let locks: Vec<Vec<Told>> = (0..LOCKS).map(told).collect();
            let (mut rng, over) = (rng.split(), over.clone());
            tasks.spawn(async move {
                while !over.load(Ordering::Relaxed) {
                    let kinds = rng.one_of(&locks);
                    let lock = rng.one_of(kinds);
                    once(lock, &mut rng).await;
                }
            });
        }
        clients.push(client);
    }
    // Its end is the sign to stop.
    let _end = tokio::io::stdin().read_to_end(&mut Vec::new()).await;
    over.store(true, Ordering::Relaxed);
    while let Some(ended) = tasks.join_next().await {
        ended.unwrap();
    }
    for client in clients {
        client.close_within(LONG).await;
    }
}

/// Log-ins are struck, too.
async fn connect(url: &str, prefix: &str) -> Client {
    loop {
        let client = Client::builder(url).prefix(prefix).command_timeout(Duration::from_millis(200)).retry(
            Duration::from_millis(10),
            Duration::from_millis(100),
            Duration::from_millis(10),
        );
        match client.connect().await {
            Ok(client) => return client,
            Err(error) => {
                assert!(excused(error.kind()), "{error}");
                sleep(Duration::from_millis(20)).await;
            }
        }
    }
}

fn excused(kind: ErrorKind) -> bool {
    matches!(kind, ErrorKind::Unavailable | ErrorKind::TimedOut)
}

/// One acquisition in one of many ways, and one of many ways to hold.
pub(crate) async fn once(lock: &Told, rng: &mut Rng) {
    let ms = |count| Duration::from_millis(count);
    let how = match rng.below(5) {
        0 => How::Try,
        1 => How::Within(ms(1 + rng.below(300))),
        _ => How::Wait,
    };
    // Some waits are cancelled, at any moment.
    let patience = if rng.once_in(5) { ms(rng.below(150)) } else { Duration::MAX };
    let hold = match timeout(patience, lock.acquire(how)).await {
        Ok(Ok(Some(hold))) => hold,
        Ok(Err(error)) => {
            assert!(excused(error.kind()), "{error}");
            return;
        }
        Ok(Ok(None)) | Err(_) => return,
    };
    held(hold, rng).await;
}

async fn held(mut hold: Turn, rng: &mut Rng) {
    if rng.once_in(4) {
        hold.write().await;
    }
    match rng.below(200) {
        // Longer than its lease, and looked at.
        0 => {
            for _ in 0..10 {
                sleep(LEASE / 5).await;
                hold.look();
            }
        }
        // Synchronous work that blocks a worker thread, for up to two leases.
        1 => std::thread::sleep(LEASE * u32::try_from(rng.below(3) * rng.below(3)).unwrap() / 2),
        _ => sleep(Duration::from_micros(rng.below(2_000))).await,
    }
    hold.look();
    if rng.once_in(6) {
        // Held or not: the store decides.
        hold.write().await;
    }
    match rng.below(6) {
        0 => drop(hold),
        1 => drop(timeout(Duration::from_micros(rng.below(500)), hold.release()).await),
        _ => drop(hold.release().await),
    }
}

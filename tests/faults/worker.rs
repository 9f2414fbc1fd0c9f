//! A child process that uses locks at random and records a history, while the test suspends it, kills it and
//! cuts its connections.

use std::env;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use leasehold::{Client, Error, ErrorKind};
use leasehold_testkit::{Proxy, Recorder, Server, scale_timeout};
use leasehold_tests::kinds::Kind;
use leasehold_tests::ms;
use leasehold_tests::recording::{AcquireMode, RecordingGuard, RecordingLock};
use leasehold_tests::rng::Rng;
use leasehold_tests::store::Store;
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::AsyncReadExt as _;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::TIMEOUT;

const CONFIG_VAR: &str = "LEASEHOLD_TEST_WORKER";

/// Short enough that leases expire during the faults.
pub(crate) const LEASE: Duration = Duration::from_millis(600);

/// The number of contended locks. There are many because a suspended process blocks each of its locks for a
/// lease.
pub(crate) const LOCKS: u64 = 48;

/// Returns the modes in which a lock is acquired, repeated by weight. Most are exclusive locks.
pub(crate) const fn kinds(lock: u64) -> &'static [Kind] {
    match lock {
        0..32 => &[Kind::Lock],
        32..40 => &[Kind::Reader, Kind::Reader, Kind::Reader, Kind::Writer],
        _ => &[Kind::Permit, Kind::Permit, Kind::Permit, Kind::Permits],
    }
}

/// The number of tasks per client.
const TASKS: u64 = 20;

/// A handle to a worker process. The process is killed on drop.
pub(crate) struct Worker {
    process: Child,
    /// The name of the process in histories.
    pub(crate) name: String,
}

impl Worker {
    /// Starts a worker with one client per proxy. It writes its history to `history_path`.
    pub(crate) fn start(
        name: &str,
        history_path: &Path,
        server: &Server,
        store_server: &Server,
        proxies: &[Proxy; 2],
        seed: u64,
    ) -> Self {
        let [one, two] = proxies.each_ref().map(Proxy::url);
        let config = [
            one,
            two,
            server.prefix().to_owned(),
            store_server.admin_url(),
            name.to_owned(),
            seed.to_string(),
        ];
        let process = Command::new(env::current_exe().unwrap())
            .args(["worker::worker_process", "--exact", "--nocapture"])
            .env(CONFIG_VAR, config.join(" "))
            .env("LEASEHOLD_TEST_BOOK", history_path)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn();
        Self { process: process.unwrap(), name: name.to_owned() }
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.process), signal).unwrap();
    }

    /// Panics if the process has exited.
    pub(crate) fn assert_running(&mut self) {
        let status = self.process.try_wait().unwrap();
        assert_eq!(status, None, "{} has exited; see its output above", self.name);
    }

    /// Asks the process to exit by closing its standard input, and waits for it.
    pub(crate) async fn shut_down(mut self) -> ExitStatus {
        drop(self.process.stdin.take());
        let start = Instant::now();
        loop {
            if let Some(status) = self.process.try_wait().unwrap() {
                return status;
            }
            assert!(start.elapsed() < scale_timeout(TIMEOUT * 2), "{} did not exit", self.name);
            sleep(ms(10)).await;
        }
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        // These calls fail if the process has already exited.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The entry point of the worker process. It does nothing in a normal test run.
#[test]
fn worker_process() {
    let Ok(config) = env::var(CONFIG_VAR) else { return };
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    runtime.unwrap().block_on(work(&config));
}

async fn work(config: &str) {
    let fields: Vec<&str> = config.split(' ').collect();
    let [one, two, prefix, store_url, name, seed] = fields[..] else {
        panic!("malformed configuration: {fields:?}")
    };
    let recorder = Recorder::to_file(name, Path::new(&env::var("LEASEHOLD_TEST_BOOK").unwrap())).unwrap();
    let store = Store::connect(store_url).await;
    let mut rng = Rng::new(seed.parse().unwrap());
    let stopping = Arc::new(AtomicBool::new(false));
    let (mut clients, mut tasks) = (Vec::new(), JoinSet::new());
    for url in [one, two] {
        let client = connect(url, prefix).await;
        for _ in 0..TASKS {
            let modes_of = |lock| {
                let wrap = |kind: &Kind| {
                    let handle = kind.handle(&client, &format!("s{lock}")).renewed(LEASE);
                    RecordingLock::new(handle, *kind, &recorder, &store)
                };
                kinds(lock).iter().map(wrap).collect()
            };
            let locks: Vec<Vec<RecordingLock>> = (0..LOCKS).map(modes_of).collect();
            let (mut rng, stopping) = (rng.split(), stopping.clone());
            tasks.spawn(async move {
                while !stopping.load(Ordering::Relaxed) {
                    let kinds = rng.one_of(&locks);
                    let lock = rng.one_of(kinds);
                    use_lock_randomly(lock, &mut rng).await;
                }
            });
        }
        clients.push(client);
    }
    // End of input is the signal to stop.
    let _eof = tokio::io::stdin().read_to_end(&mut Vec::new()).await;
    stopping.store(true, Ordering::Relaxed);
    while let Some(result) = tasks.join_next().await {
        result.unwrap();
    }
    for client in clients {
        client.close_within(TIMEOUT).await;
    }
}

/// Connects with retries, because faults also affect the login.
async fn connect(url: &str, prefix: &str) -> Client {
    loop {
        let client =
            Client::builder(url).prefix(prefix).command_timeout(ms(200)).retry(ms(10), ms(100), ms(10));
        match client.connect().await {
            Ok(client) => return client,
            Err(error) => {
                assert_transient(&error);
                sleep(ms(20)).await;
            }
        }
    }
}

/// Panics unless `error` is of a kind that a lost or delayed message can cause.
#[track_caller]
pub(crate) fn assert_transient(error: &Error) {
    assert!(
        matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::TimedOut),
        "unexpected error: {error}"
    );
}

/// Acquires the lock in a random mode and, if that succeeds, holds and releases it in a random way.
pub(crate) async fn use_lock_randomly(lock: &RecordingLock, rng: &mut Rng) {
    let mode = match rng.below(5) {
        0 => AcquireMode::Try,
        1 => AcquireMode::Within(ms(1 + rng.below(300))),
        _ => AcquireMode::Wait,
    };
    // Cancels some acquisitions at a random moment.
    let cancel_after = if rng.once_in(5) { ms(rng.below(150)) } else { Duration::MAX };
    let guard = match timeout(cancel_after, lock.acquire(mode)).await {
        Ok(Ok(Some(guard))) => guard,
        Ok(Err(error)) => {
            assert_transient(&error);
            return;
        }
        Ok(Ok(None)) | Err(_) => return,
    };
    hold_randomly(guard, rng).await;
}

async fn hold_randomly(mut guard: RecordingGuard, rng: &mut Rng) {
    if rng.once_in(4) {
        guard.write().await;
    }
    match rng.below(200) {
        // Holds the lock for two leases and checks it regularly.
        0 => {
            for _ in 0..10 {
                sleep(LEASE / 5).await;
                guard.check_held();
            }
        }
        // Synchronous work that blocks a worker thread, for up to two leases.
        1 => std::thread::sleep(LEASE * u32::try_from(rng.below(3) * rng.below(3)).unwrap() / 2),
        _ => sleep(Duration::from_micros(rng.below(2_000))).await,
    }
    guard.check_held();
    if rng.once_in(6) {
        // Writes even if the hold is lost. The store must reject stale writes.
        guard.write().await;
    }
    match rng.below(6) {
        0 => drop(guard),
        1 => drop(timeout(Duration::from_micros(rng.below(500)), guard.release()).await),
        _ => drop(guard.release().await),
    }
}

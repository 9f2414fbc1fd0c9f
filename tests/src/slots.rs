//! Tasks that compete for a series of slots, and the rules that their history must satisfy.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use leasehold::__command::SlotState;
use leasehold::{Client, ErrorKind, Held, Lock, Once, Ran, Slot, Success};
use leasehold_testkit::checkers::{Rule, assert_rules};
use leasehold_testkit::{Event, Recorder, Server, eventually, scale_timeout};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::ms;
use crate::rng::Rng;
use crate::store::Store;

const TIMEOUT: Duration = Duration::from_secs(60);

/// The name of the lock whose slots the tasks run.
pub const LOCK: &str = "report";

/// Which reports of a success promise that its slot never runs again.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Confirmation {
    /// The server loses no data, so every report does.
    AnyReport,
    /// A primary may crash, so only the acknowledged reply to the record does.
    RecordOnly,
}

/// One start of the work. Times are those of [`Recorder::now`].
#[derive(Debug)]
struct Run {
    slot: u64,
    owner: String,
    token: u64,
    started: u64,
    succeeded: bool,
}

/// A success that a call returned.
#[derive(Debug)]
struct Report {
    slot: u64,
    success: Success,
    at: u64,
    from_record: bool,
}

#[derive(Default)]
struct Log {
    runs: Vec<Run>,
    reports: Vec<Report>,
}

struct Shared {
    recorder: Recorder,
    store: Store,
    log: Mutex<Log>,
    /// The first slot that has not been reported closed.
    current: AtomicU64,
    stopping: AtomicBool,
}

/// Two tasks per client, which run the current slot or come late for an earlier one. Their work fails and their calls
/// are cancelled at random.
pub struct SlotWorkload {
    shared: Arc<Shared>,
    lock: Lock,
    tasks: JoinSet<()>,
    _store_server: Server,
}

impl SlotWorkload {
    /// Starts the tasks.
    ///
    /// # Panics
    ///
    /// If there is no client.
    pub async fn start(clients: &[Client], rng: &mut Rng) -> Self {
        let store_server = Server::dedicated().await;
        let shared = Arc::new(Shared {
            recorder: Recorder::new("slots"),
            store: Store::on(&store_server).await,
            log: Mutex::default(),
            current: AtomicU64::new(0),
            stopping: AtomicBool::new(false),
        });
        let lock = |client: &Client| client.lock(LOCK).expect("invalid name");
        let mut tasks = JoinSet::new();
        for client in clients.iter().chain(clients) {
            let shared = shared.clone();
            let lock = lock(client);
            let mut rng = rng.split();
            tasks.spawn(async move {
                while !shared.stopping.load(Ordering::Relaxed) {
                    let lag = if rng.once_in(4) { rng.below(5) } else { 0 };
                    shared
                        .call(&lock, shared.current.load(Ordering::Relaxed).saturating_sub(lag), &mut rng)
                        .await;
                    sleep(ms(rng.below(5))).await;
                }
            });
        }
        Self { shared, lock: lock(&clients[0]), tasks, _store_server: store_server }
    }

    /// Waits until `count` more slots are closed.
    ///
    /// # Panics
    ///
    /// If that takes a minute, or a task has panicked.
    pub async fn wait_for_slots(&mut self, count: u64) {
        let target = self.shared.current.load(Ordering::Relaxed) + count;
        eventually("more slots are closed", TIMEOUT, async || {
            assert!(self.tasks.try_join_next().is_none(), "a task panicked; see its output above");
            self.shared.current.load(Ordering::Relaxed) >= target
        })
        .await;
    }

    /// Stops the tasks, calls every slot until it is closed, and returns the number of runs. Faults must have ended.
    ///
    /// # Panics
    ///
    /// If the history violates a rule.
    pub async fn finish(self, confirmation: Confirmation) -> usize {
        let Self { shared, lock, tasks, _store_server } = self;
        shared.recorder.record("", Event::FaultsEnded);
        shared.stopping.store(true, Ordering::Relaxed);
        timeout(scale_timeout(TIMEOUT), tasks.join_all()).await.expect("a call never returned");
        let mut rng = Rng::new(0);
        for slot in 0..=shared.current.load(Ordering::Relaxed) {
            eventually(&format!("slot {slot} is closed"), TIMEOUT, async || {
                shared.call(&lock, slot, &mut rng).await;
                matches!(lock.check_slot(&numbered(slot)).await, Ok(SlotState::Closed(_)))
            })
            .await;
        }
        shared.store.record_contents(&[lock.name().to_owned()], &shared.recorder).await;
        let progress = Rule::Progress(scale_timeout(TIMEOUT));
        assert_rules(
            &shared.recorder.history(),
            &[Rule::Exclusion, Rule::Tokens, Rule::Fence, Rule::Replay, progress],
        );
        let log = shared.log();
        log.check(confirmation);
        log.runs.len()
    }
}

impl Log {
    fn check(&self, confirmation: Confirmation) {
        for report in &self.reports {
            let mut runs = self.runs.iter().filter(|run| run.slot == report.slot);
            let owner = report.success.holder().owner();
            let token = report.success.token();
            let happened =
                runs.clone().any(|run| run.succeeded && (&*run.owner, run.token) == (owner, token));
            assert!(happened, "no successful run matches {report:?}");
            if report.from_record || confirmation == Confirmation::AnyReport {
                let repeated = runs.find(|run| run.started > report.at);
                assert!(repeated.is_none(), "{repeated:?} started after {report:?}");
            }
        }
    }
}

impl Shared {
    fn log(&self) -> MutexGuard<'_, Log> {
        self.log.lock().expect("a task panicked")
    }

    /// Calls `once` with or without waiting, and records the result.
    async fn call(&self, lock: &Lock, slot: u64, rng: &mut Rng) {
        let op = self.recorder.next_op_id();
        self.recorder.record(&op, Event::acquire(lock.name()));
        let duration = ms(rng.below(8));
        let succeeds = !rng.once_in(3);
        let waits = !rng.once_in(4);
        let cancel_after = if rng.once_in(6) { ms(rng.below(20)) } else { Duration::MAX };
        let named = numbered(slot);
        let started = AtomicBool::new(false);
        let work = |held| self.work(held, (&op, &started), slot, duration, succeeds);
        let call = async {
            if waits { lock.once(&named, work).await } else { lock.no_wait().once(&named, work).await }
        };
        let result = timeout(cancel_after, call).await;
        if !started.into_inner() {
            self.recorder.record(&op, Event::GaveUp { why: format!("{result:?}") });
        }
        let (success, from_record) = match result {
            Ok(Ok(Once::Ran(Ran { record: Ok(success), .. }))) => (success, true),
            Ok(Ok(Once::AlreadyDone(success))) => (success, false),
            Ok(Err(error)) if error.kind() == ErrorKind::Busy && !waits => return,
            Ok(Err(error) | Ok(Once::Ran(Ran { record: Err(error), .. }))) => {
                let expected = [ErrorKind::Unavailable, ErrorKind::TimedOut, ErrorKind::Lost];
                return assert!(expected.contains(&error.kind()), "unexpected error: {error}");
            }
            Ok(Ok(Once::Failed(()))) | Err(_) => return,
        };
        self.log().reports.push(Report { slot, success, at: Recorder::now(), from_record });
        self.current.fetch_max(slot + 1, Ordering::Relaxed);
    }

    async fn work(
        &self,
        held: Held,
        (op, has_started): (&str, &AtomicBool),
        slot: u64,
        duration: Duration,
        succeeds: bool,
    ) -> Result<(), ()> {
        let started = Recorder::now();
        let remaining = held.remaining();
        if remaining.is_zero() {
            // The thread was paused after the library had checked the hold.
            return Err(());
        }
        has_started.store(true, Ordering::Relaxed);
        let owner = held.owner_id();
        let token = held.token().sequence();
        let until = started + u64::try_from(remaining.as_micros()).unwrap_or(0);
        self.recorder.record_at(started, op, Event::Acquired { holder: owner.clone(), token, until });
        let _release = RecordRelease(&self.recorder, op);
        let index = {
            let runs = &mut self.log().runs;
            runs.push(Run { slot, owner, token, started, succeeded: false });
            runs.len() - 1
        };
        self.store.append(&held.token(), op, &self.recorder, op).await;
        sleep(duration).await;
        self.log().runs[index].succeeded = succeeds;
        succeeds.then_some(()).ok_or(())
    }
}

/// Records the end of the work, also if it is dropped.
struct RecordRelease<'a>(&'a Recorder, &'a str);

impl Drop for RecordRelease<'_> {
    fn drop(&mut self) {
        self.0.record(self.1, Event::Release);
    }
}

fn numbered(slot: u64) -> Slot {
    Slot::named(&slot.to_string(), crate::WEEK).expect("invalid slot")
}

//! Runs a program beside a rival client, and records what happens.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join_all};
use leasehold::memory::Store;
use leasehold::{AllHeld, Client, Error, ErrorKind, Held, Slot};
use leasehold_tests::ms;
use leasehold_tests::rng::Rng;
use tokio::time::{sleep, timeout};

use super::generate::{Call, LOCKS, Method, Step};
use crate::work::{Reentry, SECOND, settle};

/// What has happened in one program.
#[derive(Default)]
pub(super) struct History {
    /// Each violation of a rule that holds for all programs.
    pub(super) violations: Vec<String>,
    /// The number of writes that have started during another write of the program under the same lock.
    pub(super) overlaps: u32,
    pub(super) dropped_calls: u32,
    /// The holds of all work that was dropped.
    pub(super) holds_of_dropped_work: Vec<Held>,
    /// The holds of all work that has completed.
    holds_of_completed_work: Vec<Held>,
    /// The number of writes in progress.
    writes: HashMap<(Writer, String), u32>,
    slots: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Writer {
    Program,
    Rival,
}

/// The state that all work of a program shares.
struct Program {
    client: Client,
    reentry: Reentry,
    history: Arc<Recorder>,
}

#[derive(Default)]
struct Recorder(Mutex<History>);

pub(super) async fn execute(calls: Vec<Arc<Call>>, reentry: Reentry, rng: Rng) -> History {
    let store = Store::new();
    let history = Arc::<Recorder>::default();
    let program =
        Arc::new(Program { client: reentry.client(&store).await, reentry, history: history.clone() });
    let run_to_end = async {
        program.join(&calls).await;
        // Spawned work has a reference to the program.
        while Arc::strong_count(&program) > 1 {
            sleep(SECOND).await;
        }
    };
    let rival = store.client();
    tokio::select! {
        biased;
        () = run_to_end => {}
        () = contend(&rival, &history, rng) => {}
    }
    settle().await;

    for name in LOCKS {
        // The release after dropped work is delayed by a second.
        if let Err(error) = rival.lock(name).unwrap().max_wait(SECOND).acquire().await {
            history.violate(format!("{name} is not free at the end: {error}"));
        }
    }
    history.check_tokens_of_undisturbed_holds();
    std::mem::take(&mut history.lock())
}

/// Writes under random locks until it is dropped.
async fn contend(rival: &Client, history: &Recorder, mut rng: Rng) {
    loop {
        sleep(ms(rng.below(100))).await;
        let name = *rng.one_of(&LOCKS);
        let guard = rival.lock(name).unwrap().acquire().await.unwrap();
        history.write(Writer::Rival, &guard, ms(1 + rng.below(20))).await;
    }
}

impl Program {
    async fn join(self: &Arc<Self>, calls: &[Arc<Call>]) {
        let call_within_timeout = async |call: Arc<Call>| {
            let limit = call.timeout.unwrap_or(Duration::MAX);
            match timeout(limit, self.call(call)).await {
                Ok(Err(error)) if error.kind() != ErrorKind::Busy => {
                    self.history.violate(format!("a call has failed: {error}"));
                }
                Ok(_) => {}
                Err(_) => self.history.lock().dropped_calls += 1,
            }
        };
        join_all(calls.iter().cloned().map(call_within_timeout)).await;
    }

    fn call(self: &Arc<Self>, call: Arc<Call>) -> BoxFuture<'static, Result<(), Error>> {
        let program = self.clone();
        let lock = self.client.lock(call.locks[0]).unwrap().max_wait(call.max_wait);
        let multi = self.client.all(&call.locks).unwrap().max_wait(call.max_wait);
        let method = call.method;
        let work = move |holds| program.work(call, holds);
        match method {
            Method::Run => async move { lock.run(|held| work(vec![held])).await?.into_output() }.boxed(),
            Method::RunSpawned => {
                async move { lock.run_spawned(|held| work(vec![held])).await?.into_output() }.boxed()
            }
            Method::GuardRun => {
                async move { lock.acquire().await?.run(|held| work(vec![held])).await?.into_output() }.boxed()
            }
            Method::Once => {
                let slot = self.history.new_slot();
                let work = |held| work(vec![held]).map(Ok::<_, Error>);
                async move { lock.once(&slot, work).await?.into_result().map(Option::unwrap) }.boxed()
            }
            Method::MultiRun => {
                async move { multi.run(|all| work(holds_of(&all))).await?.into_output() }.boxed()
            }
            Method::MultiRunSpawned => {
                async move { multi.run_spawned(|all| work(holds_of(&all))).await?.into_output() }.boxed()
            }
        }
    }

    fn work(self: Arc<Self>, call: Arc<Call>, holds: Vec<Held>) -> BoxFuture<'static, ()> {
        let reentry = self.reentry;
        let running = RunningWork { history: self.history.clone(), holds: holds.clone() };
        let steps = async move {
            for step in &call.work {
                match step {
                    Step::Write(duration) => {
                        let write = |held| self.history.write(Writer::Program, held, *duration);
                        join_all(running.holds.iter().map(write)).await;
                    }
                    Step::Calls(calls) => self.join(calls).await,
                }
                running.check_tokens();
            }
            running.complete();
        };
        holds
            .into_iter()
            .fold(steps.boxed(), |work, held| async move { reentry.around(&held, work).await }.boxed())
    }
}

fn holds_of(all: &AllHeld) -> Vec<Held> {
    all.holds().cloned().collect()
}

impl Recorder {
    fn lock(&self) -> MutexGuard<'_, History> {
        self.0.lock().unwrap()
    }

    fn violate(&self, violation: String) {
        self.lock().violations.push(violation);
    }

    fn new_slot(&self) -> Slot {
        let mut history = self.lock();
        history.slots += 1;
        Slot::named(&history.slots.to_string(), leasehold_tests::WEEK).unwrap()
    }

    async fn write(&self, writer: Writer, held: &Held, duration: Duration) {
        let _write = Write::start(self, writer, held.lock());
        sleep(duration).await;
    }

    /// Checks that a hold's token is cancelled only if work under that hold was dropped.
    fn check_tokens_of_undisturbed_holds(&self) {
        let History { holds_of_completed_work, holds_of_dropped_work, violations, .. } = &mut *self.lock();
        for held in holds_of_completed_work {
            let has_dropped_work = holds_of_dropped_work.iter().any(|other| other.token() == held.token());
            if !has_dropped_work && held.cancellation_token().is_cancelled() {
                violations.push(format!("no work under {held:?} was dropped, but its token is cancelled"));
            }
        }
    }
}

/// A write in progress.
struct Write<'a> {
    history: &'a Recorder,
    key: (Writer, String),
}

impl<'a> Write<'a> {
    fn start(recorder: &'a Recorder, writer: Writer, lock: &str) -> Self {
        let key = (writer, lock.to_owned());
        let mut history = recorder.lock();
        *history.writes.entry(key.clone()).or_default() += 1;
        let [own, rival] = [Writer::Program, Writer::Rival]
            .map(|writer| history.writes.get(&(writer, lock.to_owned())).copied().unwrap_or(0));
        history.overlaps += u32::from(own > 1);
        if own > 0 && rival > 0 {
            history.violations.push(format!("the program and its rival both write under {lock}"));
        }
        Self { history: recorder, key }
    }
}

impl Drop for Write<'_> {
    fn drop(&mut self) {
        *self.history.lock().writes.get_mut(&self.key).unwrap() -= 1;
    }
}

/// Work that counts as dropped unless it calls `complete`.
struct RunningWork {
    history: Arc<Recorder>,
    holds: Vec<Held>,
}

impl RunningWork {
    fn check_tokens(&self) {
        for held in self.holds.iter().filter(|held| held.cancellation_token().is_cancelled()) {
            self.history.violate(format!("work is running under {held:?}, whose token is cancelled"));
        }
    }

    fn complete(mut self) {
        self.history.lock().holds_of_completed_work.append(&mut self.holds);
    }
}

impl Drop for RunningWork {
    fn drop(&mut self) {
        for held in self.holds.drain(..) {
            self.history.lock().holds_of_dropped_work.push(held.clone());
            let history = self.history.clone();
            tokio::spawn(async move {
                held.ended().await;
                if !held.cancellation_token().is_cancelled() {
                    history
                        .violate(format!("work under {held:?} was dropped, but its token is not cancelled"));
                }
            });
        }
    }
}

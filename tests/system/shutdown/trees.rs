//! Compares random trees of nested calls with a model of the rules in the documentation of `Held::stop_requested` and
//! `close_within`.
//!
//! Work sleeps for whole seconds, and a request arrives between two of them. The limit of closing lets all work finish.

use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join};
use leasehold::memory::Store;
use leasehold::{AllHeld, Client, Done, Held};
use leasehold_tests::test_size;
use tokio::time::sleep;

use super::{SECOND, ask};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Way {
    Run,
    Permit,
    MultiLock,
    /// Re-enters the enclosing call's lock in its scope.
    Reentry,
    Spawned,
    SpawnedInScope,
}

#[derive(Debug)]
struct Call {
    way: Way,
    name: String,
    steps: Vec<Step>,
}

#[derive(Debug)]
enum Step {
    Sleep,
    Check,
    Call(Arc<Call>),
    /// Two calls for the same lock or permit start together. The work checks while the second is waiting.
    Contend(Arc<Call>),
}

/// What the checks of a call's work have returned, how its nested calls have ended, and whether it counts as stopped.
#[derive(Debug, Default, PartialEq, Eq)]
struct Report {
    checks: Vec<bool>,
    nested: Vec<Report>,
    is_stopped: bool,
}

fn random_call(rng: &mut Rng, way: Way, name: String, depth: u32) -> Arc<Call> {
    // The other ways would need a handle of another kind for the same name.
    let can_reenter = !matches!(way, Way::Permit | Way::MultiLock);
    let ways = [Way::Run, Way::Permit, Way::MultiLock, Way::Spawned, Way::SpawnedInScope, Way::Reentry];
    let ways = &ways[..ways.len() - usize::from(!can_reenter)];
    let mut steps = vec![Step::Sleep];
    for _ in 0..rng.u32(1..5) {
        let way = *rng.choice(ways).unwrap();
        let name = if way == Way::Reentry { name.clone() } else { format!("lock-{}", rng.u64(..)) };
        steps.push(match rng.u32(..if depth == 0 { 2 } else { 5 }) {
            0 => Step::Sleep,
            1 => Step::Check,
            2 => Step::Contend(random_call(rng, way, name, depth - 1)),
            _ => Step::Call(random_call(rng, way, name, depth - 1)),
        });
    }
    Arc::new(Call { way, name, steps })
}

fn run_call(client: Client, call: Arc<Call>, enclosing: Option<Held>) -> BoxFuture<'static, Report> {
    let run = async move {
        let (way, name) = (call.way, call.name.clone());
        let lock = client.lock(&name).unwrap();
        let work_client = client.clone();
        let work = move |holds| run_work(work_client, call, holds).boxed();
        let single = |held| vec![held];
        let running = match way {
            Way::Run | Way::Reentry => async { lock.run(|held| work(single(held))).await }.boxed(),
            Way::Spawned | Way::SpawnedInScope => lock.run_spawned(move |held| work(single(held))).boxed(),
            Way::Permit => {
                async { client.semaphore(&name, 1).unwrap().run(|held| work(single(held))).await }.boxed()
            }
            Way::MultiLock => {
                let all = client.all([name.clone(), format!("{name}-too")]).unwrap();
                async move { all.run(|all: AllHeld| work(all.holds().cloned().collect())).await }.boxed()
            }
        };
        let done: Done<Report> = match enclosing.filter(|_| matches!(way, Way::Reentry | Way::SpawnedInScope))
        {
            Some(held) => held.scope(running).await.unwrap(),
            None => running.await.unwrap(),
        };
        Report { is_stopped: done.is_stopped(), ..done.output }
    };
    run.boxed()
}

async fn run_work(client: Client, call: Arc<Call>, holds: Vec<Held>) -> Report {
    let check = || holds.iter().filter(|held| held.is_stop_requested()).count() > 0;
    let run = |nested: &Arc<Call>| run_call(client.clone(), nested.clone(), Some(holds[0].clone()));
    let mut report = Report::default();
    for step in &call.steps {
        match step {
            Step::Sleep => sleep(SECOND).await,
            Step::Check => report.checks.push(check()),
            Step::Call(nested) => report.nested.push(run(nested).await),
            Step::Contend(nested) => {
                let check_later = sleep(SECOND * 3 / 4).map(|()| check());
                let (reports, seen) = join(join(run(nested), run(nested)), check_later).await;
                report.nested.extend(<[Report; 2]>::from(reports));
                report.checks.push(seen);
            }
        }
    }
    report
}

const NEVER: Duration = Duration::MAX;

/// What a call inherits when it starts.
#[derive(Clone, Copy)]
struct Inherited {
    asked_at: Duration,
    /// The earliest request to a hold in whose scope the call is.
    scope_asked_at: Duration,
    is_checkpoint: bool,
}

struct Model {
    now: Duration,
    /// When closing asks spawned work to stop.
    spawned_asked_at: Duration,
}

impl Model {
    fn call(&mut self, call: &Call, inherited: Inherited) -> Report {
        let Inherited { asked_at, mut scope_asked_at, is_checkpoint } = inherited;
        if matches!(call.way, Way::Reentry | Way::SpawnedInScope) {
            scope_asked_at = scope_asked_at.min(asked_at);
        }
        let asked_at = match call.way {
            Way::Spawned | Way::SpawnedInScope if is_checkpoint => NEVER,
            Way::Spawned | Way::SpawnedInScope => scope_asked_at.min(self.spawned_asked_at),
            _ => asked_at,
        };
        let mut report = Report::default();
        for step in &call.steps {
            let has_seen = report.checks.contains(&true);
            let inherited = Inherited {
                asked_at: if has_seen { NEVER } else { asked_at },
                scope_asked_at,
                is_checkpoint: is_checkpoint || has_seen,
            };
            let (nested, count) = match step {
                Step::Sleep => {
                    self.now += SECOND;
                    continue;
                }
                Step::Check => {
                    report.checks.push(self.now > asked_at);
                    continue;
                }
                Step::Call(nested) => (nested, 1),
                Step::Contend(nested) => {
                    report.checks.push(self.now + SECOND * 3 / 4 > asked_at);
                    (nested, 2)
                }
            };
            // The work's own check falls into the first of two calls. That counts for a call of the same lock.
            let mut shares_sighting =
                count == 2 && nested.way == Way::Reentry && report.checks.ends_with(&[true]);
            for _ in 0..count {
                let mut nested = self.call(nested, inherited);
                nested.is_stopped |= std::mem::take(&mut shares_sighting);
                report.is_stopped |= nested.is_stopped && self.now > asked_at;
                report.nested.push(nested);
            }
        }
        report.is_stopped |= report.checks.contains(&true);
        report
    }
}

/// Returns the report of `root` and its duration.
fn predict(root: &Call, asked_at: Duration, spawned_asked_at: Duration) -> (Report, Duration) {
    let mut model = Model { now: Duration::ZERO, spawned_asked_at };
    (model.call(root, Inherited { asked_at, scope_asked_at: NEVER, is_checkpoint: false }), model.now)
}

#[tokio::test(start_paused = true)]
async fn random_trees_of_calls_follow_the_documented_rules() {
    for seed in 0..test_size(300, 3_000) {
        let mut rng = Rng::with_seed(seed);
        let root = random_call(&mut rng, Way::Run, "root".to_owned(), 3);
        let seconds = predict(&root, NEVER, NEVER).1.as_secs();
        let asked_after = rng.u64(..seconds);
        let asked_at = Duration::from_secs(asked_after) + SECOND / 2;
        // Half of the limit is a whole number of seconds, and four fifths of it outlast the work.
        let half_limit = Duration::from_secs((seconds - asked_after) * 5 / 8 + 1);
        let is_closing = rng.bool();

        let store = Store::new();
        let client = store.client();
        let request = async {
            sleep(asked_at).await;
            if is_closing {
                client.close_within(half_limit * 2).await;
            } else {
                ask(&store.client(), "root").await;
            }
        };
        let (actual, ()) = join(run_call(client.clone(), root.clone(), None), Box::pin(request)).await;
        let (expected, _) = predict(&root, asked_at, if is_closing { asked_at + half_limit } else { NEVER });
        assert_eq!(actual, expected, "seed {seed}, closing: {is_closing}, at {asked_at:?}: {root:?}");
    }
}

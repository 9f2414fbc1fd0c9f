//! The simulated processes, network and servers.

mod deployment;
mod executions;
mod interception;
mod machine;
mod network;
mod occupancy;
mod process;
mod scheduler;
mod tap;
mod trace;
mod transport;

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use parking_lot::{Mutex, MutexGuard};

pub(super) use self::deployment::{Deployment, Failover, Layout};
pub(super) use self::executions::Executions;
pub(super) use self::interception::{PushFault, RequestFault};
pub(super) use self::network::{Host, Network, OldConnections};
pub(super) use self::occupancy::{Sample, Samples};
pub(super) use self::process::Process;
use self::scheduler::Scheduler;
pub(super) use self::tap::{Fault, Tap};
pub(super) use self::trace::Trace;

/// A test without its type, so that the code that runs it is compiled once instead of once for each test.
pub(super) type BoxedTest<'a, Fixture, T = ()> = dyn Fn(Fixture) -> LocalBoxFuture<'a, T> + 'a;

/// One simulation. Cheap to clone.
#[derive(Clone)]
pub(super) struct World {
    scheduler: Arc<Scheduler>,
    network: Arc<Mutex<Network>>,
    rng: Arc<Mutex<fastrand::Rng>>,
}

impl World {
    /// Runs `test` in a new world. If it fails, this runs it again to write a trace, and then panics.
    pub(super) fn run<T>(seed: u64, test: impl AsyncFn(Self) -> T) -> T {
        Self::run_boxed(seed, &|world| Box::pin(test(world)))
    }

    fn run_boxed<T>(seed: u64, test: &BoxedTest<'_, Self, T>) -> T {
        let attempt = |trace: &Trace| {
            catch_unwind(AssertUnwindSafe(|| trace.record(|| Self::run_once(seed, trace, test))))
        };
        if std::env::var_os("LEASEHOLD_TEST_TRACE").is_some() {
            let trace = Trace::everything();
            let result = attempt(&trace);
            eprintln!("{}", trace.save(seed));
            return result.unwrap_or_else(|panic| resume_unwind(panic));
        }
        attempt(&Trace::without_debug()).unwrap_or_else(|panic| {
            let trace = Trace::everything();
            let repeats = attempt(&trace).is_err();
            eprintln!("{}", trace.save(seed));
            eprintln!(
                "the simulation failed with seed {seed}{}",
                if repeats { "" } else { ", but not in a second run" }
            );
            resume_unwind(panic)
        })
    }

    fn run_once<T>(seed: u64, trace: &Trace, test: &BoxedTest<'_, Self, T>) -> T {
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        let output = runtime.block_on(async {
            let mut rng = fastrand::Rng::with_seed(seed);
            let scheduler = Scheduler::new(rng.fork());
            let network = Arc::new(Mutex::new(Network::new(rng.fork())));
            trace.follow(&scheduler);
            let world = Self {
                scheduler: scheduler.clone(),
                network: network.clone(),
                rng: Arc::new(Mutex::new(rng)),
            };
            scheduler.spawn(scheduler.add_process("network"), Network::run(network));
            scheduler.run(test(world)).await
        });
        // The client contains the panics of its tasks, and logs them as errors.
        assert_eq!(trace.errors(), [""; 0]);
        output
    }

    /// Returns the time since the start of the simulation.
    pub(super) fn now(&self) -> Duration {
        self.scheduler.elapsed()
    }

    pub(super) fn network(&self) -> MutexGuard<'_, Network> {
        let network = self.network.lock();
        // The caller may change what can be delivered.
        network.wake();
        network
    }

    /// Returns a new source of randomness.
    pub(super) fn rng(&self) -> fastrand::Rng {
        self.rng.lock().fork()
    }
}

//! Keeps a client's connection busy, so that a lost reply shifts the later ones instead of stalling the connection.

use std::sync::{Arc, Mutex};

use leasehold::{Client, ErrorKind, Guard};
use leasehold_testkit::eventually;
use tokio::task::JoinSet;

use crate::support::{LONG, TIMEOUT};

/// What the calls of a [`Load`] have returned.
#[derive(Debug, Default)]
pub(super) struct Results {
    /// How often work ran under the taken lock.
    pub(super) overlaps: usize,
    pub(super) refusals: usize,
    /// All errors other than `Busy`.
    pub(super) errors: Vec<String>,
}

/// Five tasks that call `run` with `no_wait`, one of them on the lock `taken`, which another client holds.
pub(super) struct Load {
    results: Arc<Mutex<Results>>,
    _tasks: JoinSet<()>,
    _taken: Guard,
}

impl Load {
    pub(super) async fn start(client: &Client, other: &Client) -> Self {
        let taken = other.lock("taken").unwrap().fixed(LONG).unwrap().acquire().await.unwrap();
        let results = Arc::<Mutex<Results>>::default();
        let mut tasks = JoinSet::new();
        for name in ["taken", "free:1", "free:2", "free:3", "free:4"] {
            let lock = client.lock(name).unwrap();
            let results = Arc::clone(&results);
            tasks.spawn(async move {
                let is_taken = usize::from(name == "taken");
                loop {
                    let work = async |_| results.lock().unwrap().overlaps += is_taken;
                    match lock.no_wait().run(work).await {
                        Ok(_) => {}
                        Err(error) if error.kind() == ErrorKind::Busy => {
                            results.lock().unwrap().refusals += is_taken;
                        }
                        Err(error) => results.lock().unwrap().errors.push(error.to_string()),
                    }
                    tokio::task::yield_now().await;
                }
            });
        }
        let load = Self { results, _tasks: tasks, _taken: taken };
        load.assert_excluded().await;
        load
    }

    /// Forgets the results so far.
    pub(super) fn reset(&self) {
        *self.results.lock().unwrap() = Results::default();
    }

    /// Waits until the taken lock has been refused 50 more times.
    pub(super) async fn until_refused(&self) {
        let refusals = || self.results.lock().unwrap().refusals;
        let before = refusals();
        eventually("the taken lock is refused", TIMEOUT, async || refusals() >= before + 50).await;
    }

    /// Lets the load continue, and checks that every call since the last reset has had the right result.
    pub(super) async fn assert_excluded(&self) {
        self.until_refused().await;
        let results = self.results.lock().unwrap();
        assert_eq!((results.overlaps, results.errors.first()), (0, None));
    }
}

//! Waiting, queues, polling and cancellation.

mod blocked_runtime;
#[cfg(feature = "memory")]
mod both_backends;
mod busy;
mod cache;
mod cancel;
mod cost;
mod groups;
mod long_queue;
mod long_wait;
mod nested_permits;
mod outage;
mod polling;
mod push;
mod recovery_log;
mod redisson;
mod unresponsive;
#[cfg(feature = "memory")]
mod until_free;
mod unused_lock;

use std::convert::identity;
use std::iter::repeat;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use parking_lot::Mutex;
use tokio::join;
use tokio::time::{Instant, sleep, timeout};

use crate::backend::api::Share;
use crate::base::Kind;
use crate::simulation::engine::rig::{Rig, Waiter, ends_within, hold, release, shared};
use crate::simulation::engine::{LEASE, NOTHING, SECOND, SHORT};
use crate::simulation::ms;
use crate::simulation::world::Fault::{DelayReply, DelayRequest, Fail, Ignore, LoseReply};
use crate::simulation::world::{Host, Layout, Process, PushFault, RequestFault};
use crate::{ClientBuilder, ErrorKind, HoldState, Lock, Outcome};

/// The claim time for [`LEASE`].
const CLAIM_TIME: Duration = ms(5_000);
/// Enough for a hand-over and a claim.
const PROMPT: Duration = ms(10);

/// How an instance stops serving its waiters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Failure {
    Killed,
    Frozen,
    BlockedRuntime,
}

impl Failure {
    const ALL: [Self; 3] = [Self::Killed, Self::Frozen, Self::BlockedRuntime];

    /// The failure lasts until [`resume`].
    async fn hit(self, process: &Process) {
        match self {
            Self::Killed => process.kill(),
            Self::Frozen => _ = timeout(ms(1), process.pause_for(LEASE)).await,
            Self::BlockedRuntime => _ = timeout(ms(1), process.block_runtime_for(LEASE)).await,
        }
        sleep(PROMPT).await;
    }
}

async fn resume(process: &Process) {
    process.pause_for(Duration::ZERO).await;
}

/// Starts `count` calls in `process` that release the lock at once. Returns the numbers of those that have been served.
async fn start_calls(process: &Process, lock: &Lock, count: usize) -> Arc<Mutex<Vec<usize>>> {
    let served = Arc::<Mutex<Vec<usize>>>::default();
    for number in 0..count {
        let (lock, served) = (lock.clone(), served.clone());
        process.spawn(async move {
            let _guard = lock.acquire().await.unwrap();
            served.lock().push(number);
        });
        // A client's first wait opens its push connection. Many calls start in batches, to save time.
        if number == 0 || count <= 200 || number % 100 == 0 {
            sleep(ms(if number == 0 { 30 } else { 3 })).await;
        }
    }
    sleep(SHORT).await;
    served
}

/// Returns the lock `a` of a new client.
async fn other_lock(rig: &Rig) -> Lock {
    rig.other().await.1.lock("a").unwrap()
}

/// Returns a handle for `count` permits of the semaphore with the same name.
fn permits(lock: &Lock, count: u64, capacity: u64) -> Lock {
    lock.for_share(Share { count, capacity })
        .with(|spec| spec.keys = spec.keys.clone().of_kind(Kind::Semaphore))
}

/// Queues `count` waiters, from `locks` in rotation.
async fn queue_up(rig: &Rig, locks: &[Lock], count: usize) -> Vec<Waiter> {
    let mut waiters = Vec::new();
    for (n, lock) in locks.iter().cycle().take(count).enumerate() {
        waiters.push(rig.spawn(lock));
        // A client's first wait opens its push connection.
        sleep(ms(if n < locks.len() { 30 } else { 2 })).await;
    }
    waiters
}

/// Asserts that the waiters acquire in order, each within `limit` of the previous release.
async fn serve(limit: Duration, waiters: impl IntoIterator<Item = Waiter>) {
    for waiter in waiters {
        release(ends_within(limit, waiter).await.unwrap()).await;
    }
}

async fn serve_in_any_order(limit: Duration, waiters: Vec<Waiter>) {
    join_all(waiters.into_iter().map(|waiter| serve(limit, [waiter]))).await;
}

/// Returns the name of each command that the connected clients send during `work`.
async fn commands_during(rig: &Rig, work: impl Future<Output = ()>) -> Vec<String> {
    let commands = Arc::new(Mutex::new(Vec::new()));
    let is_connected = |host: &Host| !rig.world.network().connections_of(*host).is_empty();
    for host in (0..=usize::MAX).map(Host::Client).take_while(is_connected) {
        let commands = commands.clone();
        rig.world.network().on_request(host, move |name| {
            commands.lock().push(String::from_utf8_lossy(name).into_owned());
            None
        });
    }
    Box::pin(work).await;
    commands.lock().clone()
}

/// Counts the script calls of all clients except the rig's own, which sends `EVAL`.
async fn scripts_during(rig: &Rig, work: impl Future<Output = ()>) -> usize {
    commands_during(rig, work).await.iter().filter(|name| *name == "EVALSHA").count()
}

fn lose_pushes(rig: &Rig) {
    rig.world.network().on_push(rig.process.host, || Some(PushFault::Lost));
}

#[track_caller]
fn assert_clean(rig: &Rig) {
    assert_eq!(rig.deployment.leftovers(&["a"]), [""; 0]);
}

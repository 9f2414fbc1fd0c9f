//! Default clients, which wait for the replicas that they have counted.
//!
//! The primary is machine 0, its replica machine 1, and the Sentinels are 2 to 4. In a cluster, the other primaries are
//! machines 2 and 4.

mod changes;
mod cost;
mod falling;
mod first_count;
mod growth;
mod leases;
mod promotion;
mod proxy;
mod restricted;
mod rising;
mod wait_errors;
mod witnesses;

use std::collections::BTreeMap;
use std::sync::Arc;

use leasehold_model::Mode;
use parking_lot::Mutex;

use super::*;
use crate::simulation::world::Layout::OneAddress;

/// In a cluster, machine 0 stores this lock.
const NAME: &str = "b";

/// How long a client waits for a missing replica.
const PAUSE: Duration = ms(2_000);

/// How long a client waits for the servers that could replace the primary.
const WITNESS_LIMIT: Duration = ms(700);

const FALL: &str = "replicas acknowledge in time";
const RISE: &str = "more replicas acknowledge";
const CANNOT_WAIT: &str = "cannot wait for the server's replicas";

// Replies to `INFO replication`.
const NEW_REPLICA: &str =
    "connected_slaves:1\r\nslave0:ip=10.0.0.2,port=6379,state=online,offset=0,lag=0\r\n";
const PLACEHOLDER: &str = "connected_slaves:1\r\nslave0:ip=0.0.0.0,port=0,state=online,offset=0,lag=0\r\n";
const UNDESCRIBED: &str = "connected_slaves:1\r\n";
const WITHOUT_OFFSET: &str = "connected_slaves:1\r\nslave0:ip=10.0.0.2,port=6379,state=online,lag=0\r\n";

/// Sets the primary's reply to `INFO replication`. Like Dragonfly, a server that omits the offset does not identify itself.
fn show_replicas(f: &Fixture, listing: Option<&'static str>) {
    f.server(0, |server| {
        server.set_replication_info(listing);
        server.set_denied(if listing == Some(WITHOUT_OFFSET) { &["CLIENT"] } else { &[] });
    });
}

/// Returns a client and its lock, after a first acquisition.
async fn used_client(f: &Fixture, builder: crate::ClientBuilder) -> (Client, Lock) {
    let client = f.connect(builder).await;
    let lock = client.lock(NAME).unwrap();
    time_acquisition(&lock).await;
    (client, lock)
}

async fn used_lock(f: &Fixture) -> Lock {
    used_client(f, f.builder()).await.1
}

async fn unused_lock(f: &Fixture) -> Lock {
    f.connect(f.builder()).await.lock(NAME).unwrap()
}

/// Acquires a free lock with `no_wait`, and releases it. Returns how long the acquisition took.
async fn time_acquisition(lock: &Lock) -> Duration {
    let started = Instant::now();
    let guard = hold(lock).await;
    let elapsed = started.elapsed();
    release(guard).await;
    elapsed
}

/// Checks that an acquisition succeeds at most three moments after `expected`.
async fn assert_takes(lock: &Lock, expected: Duration) {
    let elapsed = time_acquisition(lock).await;
    assert!((expected..expected + MOMENT * 3).contains(&elapsed), "{elapsed:?} instead of {expected:?}");
}

/// Returns the count of the lock's primary. Unlike `health`, this sends nothing that could change it.
fn count(lock: &Lock) -> u32 {
    lock.driver.context.backend.status(&lock.spec.keys).replicas.unwrap_or(0)
}

type Requests = Arc<Mutex<BTreeMap<String, usize>>>;

/// Counts the process's commands by name from now on.
fn count_requests(f: &Fixture) -> Requests {
    let requests = Requests::default();
    let counts = requests.clone();
    f.world.network().on_request(f.process.host, move |name| {
        *counts.lock().entry(String::from_utf8_lossy(name).into_owned()).or_default() += 1;
        None
    });
    requests
}

fn logged(text: &str) -> usize {
    Trace::current().count(text)
}

/// Returns the number of lines that name `lock` and its `lease`.
fn logged_for(lock: &str, lease: Duration) -> usize {
    logged(&format!("lock={lock:?} lease={lease:?}"))
}

fn delay_replica(f: &Fixture, delay: Duration) {
    f.world.network().machines[1].replication_delay = delay;
}

/// Gives machine 0 another replica, and returns it.
fn add_replica(f: &Fixture) -> usize {
    let mut network = f.world.network();
    let replica = network.add_machine("redis-0c:6379".to_owned());
    network.boot(replica, Mode::Standalone);
    network.attach(replica, 0);
    replica
}

/// Lets the client reach only these machines, which lose all others too.
fn cut_off_with(f: &Fixture, machines: &[usize]) {
    f.world.network().island = machines.iter().copied().map(Host::Server).chain([f.process.host]).collect();
}

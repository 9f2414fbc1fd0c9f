//! A client with many holds, watches or schedules bounds its requests of each kind on each server.

use std::collections::BTreeSet;
use std::iter::repeat;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use fred::util::redis_keyslot;
use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::time::sleep;

use super::scene::Scene;
use crate::simulation::ms;
use crate::simulation::world::{Fault, Layout, Process, Tap, Trace};
use crate::{Ack, Client, Guard, Schedule, Slot};

const LEASE: Duration = ms(9_000);

/// The first renewal is early, because it starts the tracking of the key.
const FIRST_RENEWAL: Duration = ms(1_000);

/// A client of a cluster. Its locks have different hash slots, so each needs its own requests.
struct Busy<'a> {
    scene: &'a Scene,
    process: Process,
    client: Client,
    tap: Arc<Mutex<Tap>>,
}

impl<'a> Busy<'a> {
    /// The client does not wait for replicas, because the tap would not see those requests.
    async fn start(scene: &'a Scene) -> Self {
        let mut process = Process::start(&scene.world, "client", 1.0);
        let tap = process.tap.insert(Arc::default()).clone();
        let builder = scene.deployment.builder().acknowledge(Ack::none());
        let client = builder.connect_in(process.environment(true)).await.unwrap();
        Self { scene, process, client, tap }
    }

    fn freeze_first_shard(&self, is_frozen: bool) {
        self.scene.world.network().machines[self.scene.deployment.primaries()[0]].is_frozen = is_frozen;
    }

    /// Freezes the first shard for a second, and returns how often the client sends `command` meanwhile.
    async fn count_unanswered(&self, command: &'static str) -> usize {
        let count = Arc::new(AtomicUsize::new(0));
        let counter = count.clone();
        self.scene.world.network().on_request(self.process.host, move |name| {
            counter.fetch_add(usize::from(name == command.as_bytes()), Ordering::Relaxed);
            None
        });
        self.freeze_first_shard(true);
        sleep(ms(1_000)).await;
        self.freeze_first_shard(false);
        count.load(Ordering::Relaxed)
    }
}

fn names(scene: &Scene, shard: usize, count: usize) -> impl Iterator<Item = String> {
    let mut slots = BTreeSet::new();
    let on_shard =
        (0..).map(|n| format!("lock{n}")).filter(move |name| scene.deployment.shard_of(name) == shard);
    on_shard.filter(move |name| slots.insert(redis_keyslot(name.as_bytes()))).take(count)
}

async fn hold(client: &Client, names: impl Iterator<Item = String>) -> Vec<Guard> {
    let locks: Vec<_> = names.map(|name| client.lock(&name).unwrap().renewed(LEASE).unwrap()).collect();
    join_all(locks.iter().map(async |lock| lock.acquire().await.unwrap())).await
}

#[track_caller]
fn assert_never_at_risk(guards: &[Guard]) {
    assert!(guards.iter().all(|guard| guard.is_held()));
    assert_eq!(Trace::current().count("a renewal failed"), 0);
}

#[test]
fn renewals_in_flight_are_bounded_and_waiting_is_no_failure() {
    Scene::run(Layout::Cluster, async |scene| {
        let busy = Busy::start(&scene).await;
        let guards = hold(&busy.client, names(&scene, 0, 1_100)).await;
        // A reply is overdue after 900 ms, and the last ones arrive 1,400 ms after their renewals were due.
        busy.tap.lock().plans.push(("renew", Box::new(repeat(Fault::DelayReply(ms(700))))));
        sleep(FIRST_RENEWAL + ms(500)).await;
        assert_eq!(busy.tap.lock().count("renew"), 1_024);
        sleep(ms(1_500)).await;
        assert_eq!(busy.tap.lock().count("renew"), 1_100);
        assert_never_at_risk(&guards);
    });
}

#[test]
fn renewals_that_wait_share_a_request_with_later_ones_of_their_hash_slot() {
    Scene::run(Layout::Cluster, async |scene| {
        let busy = Busy::start(&scene).await;
        let mut guards = hold(&busy.client, names(&scene, 0, 1_024)).await;
        let slot = redis_keyslot(guards[0].lock().as_bytes());
        let in_slot =
            (0..).map(|n| format!("later{n}")).filter(|name| redis_keyslot(name.as_bytes()) == slot);
        for name in in_slot.take(3) {
            sleep(ms(100)).await;
            guards.extend(hold(&busy.client, [name].into_iter()).await);
        }
        busy.tap.lock().plans.push(("renew", Box::new(repeat(Fault::DelayReply(ms(700))))));
        sleep(FIRST_RENEWAL + ms(1_500)).await;
        assert_eq!(busy.tap.lock().count("renew"), 1_025);
        sleep(LEASE).await;
        assert_never_at_risk(&guards);
    });
}

#[test]
fn a_frozen_shard_gets_bounded_renewals_and_the_holds_on_the_others_survive() {
    Scene::run(Layout::Cluster, async |scene| {
        let busy = Busy::start(&scene).await;
        let frozen = hold(&busy.client, names(&scene, 0, 1_100)).await;
        let others = hold(&busy.client, names(&scene, 1, 10).chain(names(&scene, 2, 10))).await;
        busy.freeze_first_shard(true);
        sleep(FIRST_RENEWAL + ms(500)).await;
        assert_eq!(busy.tap.lock().count("renew"), 1_024 + others.len());
        sleep(LEASE).await;
        assert!(others.iter().all(|guard| guard.is_held()));
        assert!(!frozen.iter().any(|guard| guard.is_held()));
    });
}

#[test]
fn more_holds_than_the_limit_survive_on_a_distant_shard_with_a_replica() {
    Scene::run(Layout::Cluster, async |scene| {
        scene.world.network().machines[scene.deployment.primaries()[0]].request_delay = ms(200);
        let peer = scene.peer("client", scene.deployment.builder()).await;
        let guards = hold(peer.client(), names(&scene, 0, 1_500)).await;
        sleep(LEASE).await;
        assert_never_at_risk(&guards);
    });
}

#[test]
fn reads_of_watches_in_flight_are_bounded() {
    Scene::run(Layout::Cluster, async |scene| {
        let busy = Busy::start(&scene).await;
        let read = async |name: String| {
            let mut watch = busy.client.lock(&name).unwrap().watch();
            assert!(watch.next().await.unwrap().unwrap().is_free());
        };
        // This opens the connections.
        read(names(&scene, 0, 1).next().unwrap()).await;
        let reads = async { join_all(names(&scene, 0, 300).map(read)).await };
        // Each read begins with `EXISTS`, which makes the server track the key.
        let (count, _) = tokio::join!(biased; busy.count_unanswered("EXISTS"), reads);
        assert_eq!(count, 256);
    });
}

#[test]
fn requests_of_schedules_in_flight_are_bounded_and_every_job_runs() {
    Scene::run(Layout::Cluster, async |scene| {
        let busy = Busy::start(&scene).await;
        let runs = Arc::new(Mutex::new(0));
        for name in names(&scene, 0, 300) {
            let slot = Slot::cron(Schedule::new("* * * * *", "UTC").unwrap());
            let scheduler = busy.client.lock(&name).unwrap().scheduler(slot).unwrap();
            let runs = runs.clone();
            let running = scheduler.run(move |_, _| {
                *runs.lock() += 1;
                async { Ok::<_, crate::Error>(()) }
            });
            busy.process.spawn(async move { panic!("the loop has ended: {:?}", running.await) });
        }
        sleep(ms(59_500).saturating_sub(scene.world.now())).await;
        assert_eq!(busy.count_unanswered("EVALSHA").await, 256);
        sleep(ms(2_000)).await;
        assert_eq!(*runs.lock(), 300);
    });
}

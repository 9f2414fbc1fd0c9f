//! Outages of a minority and of a majority of a quorum's servers.

use std::ops::Range;
use std::time::Duration;

use leasehold_testkit::Event;
use leasehold_testkit::checkers::Rule;
use tokio::time::sleep;

use super::handle::Kind;
use super::load::{Load, PROGRESS_LIMIT};
use super::scene::{Peer, Scene};
use crate::base::clock::micros;
use crate::base::test_size::is_full_run;
use crate::simulation::ms;
use crate::simulation::world::{Host, Layout};

const LEASE: Duration = Duration::from_secs(2);
const COMMAND_TIMEOUT: Duration = ms(300);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outage {
    /// The servers return without their data when the outage ends.
    Killed,
    /// The servers restart at once, without their data.
    Restarted,
    Suspended,
    Partitioned,
    /// The servers run every request, but only after the command timeout.
    Slow,
}

impl Outage {
    fn switch(self, scene: &Scene, servers: Range<usize>, is_active: bool) {
        for server in servers {
            let mut network = scene.world.network();
            match self {
                Self::Killed | Self::Restarted if is_active => drop(network.kill(server)),
                Self::Killed | Self::Restarted => {}
                Self::Suspended => network.machines[server].is_frozen = is_active,
                Self::Partitioned if is_active => network.partitions.push((Host::Server(server), None)),
                Self::Partitioned => network.partitions.clear(),
                Self::Slow => {
                    network.machines[server].request_delay = COMMAND_TIMEOUT * 4 / 3 * is_active.into();
                }
            }
            drop(network);
            if self == if is_active { Self::Restarted } else { Self::Killed } {
                scene.history.note_data_loss();
                scene.deployment.start_again(server, None);
            }
        }
    }
}

/// Connects a client, and waits until the servers may vote.
async fn connect(scene: &Scene, name: &str) -> Peer {
    let builder = scene.deployment.quorum_builder().lease(LEASE).settle(LEASE);
    let peer = scene
        .quorum_peer(name, builder.command_timeout(COMMAND_TIMEOUT).retry(ms(10), ms(100), ms(10)))
        .await;
    peer.handle("first", Kind::Lock, LEASE).acquire().await.unwrap().release().await.unwrap();
    peer
}

async fn survive(scene: Scene, count: usize, outage: Outage) {
    scene.world.network().latency = 10..=20;
    let peers = [connect(&scene, "a").await, connect(&scene, "b").await];
    let idle = connect(&scene, "idle").await.handle("idle", Kind::Lock, LEASE);
    let mut load = Load::start(&peers, &[&[Kind::Lock]], |_| LEASE);
    load.wait_for_progress().await;

    // The minority includes the first server, which has the queue. No hold is lost and no call fails.
    let minority = 0..count / 2;
    let majority = count / 2..count;
    outage.switch(&scene, minority.clone(), true);
    sleep(LEASE * 5 / 4).await;
    load.wait_for_progress().await;
    idle.acquire().await.unwrap().release().await.unwrap();
    let history = scene.history.check(&[]);
    assert_eq!(history.lines().iter().find(|line| matches!(line.event, Event::Lost { .. })), None);
    let errors = load.take_errors();
    assert!(errors.is_empty(), "{errors:?}");
    outage.switch(&scene, minority, false);
    if matches!(outage, Outage::Killed | Outage::Restarted) {
        sleep(LEASE).await;
    }
    load.wait_for_progress().await;

    // Without a majority, every hold ends within one lease, and errors report the number of servers.
    let started = scene.world.now();
    outage.switch(&scene, majority.clone(), true);
    let error =
        idle.acquire_within(Duration::ZERO).await.err().expect("the call succeeded without a majority");
    sleep(LEASE * 3 / 2).await;
    // Restarted servers vote again after the settle time, which is one lease.
    let ended = if outage == Outage::Restarted { started + LEASE } else { scene.world.now() };
    outage.switch(&scene, majority, false);
    scene.history.note(Event::FaultsEnded);
    load.wait_for_progress().await;
    load.stop().await;
    let history = scene.history.check(&[Rule::Exclusion, Rule::Tokens, Rule::Progress(PROGRESS_LIMIT)]);
    for hold in history.holds().iter().filter(|hold| hold.acquired < micros(ended)) {
        // The late replies of slow servers still renew a hold.
        let may_survive = outage == Outage::Slow;
        assert!(
            hold.until <= micros(started + LEASE) || may_survive,
            "the outage began at {started:?}: {hold:?}"
        );
    }
    for error in load.take_errors().iter().chain([&error]) {
        assert!(error.to_string().contains(&format!("of {count} servers")), "{error}");
    }
    sleep(PROGRESS_LIMIT).await;
    scene.assert_clean(&load.names);
    scene.assert_clean(&["idle"]);
}

/// Uses three servers, and with `CI_FULL=1` also five.
fn check(outage: Outage) {
    for count in std::iter::once(3).chain(is_full_run().then_some(5)) {
        Scene::run(Layout::Quorum(count), async |scene| survive(scene, count, outage).await);
    }
}

#[test]
fn servers_are_killed() {
    check(Outage::Killed);
}

#[test]
fn servers_restart_without_data() {
    check(Outage::Restarted);
}

#[test]
fn servers_are_suspended() {
    check(Outage::Suspended);
}

#[test]
fn servers_are_partitioned() {
    check(Outage::Partitioned);
}

#[test]
fn servers_are_slow() {
    check(Outage::Slow);
}

#[test]
fn a_restarted_majority_admits_no_one_while_an_isolated_holder_relies_on_its_lease() {
    Scene::run(Layout::Quorum(3), async |scene| {
        let holder = connect(&scene, "holder").await;
        let contender = connect(&scene, "contender").await;
        let hold = holder.handle("a", Kind::Lock, LEASE).acquire().await.unwrap();
        scene.world.network().partitions.push((holder.process.host, None));
        Outage::Restarted.switch(&scene, 0..2, true);
        let _next = contender.handle("a", Kind::Lock, LEASE).acquire().await.unwrap();
        assert!(!hold.guard.is_held());
    });
}
